//! `make bench`: measures the control plane and the stores, and prints Markdown tables. tests/bench/deploy measures deployments.
//!
//! Each comparison is one interleaved run, so background load affects both sides. Each figure is a median with its minimum and maximum.

mod aged;
mod agents;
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
mod samples;

use std::path::PathBuf;

use clap::{Parser, ValueEnum};
use roadstead_tests::Cluster;

use crate::baseline::compare;

/// Uses the same allocator as `ctl`, because the simulated agents compete for cores with the server under test.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The benchmarks that can be run individually.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    Failovers,
    Losses,
    Commits,
    Placements,
    /// A task network of simulated hosts.
    Network,
    Memory,
    /// The samples of 1,000 tasks.
    Metrics,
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
    /// An earlier `ctl` to compare commits, placements, memory and log intake with.
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// How many times to run the benchmarks of commits, memory and log intake, and the failover after the placements.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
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
    if wanted(Part::Memory) {
        compare(baseline, rounds, memory::together).await?;
        compare(baseline, rounds, memory::per_task).await?;
        docker::measure().await?;
        memory::apart().await?;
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
    Ok(())
}
