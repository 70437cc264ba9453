//! The leader's jobs on three servers, as an operator sees them through a follower.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::{Hosts, eventually};

const DEADLINE: Duration = Duration::from_secs(90);
const AGENT: usize = 3;
const PASSWORD: &str = "hunter2";
const COMPOSE: &str = r#"
name: shop
x-quick: &quick {image: "sample:v1", deploy: {update_config: {monitor: 0s}}}
services:
  db: {<<: *quick, volumes: ["data:/data"], environment: [PASSWORD]}
  worker: {<<: *quick, depends_on: [db], environment: {IGNORE_SIGTERM: "true"}, stop_grace_period: 5s}
volumes: {data: {}}
"#;

/// Returns the hosts, the leader and a follower.
async fn start() -> anyhow::Result<(Hosts, usize, usize)> {
    let mut hosts = Hosts::new(4)?.tolerating_stalls();
    hosts.start_control_plane(&[0, 1, 2]).await?;
    hosts.start_agent(AGENT).await?;

    let leader = hosts.leader().await?;
    Ok((hosts, leader, (leader + 1) % 3))
}

fn log(hosts: &mut Hosts, host: usize, role: Role) -> anyhow::Result<String> {
    Ok(fs::read_to_string(hosts.host(host).role(role)?.log())?)
}

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn one_id_follows_a_release_and_a_deletion_outlives_its_leader() -> anyhow::Result<()> {
    let (mut hosts, leader, follower) = start().await?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("compose.yaml").display().to_string();
    fs::write(&file, COMPOSE)?;
    fs::write(folder.path().join(".env"), format!("PASSWORD={PASSWORD}\n"))?;
    hosts[follower].ctl(&["up", "--file", &file], "")?;

    let logs = [
        log(&mut hosts, follower, Role::Server)?,
        log(&mut hosts, leader, Role::Server)?,
        log(&mut hosts, AGENT, Role::Agent)?,
    ];
    let id = logs[0]
        .lines()
        .filter(|line| line.contains("operation=SubmitRelease"))
        .find_map(|line| line.split_once("request_id=")?.1.split(' ').next())
        .context("the follower has not logged the request")?;
    for (log, span) in [
        (&logs[1], "job"),
        (&logs[1], "deployment"),
        (&logs[2], "task"),
    ] {
        ensure!(
            log.contains(&format!("{span}{{request_id={id} ")),
            "no {span} has the ID {id}"
        );
    }
    ensure!(!logs.concat().contains(PASSWORD));

    // The worker ignores its stop signal, so the deletion is halfway when both its client and its leader are killed.
    let socket = hosts[follower]
        .data_directory("controlplane")
        .join("server.sock");
    let mut client = tokio::process::Command::new(roadstead_tests::binaries::ctl())
        .args(["down", "--project", "shop", "--volumes", "--yes"])
        .env("ROADSTEAD_ENDPOINT", format!("unix:{}", socket.display()))
        .env("HOME", folder.path())
        .kill_on_drop(true)
        .spawn()?;
    let remaining = |hosts: &Hosts| {
        hosts[follower].ctl(&["down", "--project", "shop", "--volumes", "--dry-run"], "")
    };
    let halfway = eventually(DEADLINE, "the deletion of the worker", async || {
        Ok(Some(remaining(&hosts)?).filter(|list| !list.contains("service shop-worker")))
    })
    .await?;
    client.kill().await?;
    hosts.host(leader).role(Role::Server)?.kill()?;
    ensure!(halfway.contains("service shop-db"), "{halfway}");

    eventually(DEADLINE, "the end of the deletion", async || {
        Ok((!remaining(&hosts)?.contains("delete")).then_some(()))
    })
    .await?;
    hosts.host(leader).role(Role::Server)?.start_again()?;
    eventually(DEADLINE, "the former leader", async || {
        hosts[leader].ctl(&["cluster", "list"], "").map(Some)
    })
    .await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "waits until a failure is a problem: `make test-long`"]
async fn doctor_names_a_failing_job_once_for_each_cause() -> anyhow::Result<()> {
    let (hosts, _, follower) = start().await?;
    let ctl = |line: &str| hosts[follower].ctl(&Vec::from_iter(line.split(' ')), "");
    ctl("service create web --image sample:v1 --desired-count 0")?;

    // Nothing listens on this port.
    let url = format!("http://{}:9/{PASSWORD}", hosts[AGENT].address());
    for alarm in ["first", "second"] {
        let settings = [
            "--service",
            "web",
            "--when",
            "cpu>90 for 2m",
            "--call",
            &url,
        ];
        hosts[follower].ctl(&[&["alarm", "set", alarm], &settings[..]].concat(), "")?;
        ctl(&format!("alarm set-state {alarm} ALARM"))?;
    }

    let report = eventually(DEADLINE, "the problem", async || {
        Ok(Some(ctl("doctor")?).filter(|report| report.contains("is failing")))
    })
    .await?;
    ensure!(
        report.matches("The delivery job is failing").count() == 1,
        "{report}"
    );
    ensure!(!report.contains(PASSWORD), "{report}");
    hosts.finish().await
}
