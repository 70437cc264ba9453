//! Faults that could lose data, open a port or pass for a success. Each test checks both the outcome and what the operator is told.

mod data;
mod disk;
mod exposure;
pub(crate) mod notifications;
mod releases;

use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::{Hosts, eventually};
use serde_json::{Value, json};

const DEADLINE: Duration = Duration::from_secs(60);

/// Starts a server and a load balancer on host 0, and agents on the hosts in `agents`.
async fn cluster(count: u8, agents: &[usize]) -> anyhow::Result<Hosts> {
    let mut hosts = Hosts::new(count)?;
    hosts.start_control_plane(&[0]).await?;
    for host in agents {
        hosts.start_agent(*host).await?;
    }
    hosts.start_load_balancer(0).await?;
    Ok(hosts)
}

/// Runs `ctl` on the server's host. The words of `line` must not contain spaces.
fn ctl(hosts: &Hosts, line: &str) -> anyhow::Result<String> {
    hosts[0].ctl(&Vec::from_iter(line.split(' ')), "")
}

fn ctl_json(hosts: &Hosts, line: &str) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(&ctl(
        hosts,
        &format!("{line} -o json"),
    )?)?)
}

/// Applies a Compose project named `shop` that has one service, `shop-app`.
fn apply(hosts: &Hosts, service: &Value) -> anyhow::Result<String> {
    let file = hosts[0].data_directory("compose.yaml");
    let project = json!({"name": "shop", "services": {"app": service}});
    std::fs::write(&file, project.to_string())?;
    ctl(hosts, &format!("apply {}", file.display()))
}

/// Returns the description of the only task that a service wants to run.
fn only_task(hosts: &Hosts, service: &str) -> anyhow::Result<Value> {
    let listed = ctl_json(hosts, &format!("task list --service {service}"))?;
    let arns = listed["taskArns"].as_array().context("no tasks")?;
    ensure!(arns.len() == 1, "{listed}");
    let arn = arns[0].as_str().context("no ARN")?;
    Ok(ctl_json(hosts, &format!("task describe {arn}"))?["tasks"][0].take())
}

/// Waits until the output of a command contains a text, and returns the output.
async fn wait_for_output(hosts: &Hosts, line: &str, text: &str) -> anyhow::Result<String> {
    eventually(DEADLINE, text, async || {
        let output = ctl(hosts, line)?;
        ensure!(output.contains(text), "{output}");
        Ok(Some(output))
    })
    .await
}
