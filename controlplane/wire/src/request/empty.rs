//! The meaning of empty values. Most count as absent, but some clear a setting or are data.

use std::sync::LazyLock;

use crate::json::Value;

/// Fields whose empty values are meaningful: arguments, labels, or a choice such as WAF's `{"Allow": {}}`.
const VERBATIM: [&str; 5] = [
    "command",
    "entryPoint",
    "dockerLabels",
    "DefaultAction",
    "RedactedFields",
];
/// Treated like `VERBATIM` when it is a map rather than a list.
const TAGS: &str = "tags";
/// Fields in which an empty value clears the existing setting.
const CLEARED: &[(&str, &str)] = &[
    ("DeploymentConfiguration", "lifecycleHooks"),
    ("UpdateServiceRequest", "placementConstraints"),
    ("UpdateServiceRequest", "capacityProviderStrategy"),
    ("UpdateServiceRequest", "loadBalancers"),
    ("UpdateServiceRequest", "volumeConfigurations"),
    ("UpdateServiceRequest", "serviceRegistries"),
    ("UpdateServiceRequest", "placementStrategy"),
    ("ExpressRequest", "executionRoleArn"),
    ("ExpressRequest", "taskRoleArn"),
    ("ExpressRequest", "cpuArchitecture"),
    ("ExpressContainer", "command"),
    ("ExpressContainer", "environment"),
    ("ExpressContainer", "secrets"),
    ("StackRequest", "Tags"),
    ("KeyValuePair", "value"),
    ("UpdateRoleRequest", "Description"),
    ("UpdateSecretRequest", "Description"),
    ("UpdateSecretRequest", "KmsKeyId"),
    ("PutParameterRequest", "Description"),
    ("GroupRequest", "TerminationPolicies"),
    ("GroupRequest", "AvailabilityZones"),
    ("GroupRequest", "AvailabilityZoneIds"),
    ("GroupRequest", "PlacementGroup"),
    ("GroupRequest", "Context"),
    ("DnsOptions", "PrivateDnsPreference"),
    ("GroupRequest", "DesiredCapacityType"),
    ("GroupRequest", "VPCZoneIdentifier"),
    ("DeploymentGroupRequest", "triggerConfigurations"),
];
/// Fields that `{}` switches off, because the Go SDK omits `"enabled": false`.
const CLEARED_MESSAGES: &[(&str, &str)] = &[
    ("UpdateClusterRequest", "configuration"),
    ("UpdateClusterRequest", "serviceConnectDefaults"),
    ("ExpressRequest", "networkConfiguration"),
    ("ExpressContainer", "repositoryCredentials"),
    ("DeploymentGroupRequest", "alarmConfiguration"),
    ("DeploymentGroupRequest", "autoRollbackConfiguration"),
];
/// Represents a cleared list as one empty message, because messages cannot distinguish an empty list from an absent
/// one.
pub(super) static EMPTY_LIST: LazyLock<Value> =
    LazyLock::new(|| Value::List(vec![Value::Members(vec![])]));

/// Returns whether empty values inside the field are data.
pub(super) fn is_verbatim(name: &str, value: &Value) -> bool {
    VERBATIM
        .iter()
        .any(|field| field.eq_ignore_ascii_case(name))
        || (matches!(value, Value::Members(_)) && name.eq_ignore_ascii_case(TAGS))
}

pub(super) fn clears(message: &str, member: &str, value: &Value) -> bool {
    let cleared = match value {
        Value::Text(text) if text.is_empty() => CLEARED,
        Value::List(values) if values.is_empty() => CLEARED,
        Value::Members(_) if value.is_empty() => CLEARED_MESSAGES,
        _ => return false,
    };
    cleared
        .iter()
        .any(|(of, name)| *of == message && name.eq_ignore_ascii_case(member))
}

/// Returns whether an entry of a container's `environment` has a name but no value. ECS drops it, so the image's value applies.
pub(super) fn is_unset_variable(entry: &Value) -> bool {
    let Value::Members(fields) = entry else {
        return false;
    };
    let is_name = |name: &str| name.eq_ignore_ascii_case("name");
    fields.iter().any(|(name, _)| is_name(name))
        && fields
            .iter()
            .all(|(name, value)| is_name(name) || *value == Value::Null)
}

/// Returns whether a field is the `environment` of a container's definition.
pub(super) fn is_environment(message: &str, field: &str) -> bool {
    field == "environment"
        && (message.ends_with("ContainerDefinition") || message == "ExpressContainer")
}

/// Returns whether a value is empty. In a verbatim map such as labels, only null values count as empty.
pub(super) fn is_absent(value: &Value, verbatim: bool) -> bool {
    let is_choice = |value: &Value| matches!(value, Value::Members(fields) if !fields.is_empty());
    match value {
        Value::Members(labels) if verbatim => labels.iter().all(|(_, value)| *value == Value::Null),
        Value::List(values) if verbatim && values.iter().any(is_choice) => false,
        other => other.is_empty(),
    }
}
