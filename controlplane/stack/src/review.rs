//! Finds everything that prevents a deployment and needs no API call, so that one error can name all of it.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::difference::{
    self as differences, COGNITO_LOGIN, DEAD_LETTER_QUEUES, Difference, EBS_SNAPSHOTS, EFS_BACKUPS,
    ENCRYPTION_AT_REST, EXEC_ENCRYPTION, Handling, MANAGED_WAF_RULES, NETWORK_ACL_FILTERS,
    SERVICE_MESHES, SUBSCRIPTION_FILTERS, VPC_ENDPOINT_POLICIES,
};
use roadstead_core::state::settings::Settings;
use roadstead_core::state::settings::efs::Assumption;
use roadstead_core::wildcard;
use serde_json::Value;

use crate::graph::{Graph, Node};
use crate::mixed::Reason;
use crate::resource::{Ownership, Resource};
use crate::types;
use crate::value::{Invalid, UNKNOWN, fields, is_off, strings, text};

/// A difference, a type without `AWS::`, and the properties that meet it. An empty list means the type itself.
///
/// A property is a path without indexes. Types and paths can use the wildcard `*`.
const RULES: &[(&Difference, &str, &[&str])] = &[
    (&ENCRYPTION_AT_REST, "Logs::LogGroup", &["KmsKeyId"]),
    (
        &ENCRYPTION_AT_REST,
        "ECR::Repository",
        &["*.EncryptionType"],
    ),
    (
        &ENCRYPTION_AT_REST,
        "ECS::Cluster",
        &["*.ManagedStorageConfiguration.*"],
    ),
    (
        &ENCRYPTION_AT_REST,
        "ECS::Service",
        &["*.Encrypted", "*.KmsKeyId"],
    ),
    (
        &ENCRYPTION_AT_REST,
        "EFS::FileSystem",
        &["Encrypted", "KmsKeyId"],
    ),
    (&ENCRYPTION_AT_REST, "S3::Bucket", &["*.KMSMasterKeyID"]),
    (&EFS_BACKUPS, "EFS::FileSystem", &["BackupPolicy.Status"]),
    (
        &NETWORK_ACL_FILTERS,
        "EC2::NetworkAclEntry",
        &["Protocol", "CidrBlock", "Ipv6CidrBlock"],
    ),
    (&SUBSCRIPTION_FILTERS, "Logs::SubscriptionFilter", &[]),
    (
        &VPC_ENDPOINT_POLICIES,
        "EC2::VPCEndpoint",
        &["PolicyDocument*"],
    ),
    (
        &COGNITO_LOGIN,
        "ElasticLoadBalancingV2::Listener*",
        &["*.AuthenticateCognitoConfig.*", "*.JwtValidationConfig.*"],
    ),
    (
        &DEAD_LETTER_QUEUES,
        "*",
        &["Target*.DeadLetterConfig.*", "RedrivePolicy*"],
    ),
    (
        &MANAGED_WAF_RULES,
        "WAFv2::WebACL",
        &["*.ManagedRuleGroupStatement.Name"],
    ),
    (&EBS_SNAPSHOTS, "ECS::Service", &["*.SnapshotId"]),
    (
        &EXEC_ENCRYPTION,
        "ECS::Cluster",
        &[
            "*.ExecuteCommandConfiguration.KmsKeyId",
            "*EncryptionEnabled",
        ],
    ),
    (
        &SERVICE_MESHES,
        "ECS::*",
        &[
            "VpcLatticeConfigurations.*",
            "*.Tls.*",
            "ProxyConfiguration.*",
        ],
    ),
];

/// The properties in [`RULES`] that have a value which Roadstead honours.
const HARMLESS: [(&str, &str); 5] = [
    ("*.EncryptionType", "AES256"),
    ("BackupPolicy.Status", "DISABLED"),
    ("Protocol", "-1"),
    ("CidrBlock", "0.0.0.0/0"),
    ("Ipv6CidrBlock", "::/0"),
];

/// The texts by which a `mount` command or a line of /etc/fstab shows in user data.
const MOUNTS: [&str; 5] = [
    "-t efs",
    "-t nfs",
    " efs defaults",
    " efs _netdev",
    " nfs4 ",
];

/// The stack as it is now.
#[derive(Debug, Clone, Copy)]
pub struct Deployed<'a> {
    pub graph: &'a Graph,
    pub resources: &'a BTreeMap<String, Resource>,
}

