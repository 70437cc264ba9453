//! The console in Chromium, with 2,000 services and 20,000 tasks on simulated agents.

use roadstead_tests::{Cluster, browser, web};

use crate::agents::Agents;
use crate::placements::create;

const SERVICES: usize = 2_000;
const TASKS_EACH: usize = 10;
const AGENTS: usize = 200;
const ROOM_EACH: u32 = 200;

pub(crate) async fn measure() -> anyhow::Result<()> {
    let cluster = Cluster::control_plane_alone().await?;
    let agents = Agents::connect(&[cluster.socket()], AGENTS, ROOM_EACH).await?;
    let definition = web::definition(&[web::container("sample:v1", &[])]);
    let revision = cluster.client.register(definition).await?;
    for service in 0..SERVICES {
        create(
            &cluster.client,
            &format!("service-{service}"),
            &revision,
            TASKS_EACH,
        )
        .await?;
    }
    println!(
        "\n| console, {SERVICES} services and {} tasks | median (least to most) |\n|---|---|",
        SERVICES * TASKS_EACH
    );
    browser::run("bench", &cluster.socket(), &[]).await?;
    drop(agents);
    cluster.finish().await
}
