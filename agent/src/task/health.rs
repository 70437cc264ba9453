//! Container health checks as a state machine over probe results.
//!
//! As in ECS, a probe runs every `interval`. `retries` consecutive failures make a container UNHEALTHY, and one success
//! makes it HEALTHY. Failures during the start period do not count, and a success ends that period.
//!
//! ECS waits a whole interval before the first probe. The agent's regular probes begin after a second, and their failures
//! do not count during the first interval. Until a probe succeeds, extra ones run about once a second. Only their
//! successes count.

mod image;
pub(crate) mod ports;
mod probe;
pub(crate) mod status;

use std::time::{Duration, Instant};

pub(crate) use image::ImageCheck;
pub(crate) use probe::Probe;
use roadstead_client::proto::ecs::HealthCheck;
use serde::{Deserialize, Serialize};

const FIRST_PROBE: Duration = Duration::from_secs(1);
/// Until the first success, the pause between probes grows to this fraction of the container's age.
const AGE_PER_PAUSE: u32 = 100;
/// A check's output may contain a timestamp, and the control plane persists every change.
const OUTPUT_INTERVAL: Duration = Duration::from_secs(30);

/// The result of one health check attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProbeResult {
    Passed,
    /// Contains the cause of the failure and the tail of the check's output.
    Failed(String),
}

/// A container's health status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Status {
    Healthy,
    Unknown,
    Unhealthy,
}

impl Status {
    /// Returns the status as named in the ECS API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Healthy => "HEALTHY",
            Self::Unknown => "UNKNOWN",
            Self::Unhealthy => "UNHEALTHY",
        }
    }
}

/// A health check with its defaults filled in (ECS: 30 s, 5 s, 3, none).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    pub probe: Probe,
    pub interval: Duration,
    pub timeout: Duration,
    pub retries: u32,
    pub start_period: Duration,
    /// The longest pause between probes during the start period.
    pub start_interval: Option<Duration>,
}

impl Check {
    /// Builds the check from its definition. Returns `None` if it is disabled or empty.
    #[must_use]
    pub fn of(definition: &HealthCheck) -> Option<Self> {
        let probe = Probe::from_command(&definition.command)?;
        let seconds = |value: Option<i32>, default: u32| {
            let seconds = value.and_then(|value| u32::try_from(value).ok());
            Duration::from_secs(seconds.unwrap_or(default).into())
        };
        let retries = definition
            .retries
            .and_then(|value| u32::try_from(value).ok());
        Some(Self {
            probe,
            interval: seconds(definition.interval, 30).max(Duration::from_secs(1)),
            timeout: seconds(definition.timeout, 5).max(Duration::from_secs(1)),
            retries: retries.unwrap_or(3).max(1),
            start_period: seconds(definition.start_period, 0),
            start_interval: None,
        })
    }
}

/// A container's probe schedule. Not persisted across agent restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Clock {
    started: Instant,
    due: Instant,
    /// A probe before this time is an extra one.
    regular_due: Instant,
    /// The delay after the next failure during the first interval.
    early: Duration,
    /// When a different output may replace the recorded one.
    output_due: Instant,
}

/// The health of one container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    pub status: Status,
    /// Consecutive failures that count towards `retries`.
    failures: u32,
    /// A success ended the start period.
    settled: bool,
    /// Why the container is not healthy: a recent failure after the first interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    failure: Option<String>,
    #[serde(skip)]
    clock: Option<Clock>,
}

impl Health {
    /// Returns the health of a container that starts now.
    #[must_use]
    pub fn new(now: Instant) -> Self {
        Self {
            status: Status::Unknown,
            failures: 0,
            settled: false,
            failure: None,
            clock: Some(Clock {
                started: now,
                due: now + FIRST_PROBE,
                output_due: now,
                regular_due: now + FIRST_PROBE,
                early: FIRST_PROBE,
            }),
        }
    }

