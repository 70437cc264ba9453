//! Placements with 1,000 agents and 50,000 tasks, through raft to the disk. The agents are simulated: each has a session
//! of its own, sends its heartbeats and says at once that what it is told to run is RUNNING.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use roadstead_client::proto::agent::agent_instruction::Instruction;
use roadstead_client::proto::agent::agent_message::Message;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{
    AgentMessage, DesiredTask, Heartbeat, ObservedTask, Register, ReportUsageRequest, TaskReport,
};
use roadstead_client::{ControlPlane, Endpoint};
use roadstead_tests::cluster::Role;
use roadstead_tests::proto::ecs::{
    CreateServiceRequest, DescribeClustersRequest, DescribeServicesRequest, PlacementStrategy,
    RunTaskRequest,
};
use roadstead_tests::{Client, Cluster, Process, binaries, eventually, web};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

use crate::process::{cpu, mebibytes, resident};
use crate::samples::{Samples, millis};

/// What a server sees as one connection.
const SESSIONS_PER_CHANNEL: usize = 50;
/// What ECS lets a service have, and what it describes at once.
const LARGEST_SERVICE: usize = 5000;
const SERVICES_AT_ONCE: usize = 10;
const HEARTBEAT: Duration = Duration::from_millis(500);
const DEADLINE: Duration = Duration::from_secs(600);
/// Of the sample service's memory, so that each agent has room for twice its share.
const MEMORY_MIB: u32 = 32;

pub(crate) async fn measure(agents: usize, tasks: usize, decisions: usize) -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let server = i32::try_from(cluster.role(Role::Server)?.pid()?)?;
    let share = u32::try_from(tasks.div_ceil(agents))?;
    let mut sessions = JoinSet::new();
    connect_agents(&cluster, agents, 2 * share, &mut sessions).await?;
    let client = &cluster.client;

    let revision = client
        .register(web::definition(&[web::container("sample:v1", &[])]))
        .await?;
    let services = tasks.div_ceil(LARGEST_SERVICE).max(SERVICES_AT_ONCE);
    let each = tasks / services;
    let (begun, worked) = (Instant::now(), cpu(server)?);
    for service in 0..services {
        create(client, &name(service), &revision, each).await?;
    }
    eventually(DEADLINE, "the tasks", async || {
        Ok((running(client, services).await? == each * services).then_some(()))
    })
    .await?;
    let (all, worked) = (begun.elapsed(), cpu(server)? - worked);

    let mut decided = Samples::default();
    let mut ecs = client.ecs().await?;
    for _ in 0..decisions {
        let request = RunTaskRequest {
            task_definition: Some(revision.clone()),
            ..RunTaskRequest::default()
        };
        let begun = Instant::now();
        let answer = ecs.run_task(request).await?.into_inner();
        decided.push(begun.elapsed());
        ensure!(answer.tasks.len() == 1, "{:?}", answer.failures);
    }
    println!(
        "\n| {agents} agents, {} tasks | |\n|---|---|",
        each * services
    );
    println!("| until all are RUNNING | {:.1} s |", all.as_secs_f64());
    println!(
        "| placements per second | {:.0} |",
        (each * services) as f64 / all.as_secs_f64()
    );
    println!(
        "| CPU of the server meanwhile | {:.1} s |",
        worked.as_secs_f64()
    );
    println!(
        "| one more by `run task`, on the disk: median | {:.1} ms |",
        millis(decided.median())
    );
    println!("| p99 | {:.1} ms |", millis(decided.quantile(0.99)));
    let resident = mebibytes(resident(server)?);
    println!("| memory of the server with all of it, RSS | {resident:.0} MiB |");
    sessions.shutdown().await;
    back_up_and_restore(&cluster).await?;
    cluster.finish().await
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

fn name(service: usize) -> String {
    format!("service-{service}")
}

async fn running(client: &Client, services: usize) -> anyhow::Result<usize> {
    let mut sum = 0;
    for some in Vec::from_iter((0..services).map(name)).chunks(SERVICES_AT_ONCE) {
        let request = DescribeServicesRequest {
            services: some.to_vec(),
            ..DescribeServicesRequest::default()
        };
        let answer = client.ecs().await?.describe_services(request).await?;
        sum += answer
            .into_inner()
            .services
            .iter()
            .filter_map(|service| service.running_count)
            .sum::<i32>();
    }
    Ok(usize::try_from(sum)?)
}

/// Times a backup, its restore, and the start of a server on it until its first read.
async fn back_up_and_restore(cluster: &Cluster) -> anyhow::Result<()> {
    let [key, file, restored] = ["key", "backup", "restored"]
        .map(|name| cluster.directory().join(name).display().to_string());
    let timed = |line: String| {
        let begun = Instant::now();
        let done = cluster.ctl(&Vec::from_iter(line.split(' ')))?;
        ensure!(
            done.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&done.stderr)
        );
        Ok(begun.elapsed().as_secs_f64())
    };
    timed(format!("backup key {key}"))?;
    println!(
        "| `ctl backup` | {:.1} s |",
        timed(format!("backup {file} --key-file {key}"))?
    );
    println!(
        "| `ctl restore` | {:.1} s |",
        timed(format!(
            "restore {file} --key-file {key} --data-dir {restored}"
        ))?
    );
    let (begun, directory) = (Instant::now(), format!("{restored}/server"));
    let _server = Process::start(
        "restored",
        &binaries::ctl(),
        ["controlplane", "--data-dir", &directory],
        format!("{restored}/log").into(),
    )?;
    let client = Client::new(format!("{directory}/server.sock").as_ref())?;
    eventually(DEADLINE, "the restored server", async || {
        client.clusters().await.map(Some)
    })
    .await?;
    println!(
        "| the restored server, until its first read | {:.1} s |",
        begun.elapsed().as_secs_f64()
    );
    Ok(())
}

