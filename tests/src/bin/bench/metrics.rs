//! Measures a server's resource use while it samples 1,000 tasks. The agents are simulated, and all their counters keep
//! changing.

use std::time::{Duration, SystemTime};

use anyhow::ensure;
use roadstead_tests::cluster::Role;
use roadstead_tests::proto::console::{ContainerUsage, InstanceUsage};
use roadstead_tests::{Cluster, eventually, web};

use crate::agents::Agents;
use crate::placements::create;
use crate::process::{cpu, mebibytes, resident};

const AGENTS: usize = 20;
const SERVICES: usize = 100;
const TASKS: usize = 1000;

pub(crate) async fn measure(seconds: u64) -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let server = i32::try_from(cluster.role(Role::Server)?.pid()?)?;
    let agents = Agents::connect(&[cluster.socket()], AGENTS, 100).await?;
    let revision = cluster
        .client
        .register(web::definition(&[web::container("sample:v1", &[])]))
        .await?;
    let empty = resident(server)?;
    for service in 0..SERVICES {
        create(
            &cluster.client,
            &format!("service-{service}"),
            &revision,
            TASKS / SERVICES,
        )
        .await?;
    }
    eventually(
        Duration::from_secs(120),
        "samples of all tasks",
        async || Ok(are_all_sampled(&cluster)?.then_some(())),
    )
    .await?;

    let (worked, mut max) = (cpu(server)?, empty);
    let mut second = tokio::time::interval(Duration::from_secs(1));
    for _ in 0..=seconds {
        second.tick().await;
        max = max.max(resident(server)?);
    }
    let share = (cpu(server)? - worked).as_secs_f64() / seconds as f64;
    ensure!(are_all_sampled(&cluster)?, "the samples have stopped");
    println!(
        "\n| a server that samples {TASKS} tasks on {AGENTS} agents, {seconds} s | |\n|---|---|"
    );
    println!(
        "| CPU, with heartbeats and loops | {:.1} % of a core |",
        share * 100.0
    );
    println!(
        "| most memory, RSS | {:.0} MiB, and {:.0} before the tasks |",
        mebibytes(max),
        mebibytes(empty)
    );
    drop(agents);
    cluster.finish().await
}

fn are_all_sampled(cluster: &Cluster) -> anyhow::Result<bool> {
    let output = cluster.ctl(&[
        "metrics",
        "query",
        "count(roadstead_task_cpu_seconds_total)",
        "--since=1s",
        "-ojson",
    ])?;
    let answer: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    Ok(answer[0]["series"][0]["values"][0] == TASKS as f64)
}

/// Returns the usage report of a simulated host with these tasks.
pub(crate) fn usage(tasks: &[String]) -> anyhow::Result<InstanceUsage> {
    let now = i64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_micros())?;
    let paces = tasks
        .iter()
        .map(|task| task.bytes().map(i64::from).sum::<i64>() % 50 + 2);
    let containers = tasks.iter().zip(paces).map(|(task, pace)| ContainerUsage {
        task: Some(task.clone()),
        container: Some(web::WEB.to_owned()),
        cpu_microseconds: Some(now / pace),
        memory_bytes: Some(now / pace % (32 << 20)),
        received_bytes: Some(now / pace * 3),
        sent_bytes: Some(now / pace * 5),
        read_bytes: Some(now / pace / 3),
        written_bytes: Some(now / pace / 5),
        ..ContainerUsage::default()
    });
    Ok(InstanceUsage {
        sampled_at_microseconds: Some(now),
        containers: containers.collect(),
        ..InstanceUsage::default()
    })
}
