//! Hints for requests that the control plane has rejected.

use roadstead_core::Cause;

/// Chooses a hint by the cause, or else by the name of the exception.
pub(super) fn about(cause: Option<Cause>, exception: &str) -> Option<&'static str> {
    let by_name = BY_EXCEPTION.iter().find(|(name, _)| *name == exception);
    cause
        .and_then(by_cause)
        .or(by_name.map(|(_, advice)| *advice))
}

fn by_cause(cause: Cause) -> Option<&'static str> {
    Some(match cause {
        Cause::InvalidRevision => {
            "a task definition is FAMILY or FAMILY:REVISION; for an image, use --image"
        }
        Cause::ScheduleNotFound => "see `ctl schedule list`",
        Cause::TargetGroupInUse => {
            "`ctl listener list` and `ctl rule list LISTENER` show what forwards to it"
        }
        Cause::MissingMemory => "set `memory` in MiB for the container, or for the whole task",
        Cause::NoActiveTaskDefinition => {
            "see `ctl task-definition list`, or add one with `ctl task-definition register FILE`"
        }
        Cause::InactiveTaskDefinition => "`ctl task-definition list` shows the active revisions",
        Cause::UnknownTaskDefinition => {
            "see `ctl task-definition list`, also with --status INACTIVE"
        }
        Cause::MissingRevision => "use FAMILY:REVISION, as shown by `ctl task-definition list`",
        Cause::ServiceExists => {
            "a service with this name already exists; change it with `ctl service update NAME`"
        }
        Cause::ServiceHasTasks => "add --force to stop its tasks and delete it",
        Cause::TaskNotFound => "see `ctl task list`, also with --desired-status STOPPED",
        Cause::TargetGroupExists => "change it with `ctl target-group update NAME`",
        Cause::Other => return None,
    })
}

const BY_EXCEPTION: [(&str, &str); 13] = [
    (
        "ClusterNotFoundException",
        "see `ctl cluster list`; create one with `ctl cluster create NAME`, or name another with --cluster",
    ),
    (
        "ClusterContainsServicesException",
        "delete them first: `ctl service list`",
    ),
    (
        "ClusterContainsContainerInstancesException",
        "deregister them first: `ctl instance list`",
    ),
    (
        "ClusterContainsTasksException",
        "stop them first: `ctl task list`",
    ),
    ("ServiceNotFoundException", "see `ctl service list`"),
    ("ServiceNotActiveException", "see `ctl service list`"),
    ("LoadBalancerNotFound", "see `ctl load-balancer list`"),
    ("DuplicateLoadBalancerName", "see `ctl load-balancer list`"),
    ("TargetGroupNotFound", "see `ctl target-group list`"),
    ("ListenerNotFound", "see `ctl listener list`"),
    (
        "DuplicateListener",
        "see `ctl listener list`; different load balancers can share a port with `ctl listener create --share-port`",
    ),
    ("RuleNotFound", "see `ctl rule list LISTENER`"),
    ("PriorityInUse", "see `ctl rule list LISTENER`"),
];
