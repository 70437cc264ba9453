//! In-place container restarts (`restartPolicy`).

use std::time::Duration;

use super::{Container, Now};

/// The default minimum time, in seconds, that a container must run to be eligible for a restart.
const ATTEMPT_PERIOD: i32 = 300;

impl Container {
    /// Returns whether to restart a container that just exited with `code`.
    pub(super) fn should_restart(&self, code: i32, now: Now) -> bool {
        let Some(policy) = &self.definition.restart_policy else {
            return false;
        };
        let period = policy.restart_attempt_period.unwrap_or(ATTEMPT_PERIOD);
        let period = Duration::from_secs(period.try_into().unwrap_or(0));
        let ran = now.since(self.started_at);
        policy.enabled == Some(true) && !policy.ignored_exit_codes.contains(&code) && ran >= period
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::Exit;
    use crate::task::fixture::{full, now};
    use crate::task::{Phase, Task};
    use roadstead_client::proto::ecs::ContainerRestartPolicy;

    fn ended(code: i32, seconds: i64) -> Task {
        let mut task = full("a1");
        task.containers[0].definition.restart_policy = Some(ContainerRestartPolicy {
            enabled: Some(true),
            ignored_exit_codes: vec![7],
            restart_attempt_period: Some(60),
        });
        task.launched(0, now());
        let later = Now {
            wall: now().wall + seconds * 1000,
            ..now()
        };
        let exit = Exit::Code {
            code,
            out_of_memory: None,
        };
        task.exited(0, exit, later);
        task
    }

    #[test]
    fn a_container_that_ran_long_enough_starts_again_and_its_task_lives() {
        let task = ended(1, 61);
        let container = &task.containers[0];
        assert_eq!(container.phase, Phase::Pending);
        assert!(container.restarts && container.network.is_some() && !task.is_ending());
    }

    #[test]
    fn one_that_fails_at_once_or_with_an_ignored_code_ends_its_task() {
        for task in [ended(1, 59), ended(7, 61)] {
            assert_eq!(task.containers[0].phase, Phase::Stopped);
            assert!(task.is_ending());
        }
    }
}
