//! Rewords ECS's messages for `ctl` and the console.
//!
//! The state stores ECS's wording, and the AWS API and `ctl -o json` return it, because tools match on it.

use std::fmt::{self, Debug, Write as _};

/// The start of such a task's stopped reason.
pub const EXCEEDED: &str = "Task exceeded its maximum run time";
/// The suffix that ECS appends to events that report a problem.
pub(crate) const SEE_TROUBLESHOOTING: &str =
    " For more information, see the Troubleshooting section of the Amazon ECS Developer Guide.";

/// Starts the reason of a running container whose mapped ports accept no connections.
pub(crate) const PORT_WARNING: &str = "PortWarning: ";
/// Starts the reason of a container that has started from a cached image, because its pull has failed.
pub(crate) const CACHED_IMAGE_WARNING: &str = "CachedImageWarning: ";
/// The stopped reason of a task that ended by itself, as opposed to one that was evicted or lost its host.
pub(crate) const ESSENTIAL_EXITED: &str = "Essential container in task exited";

/// ECS's stop reason for a task that did nothing wrong. The ID of the service's newest deployment and `)` follow.
pub(crate) const SCALING_ACTIVITY: &str = "Scaling activity initiated by (deployment ";
/// Marks a service event that warns about the service's settings.
pub(crate) const WARNING: &str = "warning: ";
/// Replaces ECS's "AGENT" error.
pub(crate) const NO_AGENT: &str = "has no connected agent";
pub(crate) const AGENT_ERROR: &str = "encountered error \"AGENT\"";
pub(crate) const NO_INSTANCES: &str = "No Container Instances were found in your cluster.";
pub(crate) const UNABLE_TO_START: &str = "is unable to consistently start tasks successfully.";
pub(crate) const UNABLE_TO_PLACE: &str = "was unable to place a task because";
const MAKE_ROOM: &str = " Add a host, reserve less, give other services low priority, or let old tasks stop first. \
    In a Compose file, `mem_limit` reserves its whole amount unless you set a lower `mem_reservation`. \
    See docs/guides/capacity.md#when-a-task-does-not-fit.";
const SEE_PLACEMENT: &str = " See docs/guides/troubleshooting.md#a-task-cannot-be-placed.";
const SEE_STOPS: &str = " See docs/guides/troubleshooting.md#a-task-keeps-stopping.";

/// Rewords a service event, or the reason for a deployment's state.
#[must_use]
pub fn event(message: &str) -> String {
    let text = match message.strip_suffix(SEE_TROUBLESHOOTING) {
        Some(text) if text.ends_with(UNABLE_TO_START) => format!("{text}{SEE_STOPS}"),
        Some(text) if text.contains(" has insufficient ") => format!("{text}{MAKE_ROOM}"),
        Some(text) => format!("{text}{SEE_PLACEMENT}"),
        None => message.to_owned(),
    };
    shorten_target_groups(&text)
        .replace(AGENT_ERROR, NO_AGENT)
        .replace(
            NO_INSTANCES,
            "The cluster has no container instances. Add a host with `ctl agent join`, or borrow hosts with `ctl cluster update --borrow-hosts true`.",
        )
        .replace(
            "ECS deployment circuit breaker:",
            "The circuit breaker tripped:",
        )
        .replace("ECS deployment ", "Deployment ")
}

/// Returns the text of a service event that is a warning.
#[must_use]
pub fn warning(event: &str) -> Option<&str> {
    let (_service, message) = event.split_once(") ")?;
    message.strip_prefix(WARNING)
}

/// Rewords a text that starts with a task's stop reason. `deployment` is the ID of the task's own deployment.
#[must_use]
pub fn stop_reason(reason: &str, deployment: Option<&str>) -> String {
    let scaling = reason.strip_prefix(SCALING_ACTIVITY);
    match scaling.and_then(|rest| rest.split_once(')')) {
        Some((newest, rest)) if deployment == Some(newest) => {
            format!("Scaled in, or moved to another host{rest}")
        }
        Some((newest, rest)) => format!("Replaced by deployment {newest}{rest}"),
        None => shorten_target_groups(reason),
    }
}

/// Rewords the name under which the action and audit logs record a caller on the server's Unix socket.
#[must_use]
pub fn caller(name: &str) -> String {
    let uid = name
        .strip_prefix("user ")
        .and_then(|rest| rest.strip_suffix(" of this host"));
    match uid {
        Some("0") => "root (local)".to_owned(),
        Some(uid) => format!("uid {uid} (local)"),
        None => name.to_owned(),
    }
}

/// Replaces each `(target-group ARN)` with `target group NAME`.
fn shorten_target_groups(text: &str) -> String {
    let (mut shortened, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("(target-group ")
        && let Some((arn, after)) = after.split_once(')')
    {
        let name = arn.split('/').nth(1).unwrap_or(arn);
        shortened.extend([before, "target group ", name]);
        rest = after;
    }
    shortened + rest
}

/// Returns the name of an enum's variant, such as `UpdateService`, without formatting its fields.
#[must_use]
pub fn name_of(variant: &impl Debug) -> String {
    struct FirstPiece(String);
    impl fmt::Write for FirstPiece {
        fn write_str(&mut self, piece: &str) -> fmt::Result {
            self.0.push_str(piece);
            Err(fmt::Error)
        }
    }
    let mut name = FirstPiece(String::new());
    // The error is deliberate: it stops formatting after the name.
    let _ended = write!(name, "{variant:?}");
    name.0
}

/// Returns the recorded name of a caller on the server's Unix socket, which [`caller`] reads.
#[must_use]
pub fn local_caller(uid: u32) -> String {
    format!("user {uid} of this host")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ContainerInstanceId;
    use crate::scheduler::{Ineligible, NoPlacement};

    #[test]
    fn a_scheduler_stop_says_whether_a_deployment_replaced_the_task() {
        let reason = format!("{SCALING_ACTIVITY}ecs-svc/2) (web: exit code 0)");
        assert_eq!(
            stop_reason(&reason, Some("ecs-svc/1")),
            "Replaced by deployment ecs-svc/2 (web: exit code 0)"
        );
        assert_eq!(
            stop_reason(&reason, Some("ecs-svc/2")),
            "Scaled in, or moved to another host (web: exit code 0)"
        );
    }

    #[test]
    fn target_groups_are_named_without_their_arns() {
        let arn = "arn:aws:elasticloadbalancing:r:1:targetgroup/web/0af1";
        let reason = format!("Task failed ELB health checks in (target-group {arn})");
        assert_eq!(
            stop_reason(&reason, None),
            "Task failed ELB health checks in target group web"
        );
        assert_eq!(event("(target-group unclosed"), "(target-group unclosed");
    }

    #[test]
    fn problems_point_to_the_troubleshooting_guide() {
        let host = (ContainerInstanceId::new("a"), Ineligible::AgentDisconnected);
        let placement = event(&NoPlacement(vec![host]).to_string());
        assert!(
            placement.ends_with(&format!("has no connected agent.{SEE_PLACEMENT}")),
            "{placement}"
        );
        let starts = event(&format!("{UNABLE_TO_START}{SEE_TROUBLESHOOTING}"));
        assert_eq!(starts, format!("{UNABLE_TO_START}{SEE_STOPS}"));
    }

    #[test]
    fn only_local_callers_are_renamed() {
        assert_eq!(caller("user 0 of this host"), "root (local)");
        assert_eq!(caller("user 1000 of this host"), "uid 1000 (local)");
        assert_eq!(caller("alice"), "alice");
    }
}
