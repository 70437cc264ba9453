//! Decides whether a new version's errors are its own fault. See docs/design/0044.
//!
//! The evidence is a control: comparable requests that the old version gets at the same time. An outage of a shared dependency fails
//! those too.

use std::collections::VecDeque;
use std::time::Duration;

use super::analysis::{DEFAULT_ERROR_PERMILLE, Rate};
use crate::Timestamp;
use crate::state::service::TrafficAnalysis;
use crate::state::service::comparison::{Comparison, Summary, Verdict};

/// A little less than the interval of reports, so that each has its own slot.
const SLOT: Duration = Duration::from_millis(900);
const MAX_SLOTS: usize = 120;
/// The slots with the most errors are ignored. Requests that hung during an outage fail together when it ends, and their controls pass.
const IGNORED_SLOTS: usize = 2;
/// Log-likelihood ratios: to fail a deployment, and to wait for more requests.
const CONCLUSIVE: f64 = 8.0;
const SUSPICIOUS: f64 = 1.0;
/// The longest wait for more requests, from the first error and from the latest.
pub(super) const MAX_WAIT: Duration = Duration::from_mins(1);
const MAX_WAIT_WITHOUT_ERRORS: Duration = Duration::from_secs(10);
/// Without a control, only a version that has never worked fails, and only after this long. Dependencies restart sooner.
const MIN_OUTAGE: Duration = Duration::from_secs(30);
const MIN_REQUESTS: u64 = 5;

/// Where the counts come from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Source {
    /// The controls are the next requests on the routes that have failed.
    #[default]
    LoadBalancers,
    /// The controls are all requests to old tasks, whose clients may differ from those of the new tasks.
    Agents,
    /// The requests are those of the site's routes. The controls are from the times in which the new tasks were withheld.
    Site,
}

/// The errors of the new version and of the controls.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sample {
    pub new: Rate,
    /// The part of `new` on routes that had already failed. The working routes would hide that one fails every time.
    pub suspect: Rate,
    pub control: Rate,
}

impl Sample {
    fn plus(self, more: &Self) -> Self {
        Self {
            new: self.new + more.new,
            suspect: self.suspect + more.suspect,
            control: self.control + more.control,
        }
    }
}

/// The evidence about one deployment. It is in the leader's memory.
#[derive(Debug, Clone, Default)]
pub struct Trial {
    pub source: Source,
    /// The old version's errors before the deployment, where load balancers have counted them.
    pub baseline: Rate,
    /// When a browser last loaded a script from the old version.
    pub last_old_script: Option<Timestamp>,
    /// Newest first.
    slots: VecDeque<(Timestamp, Sample)>,
    total: Sample,
    /// The times of the new version's first and latest error.
    errors: Option<(Timestamp, Timestamp)>,
    last_control: Option<Timestamp>,
    pub(super) has_worked: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Passing,
    /// The old tasks stay until more requests have arrived.
    Undecided,
    Failed(Comparison),
}

impl Trial {
    /// Adds the counts since the last report.
    pub fn add(&mut self, sample: Sample, now: Timestamp) {
        if sample == Sample::default() {
            return;
        }
        match self.slots.front_mut() {
            Some((began, slot)) if now.distance(*began) < SLOT => *slot = slot.plus(&sample),
            Some(_) | None => self.slots.push_front((now, sample)),
        }
        self.slots.truncate(MAX_SLOTS);

        self.total = self.total.plus(&sample);
        self.has_worked |= self
            .latest_requests()
            .is_some_and(|rate| rate.share() < 0.25);
        if sample.new.count > 0 {
            self.errors = Some((self.errors.map_or(now, |(first, _)| first), now));
        }
        if sample.control.of > 0 {
            self.last_control = Some(now);
        }
    }

    /// Returns the new version's errors in the latest slots that have enough requests together.
    fn latest_requests(&self) -> Option<Rate> {
        let mut sum = Rate::default();
        self.slots.iter().find_map(|(_, sample)| {
            sum = sum + sample.new;
            (sum.of >= MIN_REQUESTS).then_some(sum)
        })
    }

    pub(super) fn last_error(&self) -> Option<Timestamp> {
        self.errors.map(|(_, last)| last)
    }

    /// Returns when the old tasks last answered, if pooled connections have kept nearly all requests from the new ones.
    pub(super) fn untried_since(&self) -> Option<Timestamp> {
        self.last_control
            .filter(|_| self.total.control.of >= MIN_REQUESTS && self.total.new.of < MIN_REQUESTS)
    }

    #[must_use]
    pub fn judge(&self, has_old_tasks: bool, analysis: TrafficAnalysis, now: Timestamp) -> Outcome {
        let Some((first_error, last_error)) = self.errors else {
            return Outcome::Passing;
        };
        let margin = f64::from(analysis.error_permille.unwrap_or(DEFAULT_ERROR_PERMILLE)) / 1000.0;
        let Sample { new, control, .. } = self.total;
        let old = control + self.baseline;
        // Controls can take the good requests away, and leave the new version with a client that always fails.
        let is_worse = new.share() >= self.baseline.share() + margin
            && (new + control).share() >= 1.5 * self.baseline.share()
            && new.share() >= 2.0 * control.share() + margin;

        let (is_suspect, is_proven, old) = if has_old_tasks {
            let has_fresh_control = match self.source {
                // An outage can end while the new tasks are withheld, but it does not return with them.
                Source::Site => (Some(first_error)..Some(last_error)).contains(&self.last_control),
                Source::LoadBalancers | Source::Agents => {
                    self.last_control > Some(first_error.after(2 * SLOT))
                }
            };
            (
                is_worse && (old.of == 0 || new.evidence_above(old) >= SUSPICIOUS),
                has_fresh_control && self.differs_from_control(),
                control,
            )
        } else {
            let old_has_worked = old.of >= MIN_REQUESTS && old.share() < 0.1;
            let lasts =
                last_error.since(first_error) >= MIN_OUTAGE && new.count >= 2 * MIN_REQUESTS;
            (is_worse && old_has_worked && !self.has_worked, lasts, old)
        };

        let continues = !self.has_worked || now.distance(last_error) < MAX_WAIT_WITHOUT_ERRORS;
        if is_suspect && is_proven {
            let [new, old] = [new, old].map(|rate| Summary {
                requests: rate.of,
                errors: rate.count,
                p95_microseconds: 0,
            });
            Outcome::Failed(Comparison {
                new,
                old,
                verdict: Verdict::MoreErrors,
            })
        } else if is_suspect && continues && now.distance(first_error) < MAX_WAIT {
            Outcome::Undecided
        } else {
            Outcome::Passing
        }
    }

    fn differs_from_control(&self) -> bool {
        let mut slots = Vec::from_iter(self.slots.iter().map(|(_, sample)| *sample));
        slots.sort_by_key(|sample| std::cmp::Reverse(sample.new.count));
        let Sample {
            new,
            suspect,
            control,
        } = slots
            .iter()
            .skip(IGNORED_SLOTS)
            .fold(Sample::default(), Sample::plus);

        // A client that always fails divides its errors evenly, however much pooled traffic the old tasks have.
        let errors = new.count + control.count;
        let [own, others] = [new.count, control.count].map(|count| Rate { count, of: errors });
        let has_most_errors =
            new.count >= 4 * control.count && own.evidence_above(others) >= 2.0 * CONCLUSIVE;
        new.evidence_above(control)
            .max(suspect.evidence_above(control))
            >= CONCLUSIVE
            && (self.source != Source::Agents || has_most_errors)
    }
}

#[cfg(test)]
mod tests;