    /// Resumes checking an adopted container. `ago` is the time since it started.
    pub fn resume(&mut self, now: Instant, ago: Duration) {
        self.clock = Some(Clock {
            started: now.checked_sub(ago).unwrap_or(now),
            due: now,
            output_due: now,
            regular_due: now,
            early: FIRST_PROBE,
        });
    }

    /// Returns when the next probe is due, or `None` before `resume`.
    #[must_use]
    pub fn due(&self) -> Option<Instant> {
        self.clock.map(|clock| clock.due)
    }

    /// Returns why the container is not healthy; `None` when it is, or no check has failed yet.
    #[must_use]
    pub fn failure(&self) -> Option<&str> {
        let failure = self.failure.as_deref();
        failure.filter(|_| self.status != Status::Healthy)
    }

    /// Applies a probe result. Returns whether anything other than the schedule changed.
    pub fn observe(&mut self, check: &Check, result: &ProbeResult, now: Instant) -> bool {
        let known = |health: &Self| {
            (
                health.status,
                health.failures,
                health.settled,
                health.failure.clone(),
            )
        };
        let before = known(self);
        let early = self.is_early(check, now);
        self.judge(check, *result == ProbeResult::Passed, now);
        let turned = before.0 != self.status;
        let is_due =
            self.failure.is_none() || self.clock.is_some_and(|clock| clock.output_due <= now);
        match result {
            ProbeResult::Passed => self.failure = None,
            // Early failures are not recorded, because most containers are not ready immediately.
            ProbeResult::Failed(why)
                if turned || (is_due && !early && self.failure.as_ref() != Some(why)) =>
            {
                if let Some(clock) = &mut self.clock {
                    clock.output_due = now + OUTPUT_INTERVAL;
                }
                self.failure = Some(why.clone());
            }
            ProbeResult::Failed(_) => {}
        }
        before != known(self)
    }

    /// Returns whether the container started less than an interval ago and no check has passed yet.
    fn is_early(&self, check: &Check, now: Instant) -> bool {
        let young = |clock: Clock| now.duration_since(clock.started) < check.interval;
        !self.settled && self.clock.is_some_and(young)
    }

    fn judge(&mut self, check: &Check, passed: bool, now: Instant) {
        let early = self.is_early(check, now);
        let Some(clock) = self.clock.as_mut() else {
            return;
        };
        if passed {
            clock.due = now + check.interval;
            self.status = Status::Healthy;
            self.failures = 0;
            self.settled = true;
            return;
        }

        let (age, took) = (
            now.duration_since(clock.started),
            now.duration_since(clock.due),
        );
        let is_starting = !self.settled && age < check.start_period;
        let is_regular = self.settled || now >= clock.regular_due;
        if is_regular {
            clock.early = (clock.early * 2).min(check.interval);
            let pause = if early { clock.early } else { check.interval };
            let limit = check.start_interval.filter(|_| is_starting);
            clock.regular_due = now + pause.min(limit.unwrap_or(pause));
        }
        clock.due = clock.regular_due;
        if !self.settled {
            // A slow check must leave the application time to start.
            clock.due = clock
                .due
                .min(now + FIRST_PROBE.max(age / AGE_PER_PAUSE).max(took));
        }

        if !is_regular || early || is_starting {
            return;
        }
        self.failures = self.failures.saturating_add(1);
        if self.failures >= check.retries {
            self.status = Status::Unhealthy;
        }
    }
}

/// Derives a task's health from `(essential, health)` of each container with a check. As in ECS, only essential
/// containers count, and the result is UNKNOWN if there are none.
#[must_use]
pub(crate) fn of_task(checked: impl Iterator<Item = (bool, Status)>) -> Status {
    checked
        .filter(|(essential, _)| *essential)
        .map(|(_, status)| status)
        .max()
        .unwrap_or(Status::Unknown)
}

#[cfg(test)]
mod tests;
