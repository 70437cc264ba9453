//! Converts SSM parameters between wire and core types.

use roadstead_core::id::ParameterName;
use roadstead_core::state::parameter::{Parameter, ParameterKind};
use roadstead_core::{ClusterState, Rejection, arn};
use roadstead_proto::ssm;

use super::seconds;

/// The default tier. Tiers are stored but have no effect.
const TIER: &str = "Standard";
const DATA_TYPE: &str = "text";

/// Splits the version from a name or ARN, as in `/app/host:2`.
pub(crate) fn versioned(reference: &str) -> (&str, Option<&str>) {
    match reference.rsplit_once(':') {
        Some((name, version)) if !name.starts_with("arn:") || name.contains(":parameter/") => {
            (name, Some(version))
        }
        _ => (reference, None),
    }
}

/// Parses a name or ARN into the canonical name and the name as written.
pub(crate) fn name(reference: Option<&str>) -> Result<(ParameterName, String), Rejection> {
    let text = reference.unwrap_or_default();
    let written = match arn::resource(text) {
        Some(parts) if parts.first() == Some(&"parameter") => {
            let name = parts[1..].join("/");
            // An ARN has exactly one slash before the name, whether or not the name starts with one.
            if name.contains('/') {
                format!("/{name}")
            } else {
                name
            }
        }
        Some(_) => return Err(Rejection::invalid(format!("{text} names no parameter."))),
        None => text.to_owned(),
    };
    let name = written.trim_start_matches('/');
    if name.is_empty() {
        return Err(Rejection::invalid("Name is required."));
    }
    Ok((ParameterName::new(name), written))
}

pub(crate) fn kind(text: &str) -> Result<ParameterKind, Rejection> {
    match text {
        "String" => Ok(ParameterKind::String),
        "StringList" => Ok(ParameterKind::StringList),
        "SecureString" => Ok(ParameterKind::SecureString),
        other => Err(Rejection::invalid(format!(
            "Type must be String, StringList or SecureString, not {other}."
        ))),
    }
}

pub(crate) fn kind_name(kind: ParameterKind) -> String {
    let name = match kind {
        ParameterKind::String => "String",
        ParameterKind::StringList => "StringList",
        ParameterKind::SecureString => "SecureString",
    };
    name.to_owned()
}

pub(crate) fn tier(parameter: &Parameter) -> String {
    let declared = parameter.declared.tier.clone();
    declared.unwrap_or_else(|| TIER.to_owned())
}

fn data_type(parameter: &Parameter) -> String {
    let declared = parameter.declared.data_type.as_deref();
    declared.unwrap_or(DATA_TYPE).to_owned()
}

/// Returns whether the value is shown only when decryption is requested.
pub(crate) fn is_secure(parameter: &Parameter) -> bool {
    parameter.kind == ParameterKind::SecureString
}

pub(crate) fn parameter(
    state: &ClusterState,
    name: &ParameterName,
    parameter: &Parameter,
    value: Option<String>,
) -> ssm::Parameter {
    ssm::Parameter {
        name: Some(parameter.written.clone()),
        r#type: Some(kind_name(parameter.kind)),
        value,
        selector: None,
        version: Some(parameter.version.into()),
        last_modified_date: Some(seconds(parameter.changed_at)),
        arn: Some(state.arns().parameter(name)),
        data_type: Some(data_type(parameter)),
    }
}

/// Describes a parameter without its value.
pub(crate) fn metadata(
    state: &ClusterState,
    name: &ParameterName,
    parameter: &Parameter,
) -> ssm::ParameterMetadata {
    ssm::ParameterMetadata {
        name: Some(parameter.written.clone()),
        arn: Some(state.arns().parameter(name)),
        r#type: Some(kind_name(parameter.kind)),
        last_modified_date: Some(seconds(parameter.changed_at)),
        // chamber crashes if this field is missing.
        last_modified_user: Some(parameter.changed_by.as_deref().unwrap_or("unknown").into()),
        description: parameter.description.clone(),
        version: Some(parameter.version.into()),
        tier: Some(tier(parameter)),
        data_type: Some(data_type(parameter)),
        // Versions before 0.6.0 stored a missing key without using it.
        key_id: parameter.declared.key_id.clone().filter(|key| {
            parameter.value.kms_key.is_some()
                || roadstead_core::state::document::kms::is_aws_managed(key)
        }),
    }
}
