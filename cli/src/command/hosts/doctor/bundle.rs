//! `ctl doctor --bundle`
//!
//! Secrets also hide in variables, commands, URLs and the output that a message quotes, and no pattern finds them all. So the bundle
//! keeps text only in the fields listed here, and a new field is omitted by default.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::Context as _;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{console_rpc, hosts_rpc, network_rpc};
use roadstead_client::proto::ecs::Service;
use serde_json::{Value, json};

use crate::command::deploy::{service, task, task_definition};
use crate::command::hosts::{cluster, instance};

const TEXT_FIELDS: &str = "\
    about address agentVersion architecture check checks closedChains clusterArn condition containerInstanceArn containerInstanceId containerName \
    containerPath cpu dataDirectory desiredStatus dynamicPorts family fault healthStatus hostName id imageDigest kernel lastStatus launchType \
    logDriver memory missingKernelFeatures name networkMode protocol role rolloutState schedulingStrategy scope serviceName severity \
    sourceVolume status stopCode strategy subnet targetGroupArn taskArn taskDefinition taskDefinitionArn transport type unavailable version";
/// Users choose the keys in these fields, so a key there says nothing about its value.
const FREE_FORM_FIELDS: [&str; 8] = [
    "dockerLabels",
    "driverOpts",
    "hookDetails",
    "labels",
    "options",
    "secretTemplates",
    "tags",
    "events",
];
/// The findings of these checks quote neither users nor containers.
const HOST_CHECKS: [&str; 8] = [
    "roles",
    "versions",
    "clocks",
    "ports",
    "mtu",
    "certificates",
    "firewall",
    "kernel",
];
const OMITTED: &str = "(omitted)";
/// For each cluster.
const MAX_TASKS: usize = 5000;

pub(super) async fn write(connection: &Connection, path: &Path) -> Result<(), Error> {
    let report = connection.get(hosts_rpc::Diagnose).await;
    let status = connection.get(console_rpc::DescribeControlPlane).await;
    let network = connection.get(network_rpc::DescribeNetwork).await;
    let mut bundle = json!({
        "client": {"version": env!("CARGO_PKG_VERSION"), "kernel": std::env::consts::OS, "architecture": std::env::consts::ARCH},
        "doctor": part("the findings", report.map(|report| json!(report))),
        "controlPlane": part("the control plane", status.map(|status| json!(status))),
        "network": part("the network", network.map(|network| json!(network))),
        "clusters": part("the clusters", Box::pin(clusters(connection)).await),
    });
    redact("", &mut bundle);
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    file.and_then(|mut file| file.write_all(format!("{bundle:#}\n").as_bytes()))
        .with_context(|| format!("cannot create {}", path.display()))?;
    let name = path.display().to_string();
    connection.show(&json!({"bundle": name}), |_| {
        format!("wrote {name}; it contains names and addresses, so read it before you share it")
    })
}

/// A bundle is needed most when the cluster is broken.
fn part(name: &str, result: Result<Value, Error>) -> Value {
    result.unwrap_or_else(|error| {
        eprintln!("warning: the bundle lacks {name}: {error}");
        json!({"unavailable": name})
    })
}

async fn clusters(connection: &Connection) -> Result<Value, Error> {
    let mut clusters = Vec::new();
    for arn in cluster::all_arns(connection).await? {
        eprintln!("reading {arn}");
        let connection = &connection.in_cluster(arn.clone());
        let instances =
            instance::describe_all(connection, &instance::arns(connection, None).await?).await?;
        let services = service::all(connection).await?;

        // The stopped tasks are last, and explain the most.
        let task_arns = task::every_arn(connection).await?;
        let last = &task_arns[task_arns.len().saturating_sub(MAX_TASKS)..];
        let tasks = task::describe_all(connection, last).await?;

        let mut definitions = Vec::new();
        for revision in BTreeSet::from_iter(services.iter().map(Service::task_definition)) {
            let described = task_definition::describe(connection, revision).await?;
            definitions.extend(described.task_definition);
        }
        clusters.push(json!({"clusterArn": arn, "instances": instances, "services": services, "taskCount": task_arns.len(), "tasks": tasks, "taskDefinitions": definitions}));
    }
    Ok(clusters.into())
}

fn redact(field: &str, value: &mut Value) {
    match value {
        _ if FREE_FORM_FIELDS.contains(&field) => *value = OMITTED.into(),
        Value::String(text) if !TEXT_FIELDS.split(' ').any(|allowed| allowed == field) => {
            // Keeps the kind of a failure, such as `CannotPullContainerError`.
            let kind = text.split_once("Error: ").filter(|(kind, _)| {
                ["reason", "stoppedReason"].contains(&field)
                    && kind.chars().all(char::is_alphabetic)
            });
            *text = kind.map_or_else(
                || OMITTED.to_owned(),
                |(kind, _)| format!("{kind}Error: {OMITTED}"),
            );
        }
        Value::Array(items) => items.iter_mut().for_each(|item| redact(field, item)),
        _ if field == "findings" && HOST_CHECKS.iter().any(|check| value["check"] == *check) => {}
        Value::Object(fields) => fields
            .iter_mut()
            .for_each(|(name, value)| redact(name, value)),
        _ => {}
    }
}
