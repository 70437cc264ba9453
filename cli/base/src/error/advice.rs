//! Hints for control plane errors.

/// Looks up a hint by the ECS or ELB message text, then by exception name.
pub(super) fn about(message: &str, exception: &str) -> Option<&'static str> {
    let by_words = BY_WORDS.iter().find(|(words, _)| message.contains(words));
    let by_name = BY_EXCEPTION.iter().find(|(name, _)| *name == exception);
    by_words.or(by_name).map(|(_, advice)| *advice)
}

/// Hints keyed by message text, for exceptions whose names are too generic.
const BY_WORDS: [(&str, &str); 12] = [
    (
        "Invalid revision number",
        "a task definition is FAMILY or FAMILY:REVISION; for an image, use --image",
    ),
    ("has no schedule", "see `ctl schedule list`"),
    (
        "in use by a listener or a rule",
        "`ctl listener list` and `ctl rule list LISTENER` show what forwards to it",
    ),
    (
        "At least one of 'memory' or 'memoryReservation'",
        "set `memory` in MiB for the container, or for the whole task",
    ),
    (
        "TaskDefinition not found",
        "see `ctl task-definition list`, or add one with `ctl task-definition register FILE`",
    ),
    (
        "TaskDefinition is inactive",
        "`ctl task-definition list` shows the active revisions",
    ),
    (
        "Unable to describe task definition",
        "see `ctl task-definition list`, also with --status INACTIVE",
    ),
    (
        "Revision is missing",
        "use FAMILY:REVISION, as shown by `ctl task-definition list`",
    ),
    (
        "not idempotent",
        "a service with this name already exists; change it with `ctl service update NAME`",
    ),
    (
        "while it is scaled above 0",
        "add --force to stop its tasks and delete it",
    ),
    (
        "referenced task was not found",
        "see `ctl task list`, also with --desired-status STOPPED",
    ),
    (
        "exists already with other settings",
        "change it with `ctl target-group update NAME`",
    ),
];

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