/// # Errors
/// Lists every problem, one on each line.
pub fn check(
    graph: &Graph,
    deployed: Option<Deployed<'_>>,
    settings: &Settings,
) -> Result<(), Invalid> {
    let managed = Vec::from_iter(graph.nodes.iter().filter(|node| graph.creates(node)));

    let mut problems = unbound(graph);
    problems.extend(unmet_differences(&managed, settings));
    for node in managed {
        problems.extend(unsupported_properties(graph, node));
        problems.extend(ignored_mount(graph, node, deployed));
    }
    problems.extend(missing_attributes(graph));
    for node in &graph.nodes {
        problems.extend(deployed.and_then(|deployed| forbidden_change(graph, node, deployed)));
    }

    if problems.is_empty() {
        return Ok(());
    }
    Err(Invalid(format!(
        "The stack cannot be deployed, and nothing was changed.\n{}",
        problems.join("\n")
    )))
}

fn unbound(graph: &Graph) -> Vec<String> {
    let nodes = graph
        .nodes
        .iter()
        .filter(|node| node.ownership != Ownership::Bound);
    let mut lines = Vec::from_iter(nodes.filter_map(|node| {
        let reason = match graph.to_bind.get(&node.logical_id)? {
            Reason::UnsupportedType if node.type_name == "AWS::EC2::Instance" => {
                differences::EC2_INSTANCES.explanation()
            }
            Reason::UnsupportedType => "Roadstead does not create this type.".to_owned(),
            Reason::SecretOf(owner) => {
                format!("It belongs to {owner}, and would get a second value here.")
            }
            Reason::TaskRoleFor(target) => {
                format!("Only a role in AWS can give tasks access to {target}.")
            }
            Reason::PolicyOf(role) => format!("It belongs to {role}."),
        };
        Some(format!(
            "- {} ({}): {reason}",
            node.logical_id, node.type_name
        ))
    }));

    if !lines.is_empty() {
        let stack = &graph.place.path;
        lines.insert(
            0,
            "These resources must stay in AWS (other-services):".to_owned(),
        );
        lines.push(format!(
            "Remove them, or bind them with `ctl stack bind {stack} --from-aws` or `ctl stack bind {stack} LOGICAL_ID --ref VALUE`. \
             See docs/guides/cloudformation.md."
        ));
    }
    lines
}

fn unmet_differences(nodes: &[&Node], settings: &Settings) -> Vec<String> {
    let mut met = BTreeMap::<&str, (&Difference, BTreeSet<&str>)>::new();
    for node in nodes {
        let mut leaves = Vec::new();
        collect_leaves(&node.preview, String::new(), &mut leaves);
        if types::allows_everything(&node.preview["PolicyDocument"]) {
            leaves.retain(|(path, _)| !path.starts_with("PolicyDocument"));
        }

        let type_name = node.type_name.trim_start_matches("AWS::");
        for (difference, types, properties) in RULES
            .iter()
            .filter(|(difference, ..)| !is_allowed(settings, difference, type_name))
        {
            let is_met = properties.is_empty()
                || properties
                    .iter()
                    .any(|rule| leaves.iter().any(|leaf| meets(rule, leaf)));
            if wildcard::matches(types, type_name) && is_met {
                met.entry(difference.name)
                    .or_insert((difference, BTreeSet::new()))
                    .1
                    .insert(&node.logical_id);
            }
        }
    }

    let mut lines = Vec::from_iter(met.values().map(|(difference, names)| {
        let names = Vec::from_iter(names.iter().copied()).join(", ");
        format!(
            "{names}: {} cannot be honoured ({}). {}",
            difference.subject,
            difference.name,
            difference.explanation()
        )
    }));
    let acceptable = met
        .values()
        .filter(|(difference, _)| difference.handling == Handling::NeedsAcceptance);
    let acceptable = Vec::from_iter(acceptable.map(|(difference, _)| difference.name));
    if !acceptable.is_empty() {
        let accepted = settings.accepted_differences.iter().map(String::as_str);
        lines.push(format!(
            "To store these settings without their effect, run {}.",
            differences::acceptance(accepted.chain(acceptable))
        ));
    }
    lines
}

fn is_allowed(settings: &Settings, difference: &Difference, type_name: &str) -> bool {
    let assumes = |assumption| {
        type_name == "EFS::FileSystem" && settings.efs.assumptions.contains(&assumption)
    };
    settings.accepts(difference)
        || (*difference == ENCRYPTION_AT_REST
            && (settings.encrypted_disks || assumes(Assumption::EncryptedStorage)))
        || (*difference == EFS_BACKUPS && assumes(Assumption::BackedUp))
}

/// Collects the paths and the values of the scalars that are neither false nor empty.
fn collect_leaves(value: &Value, path: String, leaves: &mut Vec<(String, String)>) {
    for (name, field) in fields(value) {
        let dot = if path.is_empty() { "" } else { "." };
        collect_leaves(field, format!("{path:.200}{dot}{name:.100}"), leaves);
    }
    for item in value.as_array().into_iter().flatten() {
        collect_leaves(item, path.clone(), leaves);
    }
    leaves.extend(
        text(value)
            .filter(|_| !is_off(value))
            .map(|text| (path, text)),
    );
}

