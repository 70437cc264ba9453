//! Measures raft commits with CreateCluster, which returns once the log entry is on disk and applied. The time includes
//! gRPC over the Unix socket.

use std::time::{Duration, Instant};

use roadstead_tests::Client;
use roadstead_tests::proto::ecs::CreateClusterRequest;
use tokio::task::JoinSet;

use crate::baseline::Figures;
use crate::samples::{Samples, millis};

pub(crate) async fn measure(client: &Client, seconds: u64) -> anyhow::Result<Figures> {
    println!("\n| writers | commits per second | median ms | p99 ms |\n|---|---|---|---|");
    let mut figures = Figures::new();
    for (writers, name) in [
        (1, "commits per second, 1 writer"),
        (64, "commits per second, 64 writers"),
    ] {
        let until = Instant::now() + Duration::from_secs(seconds);
        let mut running = JoinSet::new();
        for writer in 0..writers {
            running.spawn(write(client.clone(), format!("{writers}-{writer}"), until));
        }
        let mut all = Samples::default();
        for written in running.join_all().await {
            all.extend(written?);
        }

        let rate = all.len() as f64 / Duration::from_secs(seconds).as_secs_f64();
        figures.push((name, rate));
        println!(
            "| {writers} | {rate:.0} | {:.2} | {:.2} |",
            millis(all.median()),
            millis(all.quantile(0.99)),
        );
    }
    Ok(figures)
}

async fn write(client: Client, name: String, until: Instant) -> anyhow::Result<Vec<Duration>> {
    let mut ecs = client.ecs().await?;
    let mut written = Vec::new();
    while Instant::now() < until {
        let request = CreateClusterRequest {
            cluster_name: Some(format!("{name}-{}", written.len())),
            ..CreateClusterRequest::default()
        };
        let begun = Instant::now();
        ecs.create_cluster(request).await?;
        written.push(begun.elapsed());
    }
    Ok(written)
}