/// Measures a server whose agents have nothing to do.
pub(crate) async fn at_rest(agents: usize) -> anyhow::Result<()> {
    const MEASURED: Duration = Duration::from_secs(60);
    let mut cluster = Cluster::control_plane_alone().await?;
    let (server, mut sessions) = (
        i32::try_from(cluster.role(Role::Server)?.pid()?)?,
        JoinSet::new(),
    );
    connect_agents(&cluster, agents, 1, &mut sessions).await?;
    let worked = cpu(server)?;
    tokio::time::sleep(MEASURED).await;
    let percent = (cpu(server)? - worked).as_secs_f64() / MEASURED.as_secs_f64() * 100.0;
    println!(
        "\n| a server at rest with {agents} agents | |\n|---|---|\n| CPU | {percent:.2} % of a core |"
    );
    println!("| memory, RSS | {:.0} MiB |", mebibytes(resident(server)?));
    sessions.shutdown().await;
    cluster.finish().await
}

/// Connects so many simulated agents, each with room for so many tasks.
pub(crate) async fn connect_agents(
    cluster: &Cluster,
    agents: usize,
    room: u32,
    sessions: &mut JoinSet<anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let mut channel = None;
    for agent in 0..agents {
        if agent % SESSIONS_PER_CHANNEL == 0 {
            let server = ControlPlane::new(vec![Endpoint::Unix(cluster.socket())]);
            channel = Some(server.connect().await?);
        }
        let channel = channel.clone().context("there is a channel by now")?;
        sessions.spawn(act(channel, register(agent, room)));
    }
    let client = &cluster.client;
    eventually(DEADLINE, "the agents", async || {
        Ok((registered(client).await? == agents).then_some(()))
    })
    .await
}

async fn registered(client: &Client) -> anyhow::Result<usize> {
    let request = DescribeClustersRequest::default();
    let answer = client.ecs().await?.describe_clusters(request).await?;
    let cluster = answer.into_inner().clusters.into_iter().next();
    let count = cluster.and_then(|cluster| cluster.registered_container_instances_count);
    Ok(usize::try_from(count.unwrap_or(0))?)
}

/// Real ids have nothing in common; those of a counter would share their first digits.
fn scattered_id(agent: usize) -> String {
    format!(
        "{:032x}",
        (agent as u128 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
    )
}

fn register(agent: usize, tasks: u32) -> Register {
    Register {
        network: None,
        cluster: "default".to_owned(),
        container_instance_id: scattered_id(agent),
        agent_version: "bench".to_owned(),
        host_name: format!("host-{agent}"),
        address: "127.0.0.1".to_owned(),
        cpu_units: 4096,
        memory_mib: tasks * MEMORY_MIB,
        reserved_ports: Vec::new(),
        attributes: BTreeMap::new(),
        network_namespace: String::new(),
    }
}

/// Keeps one session up.
async fn act(channel: Channel, register: Register) -> anyhow::Result<()> {
    let (say, said) = mpsc::channel(16);
    let message = |message| AgentMessage {
        message: Some(message),
    };
    say.send(message(Message::Register(register))).await?;
    let mut client = AgentSessionClient::new(channel);
    let opened = client.session(ReceiverStream::new(said)).await?;
    let mut instructions = opened.into_inner();
    let mut heartbeat = tokio::time::interval(HEARTBEAT);
    let mut running = Vec::new();
    loop {
        tokio::select! {
            _ = heartbeat.tick() => say.send(message(Message::Heartbeat(Heartbeat::default()))).await?,
            instruction = instructions.message() => {
                let instruction = instruction?.context("the session has ended")?;
                match instruction.instruction {
                    Some(Instruction::Desired(desired)) => {
                        running = desired.tasks.iter().map(|task| task.task_id.clone()).collect();
                        let tasks = desired.tasks.into_iter().map(observe).collect();
                        say.send(message(Message::Report(TaskReport { tasks }))).await?;
                    }
                    Some(Instruction::SampleUsage(asked)) => {
                        let usage = Some(crate::metrics::usage(&running)?);
                        client.report_usage(ReportUsageRequest { request_id: asked.request_id, usage }).await?;
                    }
                    _ => {}
                }
            }
        }
    }
}

fn observe(task: DesiredTask) -> ObservedTask {
    let stopped = task.desired_status == "STOPPED";
    ObservedTask {
        task_id: task.task_id,
        last_status: if stopped { "STOPPED" } else { "RUNNING" }.to_owned(),
        started_at: 1,
        ..ObservedTask::default()
    }
}
