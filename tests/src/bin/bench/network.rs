//! Measures the control plane of a large task network. Its [agents](crate::agents) are simulated, and receive every probe.

use std::time::{Duration, Instant};

use anyhow::ensure;
use roadstead_tests::cluster::Role;
use roadstead_tests::{Cluster, web};

use crate::agents::Agents;
use crate::placements::{create, row};
use crate::process::{cpu, mebibytes, resident};

const IDLE: Duration = Duration::from_secs(10);

pub(crate) async fn measure(hosts: usize) -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let server = i32::try_from(cluster.role(Role::Server)?.pid()?)?;
    let ctl = |arguments: &[&str]| {
        let output = cluster.ctl(arguments)?;
        ensure!(output.status.success(), "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    ctl(&["network", "update", "--range", "10.128.0.0/9"])?;
    println!("\n| a task network of {hosts} hosts | |\n|---|---|");
    let begun = Instant::now();
    let mut agents = Agents::join_network(&[cluster.socket()], hosts).await?;
    agents
        .until("the links", |counts| counts.links == hosts * (hosts - 1))
        .await?;
    row(
        "until every host has a link to every other",
        begun.elapsed(),
    );

    let mut definition = web::definition(&[web::container("sample:v1", &[])]);
    definition.network_mode = Some("awsvpc".to_owned());
    definition.container_definitions[0].port_mappings.clear();
    let revision = cluster.client.register(definition).await?;
    let mut total = 0;
    for (name, tasks) in [("large", hosts), ("small", 1)] {
        let begun = Instant::now();
        total += tasks;
        create(&cluster.client, name, &revision, tasks).await?;
        agents
            .until("the addresses", |counts| counts.addresses == total)
            .await?;
        row(
            &format!("a service of {tasks}, until its hosts have its addresses"),
            begun.elapsed(),
        );
    }
    let begun = Instant::now();
    let description = ctl(&["network", "describe"])?;
    row("`ctl network describe`", begun.elapsed());
    ensure!(description.matches("/22").count() == hosts, "{description}");

    tokio::time::sleep(IDLE).await;
    let worked = cpu(server)?;
    tokio::time::sleep(IDLE).await;
    let percent = (cpu(server)? - worked).div_duration_f64(IDLE) * 100.0;
    println!("| CPU of the idle server | {percent:.0} % of a core |");
    println!(
        "| its memory, RSS | {:.0} MiB |",
        mebibytes(resident(server)?)
    );
    ensure!(
        agents.counts().ended + agents.counts().gone == 0,
        "{:?}",
        agents.counts()
    );
    drop(agents);
    cluster.finish().await
}
