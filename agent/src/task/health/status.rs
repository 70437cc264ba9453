//! A container's primary check and warning check. Unlike a health check, neither can stop its task.

use std::time::{Duration, Instant};

use roadstead_client::proto::ecs::ContainerDefinition;
use serde::{Deserialize, Serialize};

use super::{Probe, ProbeResult};
use crate::task::Now;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
const PRIMARY_INTERVAL: Duration = Duration::from_millis(500);
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// Consecutive failures that end the primary role, or start a warning.
const RETRIES: u32 = 3;
const MAX_WARNING_LENGTH: usize = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Primary,
    Warning,
}

impl Kind {
    pub(crate) fn probe(self, container: &ContainerDefinition) -> Option<Probe> {
        let extensions = container.roadstead.as_ref()?;
        Probe::from_command(match self {
            Self::Primary => &extensions.primary_check,
            Self::Warning => &extensions.warning_check,
        })
    }
}

/// The results are stored, so that a restart of the agent does not interrupt the traffic to a primary.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusChecks {
    /// Milliseconds since the epoch.
    pub(crate) primary_since: Option<i64>,
    pub(crate) warning: Option<String>,
    #[serde(skip)]
    schedules: [Schedule; 2],
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Schedule {
    due: Option<Instant>,
    failures: u32,
}

impl StatusChecks {
    pub(crate) fn is_empty(&self) -> bool {
        self.primary_since.is_none() && self.warning.is_none()
    }

    /// Returns `None` if the check has not run yet.
    pub(crate) fn due(&self, kind: Kind) -> Option<Instant> {
        self.schedules[kind as usize].due
    }

    /// Applies a probe's result, and returns whether the stored part changed.
    pub(crate) fn observe(&mut self, kind: Kind, result: &ProbeResult, now: Now) -> bool {
        let before = (self.primary_since, self.warning.clone());
        let schedule = &mut self.schedules[kind as usize];
        schedule.due = Some(
            now.monotonic
                + match kind {
                    Kind::Primary => PRIMARY_INTERVAL,
                    Kind::Warning => WARNING_INTERVAL,
                },
        );
        schedule.failures = match result {
            ProbeResult::Passed => 0,
            ProbeResult::Failed(_) => (schedule.failures + 1) % RETRIES,
        };
        match (kind, result) {
            (Kind::Primary, ProbeResult::Passed) => {
                self.primary_since = self.primary_since.or(Some(now.wall));
            }
            (Kind::Warning, ProbeResult::Passed) => self.warning = None,
            // This also limits how often a changing output is written to the control plane.
            _ if schedule.failures != 0 => {}
            (Kind::Primary, ProbeResult::Failed(_)) => self.primary_since = None,
            (Kind::Warning, ProbeResult::Failed(output)) => {
                let output = output.strip_prefix("exit code 1: ").unwrap_or(output);
                let line = Vec::from_iter(output.split_whitespace()).join(" ");
                self.warning = Some(format!("{line:.MAX_WARNING_LENGTH$}"));
            }
        }
        before != (self.primary_since, self.warning.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the checks after each result, where `+` passes. The time is the result's index.
    fn history(kind: Kind, results: &str) -> Vec<StatusChecks> {
        let mut checks = StatusChecks::default();
        let observe = |(wall, result)| {
            let result = match result {
                '+' => ProbeResult::Passed,
                _ => ProbeResult::Failed(format!("exit code 1: lag\n{wall}")),
            };
            checks.observe(
                kind,
                &result,
                Now {
                    wall,
                    monotonic: Instant::now(),
                },
            );
            checks.clone()
        };
        (0..).zip(results.chars()).map(observe).collect()
    }

    #[test]
    fn one_success_makes_a_primary_and_three_failures_end_it() {
        let history = history(Kind::Primary, "-+--+---+");
        let since = Vec::from_iter(
            history
                .iter()
                .map(|checks| checks.primary_since.unwrap_or(0)),
        );
        assert_eq!(since, [0, 1, 1, 1, 1, 1, 1, 0, 8]);
    }

    #[test]
    fn every_third_failure_updates_a_warning() {
        let history = history(Kind::Warning, "------+");
        let texts = Vec::from_iter(
            history
                .iter()
                .map(|checks| checks.warning.as_deref().unwrap_or("")),
        );
        assert_eq!(texts, ["", "", "lag 2", "lag 2", "lag 2", "lag 5", ""]);
    }
}
