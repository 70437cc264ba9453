//! Idle memory use: for `ctl dev` and its containerd, for each task, and for each role on separate hosts.
//!
//! The single-host case reports the proportional set size (PSS, proc(5)). A role that is alone on its host shares no
//! pages, so the multi-host case reports the resident set size (RSS).

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::leftovers::processes;
use roadstead_tests::proto::console::WatchServiceRequest;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Client, Cluster, Hosts, Process, eventually};

use crate::baseline::Figures;
use crate::process::{anonymous, mebibytes, proportional, resident};

const NAME: &str = "rsbench";
const DEADLINE: Duration = Duration::from_secs(30);
const START_DEADLINE: Duration = Duration::from_mins(5);
/// Time for memory used during startup to be released.
pub(crate) const REST: Duration = Duration::from_secs(10);
pub(crate) const ADDED_TASKS: i32 = 50;

pub(crate) async fn together(ctl: &Path) -> anyhow::Result<Figures> {
    let data = std::env::temp_dir().join(NAME).display().to_string();
    fs::create_dir(&data).with_context(|| format!("cannot create {data}"))?;
    let log = format!("{data}.log");
    let arguments = ["dev", "--name", NAME, "--data-dir", &data];
    let mut dev = Process::start("dev", ctl, arguments, log.clone().into())?;
    let measured = at_rest(&data).await;
    let tail = dev.log_tail();
    let stopped = dev.terminate().await;
    let down = Command::new(ctl)
        .args(["dev", "down", "--data-dir", &data])
        .status()?;
    fs::remove_file(&log)?;
    let figures = measured.context(tail)?;
    stopped?;
    ensure!(down.success(), "ctl dev down ended with {down}");
    Ok(figures)
}

/// Measures how much the agent, the shims and the loggers grow with each idle task.
pub(crate) async fn per_task(ctl: &Path) -> anyhow::Result<Figures> {
    let mut cluster = Cluster::start_binary(ctl, &[]).await?;
    let agent = i32::try_from(cluster.role(Role::Agent)?.pid()?)?;
    let total = async || {
        tokio::time::sleep(REST).await;
        let mut ours = processes(cluster.name())?;
        ours.retain(|process| {
            process.pid == agent
                || process.runs("containerd-shim-runc-v2")
                || process.command.contains(" container-logger ")
        });
        let sizes = ours.iter().map(|process| proportional(process.pid));
        sizes.sum::<anyhow::Result<u64>>().map(mebibytes)
    };
    // The first task loads the code that all tasks share.
    Web::start(&cluster.client, 1).await?;
    let before = total().await?;
    cluster.client.scale(WEB, 1 + ADDED_TASKS).await?;
    wait_for_running(&cluster.client, WEB, 1 + ADDED_TASKS).await?;
    let each = (total().await? - before) / f64::from(ADDED_TASKS);
    cluster.finish().await?;
    Ok(vec![(
        "agent and helper processes for each idle task, PSS MiB",
        each,
    )])
}

/// Measures the roles of three servers, two agents and a load balancer.
pub(crate) async fn apart() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    tokio::time::sleep(REST).await;
    let leader = hosts.leader().await?;
    let mut measured = Vec::new();
    for (name, host, role) in [
        ("the leader of three servers", leader, Role::Server),
        ("a follower", (leader + 1) % 3, Role::Server),
        ("an agent", 3, Role::Agent),
        ("a load balancer", 0, Role::LoadBalancer),
    ] {
        let pid = i32::try_from(hosts.host(host).role(role)?.pid()?)?;
        measured.push((name, resident(pid)?));
    }
    hosts.finish().await?;
    println!("\n| at rest, on hosts of their own | RSS MiB |\n|---|---|");
    for (name, kibibytes) in measured {
        println!("| {name} | {:.1} |", mebibytes(kibibytes));
    }
    Ok(())
}

async fn at_rest(data: &str) -> anyhow::Result<Figures> {
    let client = Client::new(format!("{data}/server.sock").as_ref())?;
    let found = eventually(DEADLINE, "ctl dev and its containerd", async || {
        client.ecs().await?;
        let all = processes(NAME)?;
        let find = |argument: &str| {
            all.iter()
                .find(|process| process.command.contains(argument))
                .map(|process| process.pid)
        };
        Ok(find(" dev --name").zip(find("containerd --config")))
    });
    let (own, containerd) = found.await?;
    tokio::time::sleep(REST).await;
    Ok(vec![
        ("idle ctl dev, PSS MiB", mebibytes(proportional(own)?)),
        ("of that, private MiB", mebibytes(anonymous(own)?)),
        (
            "its containerd, PSS MiB",
            mebibytes(proportional(containerd)?),
        ),
    ])
}

async fn wait_for_running(client: &Client, service: &str, count: i32) -> anyhow::Result<()> {
    let request = WatchServiceRequest {
        service: Some(service.to_owned()),
        ..WatchServiceRequest::default()
    };
    let mut views = client
        .console()
        .await?
        .watch_service(request)
        .await?
        .into_inner();
    let all_run = async {
        while let Some(view) = views.message().await? {
            if view.service.and_then(|service| service.running_count) == Some(count) {
                return anyhow::Ok(());
            }
        }
        anyhow::bail!("the view of the service ended")
    };
    tokio::time::timeout(START_DEADLINE, all_run)
        .await
        .context("the tasks did not all run in time")?
}
