//! Compiles the contract, and gives the public messages the JSON shape that the AWS CLI prints:
//! camelCase for ECS, PascalCase for Elastic Load Balancing, absent keys left out.

mod services;

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

const FILES: &[&str] = &[
    "v1/ecs.proto",
    "v1/extensions.proto",
    "v1/project.proto",
    "v1/daemon.proto",
    "v1/placement.proto",
    "v1/deployment_configuration.proto",
    "v1/service_deployment.proto",
    "v1/elb.proto",
    "v1/acm.proto",
    "v1/dns.proto",
    "v1/secretsmanager.proto",
    "v1/ssm.proto",
    "v1/iam.proto",
    "v1/actions.proto",
    "v1/scaling.proto",
    "v1/network.proto",
    "v1/console.proto",
    "v1/agent.proto",
    "v1/network_view.proto",
    "v1/lb.proto",
    "v1/raft.proto",
    "v1/logs.proto",
    "v1/notify.proto",
    "v1/metrics.proto",
    "v1/metric_copies.proto",
    "v1/blob_copies.proto",
    "v1/images.proto",
    "v1/registry.proto",
    "v1/join.proto",
    "v1/stream.proto",
    "v1/authority.proto",
    "v1/operators.proto",
    "v1/backup.proto",
    "v1/hosts.proto",
    "v1/settings.proto",
    "v1/maintenance.proto",
    "v1/volumes.proto",
    "v1/volume_jobs.proto",
];

/// Lists that ECS sends even when they are empty, by their name or by that of their message too; every other
/// empty list is left out.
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

/// Names whose capitals neither camelCase nor PascalCase would give.
const RENAMED: [(&str, &str); 2] = [
    ("bind_ip", "bindIP"),
    ("enable_ecs_managed_tags", "enableECSManagedTags"),
];

/// Names that ECS does not write so.
const RENAMED_IN_PASCAL_CASE: [(&str, &str); 2] = [("arn", "ARN"), ("dns_name", "DNSName")];

/// A text that is any value in JSON.
const DOCUMENT: &str = "hook_details";

/// A message that is nothing but its list in JSON.
const LIST: &str = "roadstead.secretsmanager.v1.VersionStages";

/// A message of the console that holds others which have no JSON form; `ctl` shows what it makes of it.
const INTERNAL: &str = "roadstead.console.v1.DescribeTrafficResponse";

/// Messages with a secret: `src/secret.rs` says what their `Debug` shows.
const SECRET: [&str; 30] = [
    "roadstead.agent.v1.VolumeJobSpec",
    "roadstead.agent.v1.RepositoryAccess",
    "roadstead.agent.v1.BucketAccess",
    "roadstead.agent.v1.TransferRequest",
    "roadstead.console.v1.SnapshotRepository",
    "roadstead.console.v1.PutChannelRequest",
    "roadstead.console.v1.PutChannelResponse",
    "roadstead.console.v1.PutLogDestinationRequest",
    "roadstead.agent.v1.ForwardingTarget",
    "roadstead.elb.v1.AuthenticateOidcActionConfig",
    "roadstead.lb.v1.Login",
    "roadstead.console.v1.PutOperatorResponse",
    "roadstead.console.v1.PutLoginProviderRequest",
    "roadstead.console.v1.PutBackupScheduleRequest",
    "roadstead.console.v1.BackupPart",
    "roadstead.acm.v1.ImportCertificateRequest",
    "roadstead.secretsmanager.v1.CreateSecretRequest",
    "roadstead.secretsmanager.v1.PutSecretValueRequest",
    "roadstead.secretsmanager.v1.GetSecretValueResponse",
    "roadstead.ssm.v1.PutParameterRequest",
    "roadstead.ssm.v1.Parameter",
    "roadstead.console.v1.PutEnvironmentFileRequest",
    "roadstead.console.v1.RegistryLogin",
    "roadstead.console.v1.CreateConsoleLinkResponse",
    "roadstead.iam.v1.AccessKey",
    "roadstead.agent.v1.ContainerSecrets",
    "roadstead.agent.v1.RegistryCredentials",
    "roadstead.lb.v1.Certificate",
    "roadstead.raft.v1.KeepSealingKeyRequest",
    "roadstead.raft.v1.GetSealingKeyResponse",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=v1");
    let files: FileDescriptorSet = protox::compile(FILES, ["."])?;
    let mut config = prost_build::Config::new();
    config
        .btree_map(["."])
        .skip_debug(SECRET)
        .service_generator(Box::new(services::Services));
    for file in &files.file {
        let Some(case) = case_of(file.package()) else {
            continue;
        };
        for message in &file.message_type {
            let path = format!("{}.{}", file.package(), message.name());
            if path == INTERNAL {
                continue;
            }
            if path == LIST {
                let list = "#[derive(serde::Serialize, serde::Deserialize)] #[serde(transparent)]";
                config.type_attribute(&path, list);
                continue;
            }
            config.type_attribute(
                &path,
                format!(
                    "#[derive(serde::Serialize, serde::Deserialize)] \
                     #[serde(rename_all = \"{case}\", default, deny_unknown_fields)]"
                ),
            );
            let (always_sent, renamed) = if case == "camelCase" {
                (ALWAYS_SENT, RENAMED.to_vec())
            } else {
                let renamed = [RENAMED.as_slice(), &RENAMED_IN_PASCAL_CASE];
                (&[][..], renamed.concat())
            };
            for (field, attribute) in field_attributes(message, always_sent, &renamed) {
                config.field_attribute(format!("{path}.{field}"), attribute);
            }
        }
    }
    let out = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("requests.rs"), requests(&files))?;
    config.compile_fds(files)?;
    Ok(())
}

