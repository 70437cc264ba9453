//! Formats the reason that a container failed to start, using ecs-agent's error names.

use std::time::Duration;

use roadstead_client::proto::pull_failure;
use roadstead_client::with_causes;

use crate::runtime::RuntimeError;

/// The maximum length of a reported reason. Runtime errors can be very long.
const MAX_REASON_LENGTH: usize = 1024;

/// Returns the reason for a failure to pull, create or start.
#[must_use]
pub(crate) fn of(error: &RuntimeError) -> String {
    let (name, detail) = match error {
        RuntimeError::Pull { cause, .. } => (pull_failure::PREFIX, with_causes(&**cause)),
        RuntimeError::Network { cause, .. } => ("ContainerNetworkingError", with_causes(&**cause)),
        RuntimeError::Mount { .. } => ("ResourceInitializationError", with_causes(error)),
        RuntimeError::Create { cause, .. } => ("CannotCreateContainerError", with_causes(&**cause)),
        RuntimeError::Start { cause, .. } => ("CannotStartContainerError", with_causes(&**cause)),
        RuntimeError::Timeout {
            transition, waited, ..
        } => (
            "DockerTimeoutError",
            format!(
                "Could not transition to {transition}; timed out after waiting {}",
                in_minutes(*waited)
            ),
        ),
        RuntimeError::Unavailable(cause)
        | RuntimeError::Restore(cause)
        | RuntimeError::Operate { cause, .. } => ("DockerStateError", with_causes(&**cause)),
    };
    let mut reason = format!("{name}: {detail}");
    reason.truncate(reason.floor_char_boundary(MAX_REASON_LENGTH));
    reason
}

/// Formats a duration in whole seconds, like ecs-agent (Go's `Duration.String`): `45s`, `4m0s`.
fn in_minutes(time: Duration) -> String {
    let seconds = (time + Duration::from_millis(500)).as_secs();
    match (seconds / 60, seconds % 60) {
        (0, seconds) => format!("{seconds}s"),
        (minutes, seconds) => format!("{minutes}m{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::ContainerId;

    #[test]
    fn a_failed_pull_has_the_stopped_reason_of_ecs() {
        let error = RuntimeError::Pull {
            image: "nowhere/x:1".into(),
            cause: "manifest unknown".into(),
        };
        assert_eq!(of(&error), "CannotPullContainerError: manifest unknown");
    }

    #[test]
    fn a_container_timeout_has_the_stopped_reason_of_ecs() {
        let error = |transition, milliseconds| RuntimeError::Timeout {
            container: ContainerId::parse("a1-0").unwrap(),
            transition,
            waited: Duration::from_millis(milliseconds),
            cause: "deadline".into(),
        };
        assert_eq!(
            of(&error("created", 240_012)),
            "DockerTimeoutError: Could not transition to created; timed out after waiting 4m0s"
        );
        assert_eq!(
            of(&error("started", 29_990)),
            "DockerTimeoutError: Could not transition to started; timed out after waiting 30s"
        );
    }

    #[test]
    fn a_reason_stays_short() {
        let error = RuntimeError::Pull {
            image: "x".into(),
            cause: "ä".repeat(2000).into(),
        };
        assert!(of(&error).len() <= MAX_REASON_LENGTH);
    }
}
