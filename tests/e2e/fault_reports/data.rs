//! A database keeps its one copy of the data through a stalled agent, a cloned host and a restore of the control plane.

use std::fs;

use anyhow::{Context as _, ensure};
use nix::sys::signal::Signal;
use roadstead_tests::cluster::Role;
use roadstead_tests::process::Process;
use roadstead_tests::{Hosts, binaries, eventually};
use serde_json::{Value, json};

use super::{DEADLINE, apply, cluster, ctl, ctl_json, only_task, wait_for_output};

const PASSPHRASE: &str = "a passphrase for this test\n";
const DATABASE: &str = "shop-app";

/// Appends a line to `/data/starts` each time it starts.
fn database(volume: &str) -> Value {
    json!({
        "image": "sample:v1",
        "environment": {"AT_START": "/write?file=/data/starts"},
        "ports": ["5432:8080"],
        "volumes": [format!("{volume}:/data")],
        "deploy": {"update_config": {"monitor": "0s"}},
    })
}

fn host_of(hosts: &Hosts, task: &Value) -> anyhow::Result<usize> {
    let arn = task["containerInstanceArn"]
        .as_str()
        .context("no instance")?;
    Ok(if arn.ends_with(&hosts[1].container_instance_id()?) {
        1
    } else {
        2
    })
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_bind_mounted_database_survives_a_stalled_agent_and_stays_on_its_host()
-> anyhow::Result<()> {
    let mut hosts = cluster(3, &[1, 2]).await?;
    let directory = hosts[0].data_directory("database");
    apply(&hosts, &database(&directory.display().to_string()))?;
    let task = only_task(&hosts, DATABASE)?;
    let host = host_of(&hosts, &task)?;

    // The load balancer loses the task too, as when the whole host freezes.
    hosts
        .host(host)
        .role(Role::Agent)?
        .signal(Signal::SIGSTOP)?;
    hosts[host].cut_off()?;
    let status = wait_for_output(&hosts, "status", "service shop-app is down").await?;
    ensure!(
        status.contains("whose agent is not connected") && !status.contains("UDP"),
        "{status}"
    );
    wait_for_output(&hosts, "why shop-app", "0 running, 1 desired").await?;
    ensure!(
        ctl(&hosts, "doctor").is_err(),
        "`ctl doctor` reports no problem"
    );
    hosts[host].heal()?;
    hosts
        .host(host)
        .role(Role::Agent)?
        .signal(Signal::SIGCONT)?;
    eventually(DEADLINE, "no problems", async || {
        let status = ctl_json(&hosts, "status")?;
        ensure!(status["problems"] == json!([]), "{status}");
        Ok(Some(()))
    })
    .await?;
    ensure!(
        only_task(&hosts, DATABASE)?["taskArn"] == task["taskArn"],
        "the database was replaced"
    );

    ctl(&hosts, "service update shop-app --force-new-deployment")?;
    ensure!(
        host_of(&hosts, &only_task(&hosts, DATABASE)?)? == host,
        "the database moved"
    );
    ensure!(
        fs::read_to_string(directory.join("starts"))?
            .lines()
            .count()
            == 2
    );
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_cloned_host_is_rejected_and_both_addresses_are_named() -> anyhow::Result<()> {
    let hosts = cluster(3, &[1]).await?;
    apply(&hosts, &database("data"))?;
    let task = only_task(&hosts, DATABASE)?;

    // The identity and the certificate. The rest belongs to a running containerd.
    let (original, copy) = (
        hosts[1].data_directory("agent"),
        hosts[2].data_directory("agent"),
    );
    let (original, copy) = (original.display(), copy.display().to_string());
    hosts[2].shell(&format!(
        "mkdir {copy} && cd {original} && cp -a $(ls | grep -Ev '^(containerd|tasks|name|subnet|run)') {copy}"
    ))?;
    let (name, address) = (hosts[2].namespace(), hosts[2].address().to_string());
    let (namespace, binary) = (
        format!("--net=/run/netns/{name}"),
        binaries::ctl().display().to_string(),
    );
    let arguments = [
        &namespace,
        &binary,
        "agent",
        "run",
        "--data-dir",
        &copy,
        "--name",
        name,
        "--address",
        &address,
    ];
    let log = hosts[2].data_directory("clone.log");
    let mut clone = Process::start(
        "clone",
        "nsenter".as_ref(),
        arguments.map(str::to_owned),
        log,
    )?;

    let both = format!(
        "registered at {}, and an agent at {address}",
        hosts[1].address()
    );
    wait_for_output(&hosts, "status", &both).await?;
    eventually(DEADLINE, "the clone's own error", async || {
        Ok(clone
            .log_tail()
            .contains("has the same identity")
            .then_some(()))
    })
    .await?;
    ensure!(only_task(&hosts, DATABASE)? == task, "the task has changed");

    clone.terminate().await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_database_waits_instead_of_starting_empty_after_the_servers_are_restored()
-> anyhow::Result<()> {
    let mut hosts = cluster(2, &[1]).await?;
    apply(&hosts, &database("data"))?;
    let [backup, archive, server] = ["backup", "data.tar.gz", "controlplane"]
        .map(|name| hosts[0].data_directory(name).display().to_string());
    ctl(&hosts, "service update shop-app --desired-count 0")?;
    hosts[0].ctl(&["backup", &backup, "--passphrase-file", "-"], PASSPHRASE)?;
    eventually(DEADLINE, "a backup of the volume", async || {
        ctl(&hosts, &format!("volume backup shop_data {archive}")).map(Some)
    })
    .await?;
    ctl(&hosts, &format!("volume restore shop_data {archive}"))?;
    let copy = eventually(DEADLINE, "the removal of the old copy", async || {
        let listed = ctl_json(&hosts, "volume copies")?;
        Ok(listed["copies"][0]["copy"]
            .as_str()
            .filter(|_| listed["copies"][1].is_null())
            .map(str::to_owned))
    })
    .await?;

    hosts.host(0).lose_server()?;
    let restore = format!(
        "restore {backup} --passphrase-file - --data-dir {server} --address {} --grace 1s",
        hosts[0].address()
    );
    hosts[0].ctl(&Vec::from_iter(restore.split(' ')), PASSPHRASE)?;
    hosts.host(0).start_server()?;
    wait_for_output(
        &hosts,
        "service update shop-app --desired-count 1 --no-wait",
        DATABASE,
    )
    .await?;
    let advice = format!("ctl volume use shop_data {copy}");
    let status = wait_for_output(&hosts, "status", &advice).await?;
    ensure!(status.contains("service shop-app is down"), "{status}");
    let listed = ctl_json(&hosts, "volume copies")?;
    let only = &listed["copies"][0];
    ensure!(
        only["current"] == false && only["sizeBytes"] != 0 && listed["copies"][1].is_null(),
        "{listed}"
    );

    ctl(&hosts, &advice["ctl ".len()..])?;
    let starts = hosts[1]
        .data_directory("agent")
        .join(format!("volumes/shared/shop_data/{copy}/starts"));
    eventually(DEADLINE, "a start on the old data", async || {
        Ok((fs::read_to_string(&starts)?.lines().count() == 2).then_some(()))
    })
    .await?;
    hosts.finish().await
}
