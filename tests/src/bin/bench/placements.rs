//! Measures task placement on [simulated agents](crate::agents), including raft commits to disk. Then measures a backup
//! of the resulting state and a leader failover.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use roadstead_tests::cluster::Role;
use roadstead_tests::proto::ecs::{
    CreateServiceRequest, DescribeServicesRequest, PlacementStrategy, RunTaskRequest, Service,
};
use roadstead_tests::{Client, Host, Hosts, Process, eventually, web};
use tokio::process::Command;

use crate::agents::{Agents, Counts};
use crate::baseline::{self, Figures};
use crate::failovers;
use crate::process::{cpu, mebibytes, resident};
use crate::samples::{Samples, millis};

/// ECS's limit on tasks per service.
const MAX_TASKS_PER_SERVICE: usize = 5000;
const MIN_SERVICES: usize = 10;
const SERVERS: usize = 3;
const DEADLINE: Duration = Duration::from_secs(600);

/// One server places all tasks; the other two join after that.
pub(crate) async fn measure(
    ctl: &Path,
    count: usize,
    tasks: usize,
    decisions: usize,
    failovers: usize,
) -> anyhow::Result<Figures> {
    let mut hosts = baseline::hosts(ctl, u8::try_from(SERVERS)?)?;
    hosts.start_control_plane(&[0]).await?;
    let socket = |host| {
        let directory = hosts.host(host).data_directory("controlplane");
        directory.join("server.sock")
    };
    let sockets: Vec<PathBuf> = (0..SERVERS).map(socket).collect();
    let server = i32::try_from(hosts.host(0).role(Role::Server)?.pid()?)?;
    let room = 2 * u32::try_from(tasks.div_ceil(count))?;
    let mut agents = Agents::connect(&sockets, count, room).await?;
    let client = Client::new(&sockets[0])?;
    let definition = web::definition(&[web::container("sample:v1", &[])]);
    let revision = client.register(definition).await?;

    println!("\n| {count} agents, {tasks} tasks | |\n|---|---|");
    let worked = cpu(server)?;
    let (services, rate) = place(&client, &mut agents, &revision, tasks).await?;
    row("CPU of the server meanwhile", cpu(server)? - worked);
    for name in &services {
        eventually(DEADLINE, "the end of a rollout", async || {
            let deployments = describe(&client, name).await?.deployments;
            let is_over = deployments
                .iter()
                .all(|deployment| deployment.rollout_state() == "COMPLETED");
            Ok(is_over.then_some(()))
        })
        .await?;
    }
    decide(&client, &revision, decisions).await?;
    let resident = mebibytes(resident(server)?);
    println!("| memory of the server with all of it, RSS | {resident:.0} MiB |");
    back_up_and_restore(hosts.host(0), &sockets[0]).await?;
    println!("| sessions lost until here | {} |", agents.counts().ended);

    add_servers(&mut hosts).await?;
    let mut recoveries = Samples::default();
    for round in 0..failovers {
        let name = format!("after-kill-{round}");
        recoveries.push(lose_the_leader(&mut hosts, &mut agents, count, &name).await?);
    }
    drop(agents);
    hosts.finish().await?;
    Ok(vec![
        ("placements per second", rate),
        (
            "from a failover until every agent is up to date, s",
            recoveries.median().as_secs_f64(),
        ),
    ])
}

pub(crate) fn row(what: &str, time: Duration) {
    println!("| {what} | {:.1} s |", time.as_secs_f64());
}

/// Returns the names of the services, and the placements per second.
async fn place(
    client: &Client,
    agents: &mut Agents,
    revision: &str,
    tasks: usize,
) -> anyhow::Result<(Vec<String>, f64)> {
    let services = tasks.div_ceil(MAX_TASKS_PER_SERVICE).max(MIN_SERVICES);
    let (each, begun) = (tasks / services, Instant::now());
    let names = Vec::from_iter((0..services).map(|number| format!("service-{number}")));
    try_join_all(
        names
            .iter()
            .map(|name| create(client, name, revision, each)),
    )
    .await?;
    // Describing a service scans all its tasks on the server, so wait on the agents first.
    let all = each * services;
    agents
        .until("the tasks", |totals| totals.tasks >= all)
        .await?;
    for name in &names {
        eventually(DEADLINE, name, async || {
            let running = describe(client, name).await?.running_count;
            Ok((running == Some(i32::try_from(each)?)).then_some(()))
        })
        .await?;
    }
    let taken = begun.elapsed();
    row("until all are RUNNING", taken);
    Ok((names, all as f64 / taken.as_secs_f64()))
}

