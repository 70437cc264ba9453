//! The fields whose values are fixed words. Public definitions and modules write them in other letter cases, such as `TCP` for `tcp`.

/// Space-separated message names, field names and words.
const FIELDS: &[(&str, &str, &str)] = &[
    ("PortMapping", "protocol", "tcp udp"),
    ("PortMapping", "appProtocol", "http http2 grpc"),
    (
        "ContainerDependency",
        "condition",
        "START COMPLETE SUCCESS HEALTHY",
    ),
    (
        "Ulimit",
        "name",
        "core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack",
    ),
    ("RuntimePlatform", "cpuArchitecture", "X86_64 ARM64"),
    ("RuntimePlatform", "operatingSystemFamily", "LINUX"),
    (
        "RegisterTaskDefinitionRequest",
        "networkMode",
        "awsvpc bridge host none",
    ),
    (
        "RegisterTaskDefinitionRequest",
        "requiresCompatibilities",
        LAUNCH_TYPES,
    ),
    (
        "CreateServiceRequest RunTaskRequest",
        "launchType",
        LAUNCH_TYPES,
    ),
    (
        "PlacementStrategy",
        "type field",
        "spread binpack random instanceId host cpu memory",
    ),
    (
        "ListTasksRequest",
        "desiredStatus",
        "RUNNING PENDING STOPPED",
    ),
    (
        "CreateTargetGroupRequest ModifyTargetGroupRequest CreateListenerRequest ModifyListenerRequest RedirectActionConfig",
        "protocol healthCheckProtocol",
        "HTTP HTTPS TCP TLS UDP TCP_UDP",
    ),
    (
        "CreateTargetGroupRequest",
        "protocolVersion",
        "HTTP1 HTTP2 GRPC",
    ),
];

const LAUNCH_TYPES: &str = "EC2 FARGATE EXTERNAL MANAGED_INSTANCES";

/// Returns the space-separated words of a field. They are empty if its value is free text.
pub(super) fn of_field(message: &str, field: &str) -> &'static str {
    let has = |names: &str, name: &str| names.split(' ').any(|own| own == name);
    FIELDS
        .iter()
        .find(|(messages, fields, _)| has(fields, field) && has(messages, message))
        .map_or("", |(_, _, words)| words)
}

/// Returns the word in its standard case. Other text stays as it is, so that an error can quote it.
pub(super) fn standard<'a>(words: &'a str, text: &'a str) -> &'a str {
    words
        .split(' ')
        .find(|word| word.eq_ignore_ascii_case(text))
        .unwrap_or(text)
}
