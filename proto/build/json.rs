//! Gives the public messages the JSON form that the AWS CLI prints: camelCase for ECS, PascalCase for the other services, and no key
//! for an absent field. A missing field is read as its default value, and an unknown or repeated field is an error.

use prost_build::Config;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

/// Lists that ECS sends even when empty, as `field` or `Message.field`. Other empty lists are omitted.
const ALWAYS_SENT: &[&str] = &[
    "BackupGaps.host_paths",
    "BackupGaps.images",
    "DeploymentAlarms.alarm_names",
    "VolumeDescription.snapshots",
    "source_service_revisions",
    "failures",
    "tasks",
    "services",
    "events",
    "deployments",
    "load_balancers",
    "Service.service_registries",
    "placement_constraints",
    "placement_strategy",
    "volumes",
    "port_mappings",
    "environment",
    "mount_points",
    "volumes_from",
    "system_controls",
    "containers",
    "attachments",
    "attributes",
    "container_instances",
    "clusters",
    "Task.tags",
    "ContainerInstance.tags",
    "DescribeTaskDefinitionResponse.tags",
    "Cluster.tags",
    "Cluster.settings",
    "Cluster.capacity_providers",
    "Cluster.default_capacity_provider_strategy",
];

/// Names whose capitalization follows neither camelCase nor PascalCase.
const RENAMED: [(&str, &str); 3] = [
    ("managed_ebs_volume", "managedEBSVolume"),
    ("bind_ip", "bindIP"),
    ("enable_ecs_managed_tags", "enableECSManagedTags"),
];

/// Irregular names that apply only to the PascalCase services, not to ECS.
const RENAMED_IN_PASCAL_CASE: [(&str, &str); 2] = [("arn", "ARN"), ("dns_name", "DNSName")];

/// A string field that holds an arbitrary JSON value.
const DOCUMENT: &str = "hook_details";

/// A wrapper message that is serialized as a bare list.
const LIST: &str = ".roadstead.secretsmanager.v1.VersionStages";

/// A console message that contains messages without a JSON form. `ctl` formats it itself.
const INTERNAL: &str = ".roadstead.console.v1.DescribeTrafficResponse";

const DERIVE: &str = "#[derive(serde::Serialize, serde::Deserialize)]";

#[derive(Clone, Copy, PartialEq)]
enum Case {
    Camel,
    Pascal,
}

/// Returns the case of a package's JSON keys, or `None` if it has no JSON form.
fn case_of(package: &str) -> Option<Case> {
    match package {
        "roadstead.ecs.v1" | "roadstead.console.v1" => Some(Case::Camel),
        "roadstead.elb.v1"
        | "roadstead.acm.v1"
        | "roadstead.secretsmanager.v1"
        | "roadstead.ssm.v1"
        | "roadstead.iam.v1" => Some(Case::Pascal),
        _ => None,
    }
}

/// Derives `Serialize` and `Deserialize` for each message that has a JSON form.
pub(crate) fn derive(config: &mut Config, files: &FileDescriptorSet) {
    for file in &files.file {
        let Some(case) = case_of(file.package()) else {
            continue;
        };
        for message in &file.message_type {
            let path = format!(".{}.{}", file.package(), message.name());
            if path == LIST {
                config.type_attribute(path, format!("{DERIVE} #[serde(transparent)]"));
            } else if path != INTERNAL {
                derive_object(config, &path, message, case);
            }
        }
    }
}

/// Returns the body of `request_as_json`: an arm for each method whose request has a JSON form.
pub(crate) fn requests(files: &FileDescriptorSet) -> String {
    let mut arms = String::new();
    for file in &files.file {
        for service in &file.service {
            for method in &service.method {
                let input = method.input_type().trim_start_matches('.');
                let Some((package, message)) = input
                    .rsplit_once('.')
                    .filter(|(package, _)| case_of(package).is_some())
                else {
                    continue;
                };
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                let module = package.split('.').nth(1).unwrap_or_default();
                arms += &format!("{path:?} => as_json::<crate::{module}::{message}>(message),\n");
            }
        }
    }
    format!("match path {{\n{arms}_ => None,\n}}")
}

fn derive_object(config: &mut Config, path: &str, message: &DescriptorProto, case: Case) {
    let rename_all = match case {
        Case::Camel => "camelCase",
        Case::Pascal => "PascalCase",
    };
    let options = format!("rename_all = {rename_all:?}, default, deny_unknown_fields");
    config.type_attribute(path, format!("{DERIVE} #[serde({options})]"));

    for field in &message.field {
        let options = [
            ("rename", irregular_key(field.name(), case)),
            ("with", conversion(field)),
            ("skip_serializing_if", omitted_if(message, field, case)),
        ];
        let attributes: String = options
            .into_iter()
            .filter_map(|(name, value)| Some(format!("#[serde({name} = {:?})]", value?)))
            .collect();
        config.field_attribute(format!("{path}.{}", field.name()), attributes);
    }
}

fn irregular_key(field: &str, case: Case) -> Option<&'static str> {
    let in_pascal_case = RENAMED_IN_PASCAL_CASE.into_iter();
    let in_pascal_case = in_pascal_case.filter(|_| case == Case::Pascal);
    let mut renamed = RENAMED.into_iter().chain(in_pascal_case);
    renamed.find_map(|(name, key)| (name == field).then_some(key))
}

/// Returns the module that converts the field, if its JSON form differs from its Rust type.
fn conversion(field: &FieldDescriptorProto) -> Option<&'static str> {
    if field.r#type() == Type::Bytes {
        return Some("crate::blob");
    }
    (field.name() == DOCUMENT).then_some("crate::document")
}

/// Returns the function that decides whether the field is left out, or `None` if it is always written.
fn omitted_if(
    message: &DescriptorProto,
    field: &FieldDescriptorProto,
    case: Case,
) -> Option<&'static str> {
    let qualified = format!("{}.{}", message.name(), field.name());
    let is_listed = |name: &&str| [field.name(), &qualified].contains(name);
    // Clients expect a response's lists to be present even when empty. Tags are included only on request.
    let is_in_response = message.name().ends_with("Response") && field.name() != "tags";
    match field.label() {
        Label::Repeated if is_in_response && !is_map(message, field) => None,
        Label::Repeated if case == Case::Camel && ALWAYS_SENT.iter().any(is_listed) => None,
        Label::Repeated if is_map(message, field) => Some("std::collections::BTreeMap::is_empty"),
        Label::Repeated => Some("Vec::is_empty"),
        Label::Optional | Label::Required => Some("Option::is_none"),
    }
}

/// Protobuf represents a map as a repeated field of a nested entry type.
fn is_map(message: &DescriptorProto, field: &FieldDescriptorProto) -> bool {
    let entry = field.type_name().rsplit('.').next();
    message.nested_type.iter().any(|nested| {
        Some(nested.name()) == entry
            && nested
                .options
                .as_ref()
                .is_some_and(prost_types::MessageOptions::map_entry)
    })
}
