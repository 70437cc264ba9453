//! Backoff for tasks that fail to start.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Service;
use crate::registry::Reference;
use crate::state::task::{LastStatus, Task};
use crate::{ClusterState, Timestamp};

/// The initial and maximum backoff.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);
/// A task that exits sooner than this counts as a failed start. ECS applies no backoff to tasks that reached RUNNING,
/// but its restarts are slow enough not to need one.
const SHORT_LIFE: Duration = Duration::from_secs(10);
/// Consecutive failures after which the service reports that it cannot start tasks.
const FAILURES_WORTH_TELLING: u32 = 3;

/// Returns whether a stopped task failed to start, using the agent's timestamps. `before` is its previous status.
pub(super) fn is_failed_start(task: &Task, before: LastStatus) -> bool {
    let times = task.times.started.zip(task.times.stopped);
    let lived = times.map(|(from, to)| to.since(from));
    before < LastStatus::Running || lived.is_none_or(|lived| lived < SHORT_LIFE)
}

/// Backoff state for task starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Attempts {
    /// Consecutive failures.
    pub failed: u32,
    /// No task is started before this.
    pub retry_at: Option<Timestamp>,
}

impl Attempts {
    /// Returns whether the next attempt has to wait.
    #[must_use]
    pub fn pause(&self, now: Timestamp) -> bool {
        self.retry_at
            .is_some_and(|retry_at| now.awaits(retry_at, pause_after(self.failed)))
    }

    /// Records a failed start. Returns whether the reporting threshold has just been reached.
    pub(super) fn note_failed(&mut self, at: Timestamp) -> bool {
        // Tasks that were started together and fail together are one attempt.
        if self.pause(at) {
            return false;
        }
        self.failed = self.failed.saturating_add(1);
        self.retry_at = Some(at.after(pause_after(self.failed)));
        self.failed == FAILURES_WORTH_TELLING
    }
}

impl Service {
    /// Returns the attempts of the newest deployment.
    pub(crate) fn attempts(&self) -> Attempts {
        Attempts {
            failed: self.failed_starts,
            retry_at: self.retry_at,
        }
    }

    /// Records a failed start in the primary deployment. Returns whether the reporting threshold has just been reached.
    pub(super) fn note_failed_start(&mut self, at: Timestamp) -> bool {
        let mut attempts = self.attempts();
        let worth_telling = attempts.note_failed(at);
        (self.failed_starts, self.retry_at) = (attempts.failed, attempts.retry_at);
        worth_telling
    }

    /// Resets the backoff.
    pub(super) fn forgive(&mut self) {
        self.failed_starts = 0;
        self.retry_at = None;
    }
}

impl ClusterState {
    /// Ends the backoff of services whose image has just been pushed.
    pub(in crate::state) fn retry_services_with_image(
        &mut self,
        repository: &str,
        references: &[Reference],
    ) {
        // Logs from before format 13 must replay as they ran. Every release is an atomic write.
        if !self.settings.has_atomic_writes {
            return;
        }
        let uses_image = |service: &Service| {
            let definition = self
                .task_definitions
                .get(&service.spec.task_definition)
                .into_iter();
            let containers = definition.flat_map(|definition| &definition.content.containers);
            let mut images = containers
                .filter_map(|container| self.registry.settings.own_image(&container.image));
            images.any(|image| {
                image.repository == repository && references.contains(&image.reference)
            })
        };
        let waiting = self
            .services
            .values()
            .filter(|service| service.retry_at.is_some() && uses_image(service));
        for id in Vec::from_iter(waiting.map(|service| service.id.clone())) {
            self.with_service(&id, Service::forgive);
        }
    }
}

fn pause_after(failures: u32) -> Duration {
    FIRST_PAUSE
        .saturating_mul(
            1_u32
                .checked_shl(failures.saturating_sub(1))
                .unwrap_or(u32::MAX),
        )
        .min(LONGEST_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_quarter_of_an_hour() {
        assert_eq!(pause_after(1), Duration::from_secs(1));
        assert_eq!(pause_after(4), Duration::from_secs(8));
        assert_eq!(pause_after(40), LONGEST_PAUSE);
    }
}
