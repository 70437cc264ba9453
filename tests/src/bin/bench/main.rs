//! `make bench`: measures Roadstead's overhead over the underlying tools on this machine, and prints Markdown tables.
//!
//! Each comparison is one interleaved run against the same containerd, so background load affects both sides. Each
//! figure is a median with its minimum and maximum.

mod aged;
mod agents;
mod bare;
mod baseline;
mod commits;
mod console;
mod databases;
mod docker;
mod failovers;
mod logs;
mod losses;
mod memory;
mod metrics;
mod network;
mod placements;
mod process;
mod projects;
mod pulls;
mod rollouts;
mod samples;
mod starts;
mod wires;

use std::net::Ipv4Addr;
use std::path::PathBuf;

use clap::{Parser, ValueEnum};
use roadstead_tests::{Cluster, Hosts};

use crate::bare::Ctr;
use crate::baseline::compare;

/// Uses the same allocator as `ctl`, because the simulated agents compete for cores with the server under test.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The benchmarks that can be run individually.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    Starts,
    /// A task whose image is not on its host.
    Pulls,
    Rollouts,
    /// Rollouts over two hosts.
    Hosts,
    Failovers,
    Losses,
    Commits,
    Placements,
    /// A task network of simulated hosts.
    Network,
    /// A code change to a Django project.
    Projects,
    Memory,
    /// A server with 100 agents and no task.
    Rest,
    /// The samples of 1,000 tasks.
    Metrics,
    /// gRPC compared with AWS's JSON protocol.
    Wires,
    /// A browser with 2,000 services.
    Console,
    /// The rate at which the servers store the logs of one host.
    Intake,
    /// A cluster with many sites and revisions, and one with ten times as many. It runs only if named.
    Aged,
    /// Intake, size and searches of container logs. It runs only if named.
    Logs,
    /// Snapshots and moves of a database. It runs only if named.
    Volumes,
    /// Failovers and throughput of the PostgreSQL recipe. It runs only if named.
    Postgres,
}

#[derive(Debug, Parser)]
struct Args {
    /// Run only these benchmarks.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// An earlier `ctl` to compare rollouts, commits, placements, projects, memory and log intake with.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// How many times to run the benchmarks of pulls, rollouts, commits, projects, memory and log intake, and the failover
    /// after the placements.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The unpacked size of the image to pull.
    #[arg(long, default_value_t = 1_000)]
    image_megabytes: usize,
    /// The sites of the smaller aged cluster.
    #[arg(long, default_value_t = 200)]
    sites: usize,
    /// Simulated agents.
    #[arg(long, default_value_t = 1_000)]
    agents: usize,
    /// Simulated hosts in the task network.
    #[arg(long, default_value_t = 2_000)]
    network_hosts: usize,
    /// Tasks on all simulated agents.
    #[arg(long, default_value_t = 50_000)]
    tasks: usize,
    /// Additional tasks to place one at a time.
    #[arg(long, default_value_t = 500)]
    decisions: usize,
    /// How many times to start one container with each method.
    #[arg(long, default_value_t = 20)]
    starts: usize,
    /// How many times to start fifty containers with each method.
    #[arg(long, default_value_t = 3)]
    fifties: usize,
    #[arg(long, default_value_t = 10)]
    rollouts: usize,
    /// How often the leader of three servers is killed.
    #[arg(long, default_value_t = 50)]
    kills: usize,
    /// How often a host is cut off.
    #[arg(long, default_value_t = 5)]
    losses: usize,
    /// Seconds of writing, with one writer and with 64.
    #[arg(long, default_value_t = 5)]
    commit_seconds: u64,
    /// Seconds of sampling. The store writes its samples to a file every 600 seconds.
    #[arg(long, default_value_t = 600)]
    metric_seconds: u64,
    /// The total size of the logs.
    #[arg(long, default_value_t = 5_000)]
    log_megabytes: u32,
    /// The megabytes per second at which containers write them [default: 80% of the measured intake].
    #[arg(long)]
    log_rate: Option<u32>,
}

fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(measure(args))
}

async fn measure(args: Args) -> anyhow::Result<()> {
    let wanted = |part| args.only.is_empty() || args.only.contains(&part);
    let (baseline, rounds) = (args.baseline.as_deref(), args.rounds);
    if wanted(Part::Starts) {
        let cluster = Cluster::start().await?;
        let ctr = Ctr::new(&cluster)?;
        starts::one(&cluster.client, &ctr, args.starts).await?;
        starts::fifty(&cluster.client, &ctr, args.fifties).await?;
        cluster.finish().await?;
    }
    if wanted(Part::Pulls) {
        pulls::measure(args.image_megabytes, rounds).await?;
    }
    if wanted(Part::Rollouts) {
        compare(baseline, rounds, async |ctl| {
            let cluster = Cluster::start_binary(ctl, &[]).await?;
            let figures = rollouts::measure(
                &cluster.client,
                Ipv4Addr::LOCALHOST,
                "one host",
                args.rollouts,
            )
            .await?;
            cluster.finish().await.map(|()| figures)
        })
        .await?;
    }
    if wanted(Part::Hosts) {
        let mut hosts = Hosts::five().await?;
        let at = hosts.host(0).address();
        rollouts::measure(&hosts.client()?, at, "two hosts", args.rollouts).await?;
        hosts.finish().await?;
    }
    if wanted(Part::Failovers) {
        failovers::measure(args.kills).await?;
    }
    if wanted(Part::Losses) {
        losses::measure(args.losses).await?;
    }
    if wanted(Part::Commits) {
        compare(baseline, rounds, async |ctl| {
            let cluster = Cluster::start_server(ctl).await?;
            let figures = commits::measure(&cluster.client, args.commit_seconds).await?;
            cluster.finish().await.map(|()| figures)
        })
        .await?;
    }
    if wanted(Part::Placements) {
        compare(baseline, 1, async |ctl| {
            placements::measure(ctl, args.agents, args.tasks, args.decisions, args.rounds).await
        })
        .await?;
    }
    if wanted(Part::Network) {
        network::measure(args.network_hosts).await?;
    }
    if wanted(Part::Projects) {
        compare(baseline, rounds, projects::measure).await?;
    }
    if wanted(Part::Memory) {
        compare(baseline, rounds, memory::together).await?;
        compare(baseline, rounds, memory::per_task).await?;
        docker::measure().await?;
        memory::apart().await?;
    }
    if wanted(Part::Rest) {
        memory::with_agents(100).await?;
    }
    if wanted(Part::Metrics) {
        metrics::measure(args.metric_seconds).await?;
    }
    if wanted(Part::Console) {
        console::measure().await?;
    }
    if wanted(Part::Intake) {
        compare(baseline, rounds, async |ctl| {
            let rate = logs::sustainable_rate(ctl, args.log_megabytes).await?;
            Ok(vec![("log intake of one host, MB/s", rate)])
        })
        .await?;
    }
    if args.only.contains(&Part::Aged) {
        Box::pin(aged::measure(&roadstead_tests::binaries::ctl(), args.sites)).await?;
    }
    if args.only.contains(&Part::Logs) {
        logs::measure(args.log_megabytes, args.log_rate).await?;
    }
    if args.only.contains(&Part::Volumes) {
        databases::volumes().await?;
    }
    if args.only.contains(&Part::Postgres) {
        databases::postgres().await?;
    }
    if wanted(Part::Wires) {
        wires::measure().await?;
    }
    Ok(())
}