fn meets(rule: &str, (path, value): &(String, String)) -> bool {
    // The handler checks such a value once it is known.
    let is_harmless = HARMLESS
        .iter()
        .any(|&(pattern, harmless)| pattern == rule && (value == harmless || value == UNKNOWN));
    wildcard::matches(rule, path) && !is_harmless
}

/// No host runs the user data, so a task that relies on its mount would write to one host's disk.
fn ignored_mount(graph: &Graph, node: &Node, deployed: Option<Deployed<'_>>) -> Option<String> {
    let mounts = |graph: &Graph| {
        graph.node(&node.logical_id).is_some_and(|node| {
            strings(graph.entry(node)).any(|text| MOUNTS.iter().any(|mount| text.contains(mount)))
        })
    };
    let has_user_data = matches!(
        node.type_name.as_str(),
        "AWS::AutoScaling::LaunchConfiguration" | "AWS::EC2::LaunchTemplate"
    );

    // A stack that is deployed with the mount must still be able to update.
    let is_new = has_user_data && mounts(graph) && !deployed.is_some_and(|old| mounts(old.graph));
    is_new.then(|| {
        format!(
            "{}: its user data mounts a file system, but no host runs user data (ec2-instances). Remove the mount, and give the task \
             definition a volume with EFSVolumeConfiguration instead of a host path.",
            node.logical_id
        )
    })
}

fn unsupported_properties(graph: &Graph, node: &Node) -> Option<String> {
    let resource_type = types::find(&node.type_name)?;
    let unsupported = fields(&node.preview)
        .filter(|(name, value)| !resource_type.has_property(name) && !is_off(value));
    let mut names = Vec::from_iter(unsupported.map(|(name, _)| name.as_str()));

    // They wait for EC2 instances, which Auto Scaling groups never launch here.
    if !node.type_name.starts_with("AWS::AutoScaling::") {
        names.extend(
            ["CreationPolicy", "UpdatePolicy"]
                .into_iter()
                .filter(|name| !graph.entry(node)[name].is_null()),
        );
    }

    (!names.is_empty()).then(|| {
        format!(
            "{} ({}): unknown or unsupported properties: {:.500} (unsupported-arguments). Correct or remove them. See docs/reference/cloudformation.md.",
            node.logical_id,
            node.type_name,
            names.join(", ")
        )
    })
}

fn missing_attributes(graph: &Graph) -> impl Iterator<Item = String> {
    graph.references.iter().filter_map(|(name, attribute)| {
        let (node, stack) = (graph.node(name)?, &graph.place.path);
        match (graph.definition.bindings.get(name), attribute) {
            (Some(binding), None) if binding.value.is_empty() => {
                Some(format!("The binding of {name} needs a value. Run `ctl stack bind {stack} {name} --ref VALUE`."))
            }
            (Some(binding), Some(attribute)) if !binding.attributes.contains_key(attribute) => Some(format!(
                "The binding of {name} needs the attribute {attribute:.100}. Run `ctl stack bind {stack} {name} --attribute {attribute:.100}=VALUE`."
            )),
            (None, Some(attribute)) if graph.creates(node) => {
                let is_known = types::find(&node.type_name)?.has_attribute(attribute);
                (!is_known).then(|| format!("{name} ({}) has no attribute {attribute:.100}.", node.type_name))
            }
            _ => None,
        }
    })
}

fn forbidden_change(graph: &Graph, node: &Node, deployed: Deployed<'_>) -> Option<String> {
    let (name, stack) = (&node.logical_id, &graph.place.path);
    let current = deployed.resources.get(name)?.current.as_ref()?;

    if current.type_name != node.type_name {
        return Some(format!(
            "{name} cannot change its type from {}. Give it a new logical ID.",
            current.type_name
        ));
    }
    match (current.ownership, node.ownership) {
        (Ownership::Managed, Ownership::Bound) => Some(format!(
            "{name} cannot be bound, because this stack has created it. Run `ctl stack unbind {stack} {name}`."
        )),
        (Ownership::Bound, Ownership::Bound) => {
            let old = deployed.graph.node(name)?;
            let is_rebound =
                deployed.graph.definition.bindings.get(name) != graph.definition.bindings.get(name);
            let is_changed = old.preview != node.preview
                || deployed.graph.entry(old)["Properties"] != graph.entry(node)["Properties"];
            (is_changed && !is_rebound).then(|| {
                format!("{name} is bound, so Roadstead cannot change it. Deploy the change in AWS, and then run `ctl stack bind` for it again.")
            })
        }
        _ => None,
    }
}
