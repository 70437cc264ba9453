//! Removed hosts and tasks leave no network state on any host.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use roadstead_tests::cluster::Role;
use roadstead_tests::eventually;
use serde_json::json;
use tokio::time::Instant;

use super::checker::STALE;
use super::shop::{DB, DEADLINE, Shop, WEB, address};

async fn five_agents(tasks: u32) -> anyhow::Result<Shop> {
    let shop = Shop::new(&[0, 1, 2], &[0, 1, 2, WEB, DB]).await?;
    shop.ctl("network update --mode vxlan")?;
    shop.links_become("VXLAN", 1450).await?;
    let everywhere = json!({"desiredCount": tasks, "placementConstraints": [], "availabilityZoneRebalancing": "DISABLED"});
    shop.create("db", "awsvpc", DB, everywhere).await?;
    shop.check(&["db"]).await?;
    Ok(shop)
}

/// Partitions a host and checks that its task disappears from DNS in time. Returns when the partition began.
async fn cut_off(shop: &Shop, host: usize) -> anyhow::Result<Instant> {
    let id = shop.hosts[host].container_instance_id()?;
    let tasks = shop.client.tasks("db", "RUNNING").await?;
    let lost = tasks
        .iter()
        .filter(|task| task.container_instance_arn().ends_with(&id))
        .find_map(address)
        .context("the host has no task")?
        .to_string();

    let asking = shop.member(WEB)?;
    shop.hosts[host].cut_off()?;
    let cut = Instant::now();
    eventually(STALE, "an answer without the lost task", async || {
        let answer = shop.dig_at(WEB, asking.resolver(), "db.default.internal")?;
        Ok((!answer.trim().is_empty() && !answer.contains(&lost)).then_some(()))
    })
    .await?;
    println!("the name was gone after {:?}", cut.elapsed());
    Ok(cut)
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn the_leader_s_host_leaves_the_names_as_fast_as_any_other() -> anyhow::Result<()> {
    let shop = five_agents(5).await?;
    let leader = shop.hosts.leader().await?;
    cut_off(&shop, leader).await?;
    shop.hosts[leader].heal()?;
    eventually(DEADLINE, "its return", async || {
        shop.check(&["db"]).await.map(Some)
    })
    .await?;
    shop.hosts.finish().await
}

/// Set `AWAY_SECONDS` to lengthen the partition.
#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn a_host_that_is_cut_off_leaves_the_names_and_catches_up_when_it_is_back()
-> anyhow::Result<()> {
    let away =
        Duration::from_secs(std::env::var("AWAY_SECONDS").map_or(Ok(15), |text| text.parse())?);
    let mut shop = five_agents(5).await?;
    let id = shop.hosts[DB].container_instance_id()?;
    let cut = cut_off(&shop, DB).await?;

    // Meanwhile another host leaves for good, the leader changes, and all tasks are replaced.
    shop.ctl(&format!(
        "instance deregister {} --force",
        shop.hosts[WEB].container_instance_id()?
    ))?;
    let leader = shop.hosts.leader().await?;
    let server = shop.hosts.host(leader).role(Role::Server)?;
    server.kill()?;
    server.start_again()?;
    eventually(DEADLINE, "a rollout", async || {
        shop.ctl("service update db --image sample:v2").map(Some)
    })
    .await?;
    shop.agents = vec![0, 1, 2];
    shop.check(&["db"]).await?;
    // The length of the fault.
    tokio::time::sleep_until(cut + away).await;

    shop.hosts[DB].heal()?;
    eventually(DEADLINE, "the agent", async || {
        Ok(shop
            .ctl(&format!("why {id}"))?
            .contains("agent is connected")
            .then_some(()))
    })
    .await?;
    shop.agents.push(DB);
    shop.check(&["db"]).await?;
    shop.expect(
        DB,
        &format!("{}:8080/peer", shop.address("db").await?),
        shop.nth(DB, 1)?,
    )
    .await?;
    shop.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn a_thousand_tasks_come_and_go_and_leave_nothing() -> anyhow::Result<()> {
    let shop = five_agents(50).await?;
    let mut addresses = BTreeSet::new();
    for _ in 0..20 {
        addresses.extend(
            shop.client
                .tasks("db", "RUNNING")
                .await?
                .iter()
                .filter_map(address),
        );
        shop.ctl("service update db --force-new-deployment")?;
        shop.check(&["db"]).await?;
    }
    assert_eq!(addresses.len(), 1000);
    shop.hosts.finish().await
}