/// Returns how the messages of a package are written in JSON, if they are.
fn case_of(package: &str) -> Option<&'static str> {
    match package {
        "roadstead.ecs.v1" | "roadstead.console.v1" => Some("camelCase"),
        "roadstead.elb.v1"
        | "roadstead.acm.v1"
        | "roadstead.secretsmanager.v1"
        | "roadstead.ssm.v1"
        | "roadstead.iam.v1" => Some("PascalCase"),
        _ => None,
    }
}

/// Returns the body of `request_as_json`: an arm for each method whose request has a JSON form.
fn requests(files: &FileDescriptorSet) -> String {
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
                let module = package.split('.').nth(1).unwrap_or_default();
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                arms += &format!("{path:?} => as_json::<crate::{module}::{message}>(message),\n");
            }
        }
    }
    format!("match path {{\n{arms}_ => None,\n}}")
}

fn field_attributes(
    message: &DescriptorProto,
    always_sent: &[&str],
    renamed: &[(&str, &str)],
) -> Vec<(String, String)> {
    let mut attributes = Vec::new();
    for field in &message.field {
        if let Some(skip) = skip_when_absent(message, field, always_sent) {
            let attribute = format!("#[serde(skip_serializing_if = \"{skip}\")]");
            attributes.push((field.name().to_owned(), attribute));
        }
        if field.r#type() == Type::Bytes {
            let attribute = "#[serde(with = \"crate::blob\")]".to_owned();
            attributes.push((field.name().to_owned(), attribute));
        }
        if field.name() == DOCUMENT {
            let attribute = "#[serde(with = \"crate::document\")]".to_owned();
            attributes.push((field.name().to_owned(), attribute));
        }
        if let Some((_, to)) = renamed.iter().find(|(from, _)| *from == field.name()) {
            attributes.push((
                field.name().to_owned(),
                format!("#[serde(rename = \"{to}\")]"),
            ));
        }
    }
    attributes
}

fn skip_when_absent(
    message: &DescriptorProto,
    field: &FieldDescriptorProto,
    always_sent: &[&str],
) -> Option<&'static str> {
    let qualified = format!("{}.{}", message.name(), field.name());
    let always = |name: &&str| [field.name(), &qualified].contains(name);
    // Clients look into the list that they have asked for. Tags come only when they were asked for.
    let is_asked_for = message.name().ends_with("Response") && field.name() != "tags";
    match field.label() {
        Label::Repeated if is_asked_for && !is_map(message, field) => None,
        Label::Repeated if always_sent.iter().any(always) => None,
        Label::Repeated if is_map(message, field) => Some("std::collections::BTreeMap::is_empty"),
        Label::Repeated => Some("Vec::is_empty"),
        Label::Optional | Label::Required => Some("Option::is_none"),
    }
}

/// A map is a list of entries of a nested type.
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