async fn decide(client: &Client, revision: &str, decisions: usize) -> anyhow::Result<()> {
    let mut decided = Samples::default();
    let mut ecs = client.ecs().await?;
    for number in 0..decisions {
        let request = RunTaskRequest {
            task_definition: Some(revision.to_owned()),
            // AWS's clients always send one.
            client_token: Some(format!("decision-{number}")),
            ..RunTaskRequest::default()
        };
        let begun = Instant::now();
        let answer = ecs.run_task(request).await?.into_inner();
        decided.push(begun.elapsed());
        ensure!(answer.tasks.len() == 1, "{:?}", answer.failures);
    }
    let [median, p99] = [decided.median(), decided.quantile(0.99)].map(millis);
    println!("| one more by `run task`, on the disk | {median:.1} ms median, {p99:.1} ms p99 |");
    Ok(())
}

pub(crate) async fn create(
    client: &Client,
    name: &str,
    revision: &str,
    tasks: usize,
) -> anyhow::Result<()> {
    let request = CreateServiceRequest {
        service_name: Some(name.to_owned()),
        task_definition: Some(revision.to_owned()),
        desired_count: Some(i32::try_from(tasks)?),
        placement_strategy: vec![PlacementStrategy {
            r#type: Some("spread".to_owned()),
            field: Some("instanceId".to_owned()),
        }],
        ..CreateServiceRequest::default()
    };
    client.ecs().await?.create_service(request).await?;
    Ok(())
}

async fn describe(client: &Client, service: &str) -> anyhow::Result<Service> {
    let request = DescribeServicesRequest {
        services: vec![service.to_owned()],
        ..DescribeServicesRequest::default()
    };
    let answer = client.ecs().await?.describe_services(request).await?;
    answer.into_inner().services.pop().context("it is missing")
}

/// Times a backup, its restore, and the start of a server on it until its first read.
///
/// Each runs in an empty network namespace, because `ctl restore` refuses to continue if it can reach the original.
async fn back_up_and_restore(host: &Host, socket: &Path) -> anyhow::Result<()> {
    let [key, file, restored] =
        ["key", "backup", "restored"].map(|name| host.data_directory(name).display().to_string());
    let timed = async |line: String| {
        let begun = Instant::now();
        let mut ctl = Command::new("unshare");
        ctl.arg("--net").arg(&host.program);
        ctl.env("ROADSTEAD_ENDPOINT", format!("unix:{}", socket.display()));
        let done = ctl.args(line.split(' ')).output().await?;
        let stderr = String::from_utf8_lossy(&done.stderr);
        ensure!(done.status.success(), "{line}: {stderr}");
        Ok(begun.elapsed())
    };
    timed(format!("backup key {key}")).await?;
    let backup = format!("backup {file} --key-file {key}");
    row("`ctl backup`", timed(backup).await?);
    let restore = format!("restore {file} --key-file {key} --data-dir {restored}");
    row("`ctl restore`", timed(restore).await?);
    let (begun, directory) = (Instant::now(), format!("{restored}/server"));
    let program = host.program.display().to_string();
    let _server = Process::start(
        "restored",
        Path::new("unshare"),
        ["--net", &program, "controlplane", "--data-dir", &directory],
        format!("{restored}/log").into(),
    )?;
    let client = Client::new(&Path::new(&directory).join("server.sock"))?;
    eventually(DEADLINE, "the restored server", async || {
        client.clusters().await.map(Some)
    })
    .await?;
    row("the restored server, until its first read", begun.elapsed());
    Ok(())
}

async fn add_servers(hosts: &mut Hosts) -> anyhow::Result<()> {
    let begun = Instant::now();
    hosts.add_servers_within(DEADLINE, 0, &[1, 2]).await?;
    for host in 0..SERVERS {
        let server = hosts.client_of(host)?;
        eventually(DEADLINE, "a new server", async || {
            server.clusters().await.map(Some)
        })
        .await?;
    }
    row("two more servers have joined", begun.elapsed());
    Ok(())
}

/// Returns the time until every agent has its tasks from the new leader. The first write creates the cluster `name`.
async fn lose_the_leader(
    hosts: &mut Hosts,
    agents: &mut Agents,
    count: usize,
    name: &str,
) -> anyhow::Result<Duration> {
    let is_whole = |counts: &Counts| counts.connected == count;
    agents.until("the agents", is_whole).await?;

    let (client, leader) = (hosts.client()?, hosts.leader().await?);
    let (killed, before) = (Instant::now(), agents.counts());
    hosts.host(leader).role(Role::Server)?.kill()?;
    failovers::write(&client, name).await?;
    row(
        "leader killed: until the next acknowledged write",
        killed.elapsed(),
    );
    agents
        .until("the agents", |counts| {
            counts.ended >= before.ended + count && is_whole(counts)
        })
        .await?;
    let (taken, after) = (killed.elapsed(), agents.counts());
    row("until every agent is up to date", taken);
    println!(
        "| tasks before and after | {}, {} |",
        before.tasks, after.tasks
    );
    ensure!(after.gone == 0, "agents have lost tasks: {after:?}");
    hosts.host(leader).role(Role::Server)?.start_again()?;
    failovers::caught_up(&hosts.client_of(leader)?, name).await?;
    Ok(taken)
}
