//! Gives the public messages the JSON form that the AWS CLI prints: camelCase for ECS, PascalCase for the other services, and no key
//! for an absent field. `src/json.rs` has the code that all messages share.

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
const LIST: &str = "roadstead.secretsmanager.v1.VersionStages";

/// A console message that contains messages without a JSON form. `ctl` formats it itself.
const INTERNAL: &str = "roadstead.console.v1.DescribeTrafficResponse";

/// Field names that prost writes as raw identifiers.
const KEYWORDS: [&str; 9] = [
    "do", "else", "for", "in", "match", "move", "ref", "type", "where",
];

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

fn rust_type(package: &str, message: &str) -> String {
    let module = package.split('.').nth(1).unwrap_or_default();
    format!("crate::{module}::{message}")
}

/// Returns `Serialize` and `Deserialize` for each message that has a JSON form.
pub(crate) fn implementations(files: &FileDescriptorSet) -> String {
    let mut code = String::new();
    for file in &files.file {
        let Some(case) = case_of(file.package()) else {
            continue;
        };
        for message in &file.message_type {
            let target = rust_type(file.package(), message.name());
            code += &match format!("{}.{}", file.package(), message.name()).as_str() {
                INTERNAL => continue,
                LIST => as_list(&target, message.field[0].name()),
                _ => as_object(&target, message, case),
            };
        }
    }
    code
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
                let request = rust_type(package, message);
                arms += &format!("{path:?} => as_json::<{request}>(message),\n");
            }
        }
    }
    format!("match path {{\n{arms}_ => None,\n}}")
}

fn as_list(target: &str, field: &str) -> String {
    let serialize = format!("self.{field}.serialize(serializer)");
    let deserialize = format!("Ok(Self {{ {field}: Deserialize::deserialize(deserializer)? }})");
    serde_traits(target, &serialize, &deserialize)
}

fn as_object(target: &str, message: &DescriptorProto, case: Case) -> String {
    let name = message.name();
    assert!(message.field.len() <= 128, "{name} has too many fields");
    let (mut keys, mut writes, mut reads) = (Vec::new(), String::new(), String::new());
    for (index, field) in message.field.iter().enumerate() {
        let key = json_key(field.name(), case);
        let raw = if KEYWORDS.contains(&field.name()) {
            "r#"
        } else {
            ""
        };
        let place = format!("self.{raw}{}", field.name());
        let (write, read) = if field.r#type() == Type::Bytes {
            ("crate::blob::write".to_owned(), "crate::blob::read")
        } else if field.name() == DOCUMENT {
            ("crate::document::write".to_owned(), "crate::document::read")
        } else {
            let method = write_method(message, field, case);
            (format!("Object::{method}"), "read")
        };
        writes += &format!("{write}(object, {key:?}, &{place});\n");
        reads += &format!("{index} => {read}(map, &mut {place}),\n");
        keys.push(key);
    }
    let serialize = format!(
        "let mut written = Object::new(serializer);
        let object = &mut written;
        {writes} written.end()"
    );
    let traits = serde_traits(target, &serialize, "deserialize(deserializer)");
    format!(
        "{traits}
        impl Message for {target} {{
            const NAME: &'static str = {name:?};
            const FIELDS: &'static [&'static str] = &{keys:?};
            fn read_field<'de, A: MapAccess<'de>>(&mut self, index: usize, map: &mut A) -> Result<(), A::Error> {{
                match index {{ {reads} _ => Ok(()) }}
            }}
        }}\n"
    )
}

fn serde_traits(target: &str, serialize: &str, deserialize: &str) -> String {
    format!(
        "impl Serialize for {target} {{
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {{ {serialize} }}
        }}
        impl<'de> Deserialize<'de> for {target} {{
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {{ {deserialize} }}
        }}\n"
    )
}

fn json_key(field: &str, case: Case) -> String {
    let in_pascal_case = RENAMED_IN_PASCAL_CASE.iter();
    let in_pascal_case = in_pascal_case.filter(|_| case == Case::Pascal);
    let mut renamed = RENAMED.iter().chain(in_pascal_case);
    if let Some((_, key)) = renamed.find(|(name, _)| *name == field) {
        return (*key).to_owned();
    }
    let mut key = String::new();
    for word in field.split('_') {
        let start = key.len();
        key += word;
        if start > 0 || case == Case::Pascal {
            key[start..=start].make_ascii_uppercase();
        }
    }
    key
}

/// Returns the method of `Object` that writes the field, which decides whether an empty value is left out.
fn write_method(
    message: &DescriptorProto,
    field: &FieldDescriptorProto,
    case: Case,
) -> &'static str {
    let qualified = format!("{}.{}", message.name(), field.name());
    let is_listed = |name: &&str| [field.name(), &qualified].contains(name);
    // Clients expect a response's lists to be present even when empty. Tags are included only on request.
    let is_asked_for = message.name().ends_with("Response") && field.name() != "tags";
    match field.label() {
        Label::Repeated if is_asked_for && !is_map(message, field) => "always",
        Label::Repeated if case == Case::Camel && ALWAYS_SENT.iter().any(is_listed) => "always",
        Label::Repeated if is_map(message, field) => "map",
        Label::Repeated => "list",
        Label::Optional | Label::Required => "optional",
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
