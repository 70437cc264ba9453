//! Task usage and request metrics are exact, are readable by every client, and survive the loss of a server.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::web::Web;
use roadstead_tests::{Cluster, Hosts, binaries, eventually};
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(60);

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn ctl_cloudwatch_and_prometheus_report_a_services_metrics() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let web = Web::start(&cluster.client, 2).await?;
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/metrics/clients.py");
    let status = Command::new(binaries::python_with_boto3()?)
        .args([script, binaries::ctl()])
        .arg(web.url.authority())
        .env("HOME", cluster.directory())
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .env(
            "ROADSTEAD_ENDPOINT",
            format!("unix:{}", cluster.socket().display()),
        )
        .status()?;
    ensure!(status.success(), "clients.py: {status}");
    cluster.finish().await
}

#[tokio::test]
#[ignore = "waits a minute for samples: `make test-long`"]
async fn samples_outlive_the_leader_and_return_to_its_empty_store() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    let leader = hosts.leader().await?;
    let other = (leader + 1) % 3;
    let first = eventually(DEADLINE, "samples on a follower", async || {
        Ok(Some(samples(&mut hosts, other)?).filter(|times| times.len() >= 2))
    })
    .await?;

    hosts.host(leader).role(Role::Server)?.kill()?;
    fs::remove_file(
        hosts
            .host(leader)
            .data_directory("controlplane")
            .join("metrics.redb"),
    )?;
    let more = eventually(DEADLINE, "a sample of the next leader", async || {
        Ok(Some(samples(&mut hosts, other)?).filter(|times| times.len() > first.len()))
    })
    .await?;
    assert!(more.starts_with(&first), "{first:?} became {more:?}");

    hosts.host(leader).role(Role::Server)?.start_again()?;
    eventually(DEADLINE, "all samples on the former leader", async || {
        Ok(samples(&mut hosts, leader)?
            .starts_with(&more)
            .then_some(()))
    })
    .await?;
    hosts.finish().await
}

/// Returns the timestamps of the agent samples stored by the server on `host`.
fn samples(hosts: &mut Hosts, host: usize) -> anyhow::Result<Vec<Value>> {
    let query = "sum(count_over_time(roadstead_instance_memory_bytes[1s]))";
    let answer: Value = serde_json::from_str(
        &hosts
            .host(host)
            .ctl(&["metrics", "query", query, "-ojson"], "")?,
    )?;
    answer[0]["series"][0]["timestamps"]
        .as_array()
        .cloned()
        .context("there is no sample")
}
