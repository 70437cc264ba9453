//! How long a service waits before it starts again what does not start.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Service;
use crate::registry::Reference;
use crate::state::task::{LastStatus, Task};
use crate::{ClusterState, Timestamp};

/// The first and the longest pause between tasks that fail to start.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);
/// A task that ends by itself sooner than this counts as one that failed to start. ECS restarts
/// what has once been RUNNING without a pause; it is slow enough to afford that.
const SHORT_LIFE: Duration = Duration::from_secs(10);
/// From this many failures in a row on, the service says that it cannot start tasks.
const FAILURES_WORTH_TELLING: u32 = 3;

/// Returns whether a task that has ended failed to start, by the agent's clock; `before` is what was
/// last known of it.
pub(super) fn is_failed_start(task: &Task, before: LastStatus) -> bool {
    let times = task.times.started.zip(task.times.stopped);
    let lived = times.map(|(from, to)| to.since(from));
    before < LastStatus::Running || lived.is_none_or(|lived| lived < SHORT_LIFE)
}

/// How the last attempts to start tasks went.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Attempts {
    /// In a row.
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

    /// Notes that a task failed to start; returns whether that has become worth telling.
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

    /// Notes that a task of the newest deployment failed to start; returns whether that has become worth telling.
    pub(super) fn note_failed_start(&mut self, at: Timestamp) -> bool {
        let mut attempts = self.attempts();
        let worth_telling = attempts.note_failed(at);
        (self.failed_starts, self.retry_at) = (attempts.failed, attempts.retry_at);
        worth_telling
    }

    /// Lets the next task start at once, whatever the last ones did.
    pub(super) fn forgive(&mut self) {
        self.failed_starts = 0;
        self.retry_at = None;
    }
}

impl ClusterState {
    /// Ends the pause of the services whose image has just been pushed.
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
