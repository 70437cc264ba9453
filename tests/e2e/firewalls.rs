//! Tasks stay reachable when other software reloads the host's firewall or adds rules to it.

use std::time::Duration;

use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Hosts, eventually};

const DEADLINE: Duration = Duration::from_secs(10);
const BALANCER: usize = 0;
const AGENT: usize = 1;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn tasks_stay_reachable_when_other_programs_change_the_firewall() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(2)?;
    hosts.start_control_plane(&[BALANCER]).await?;
    hosts.start_agent(AGENT).await?;
    hosts.start_load_balancer(BALANCER).await?;
    let client = hosts.client()?;
    Web::start(&client, 1).await?;
    let tasks = client.tasks(WEB, "RUNNING").await?;
    let port = tasks[0].containers[0].network_bindings[0].host_port;
    // Only the cluster's hosts may connect to the port. Bypass the load balancer, whose connections may predate the firewall.
    let (address, port) = (hosts.host(AGENT).address(), port.unwrap_or_default());
    let request = format!("curl -sf --noproxy '*' --max-time 1 http://{address}:{port}/");
    // Docker and ufw leave a drop policy on FORWARD, and `systemctl reload nftables` starts with a flush.
    let forbids =
        "table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }";
    for (what, rules) in [("closed", forbids), ("flushed", "flush ruleset")] {
        hosts.host(AGENT).change_firewall(rules)?;
        eventually(
            DEADLINE,
            &format!("an answer through a {what} firewall"),
            async || Ok(hosts.host(BALANCER).shell(&request).ok()),
        )
        .await?;
    }
    let agent = hosts.host(AGENT);
    let tables = agent.shell("nft list tables ip")?;
    assert!(tables.lines().count() >= 2, "{tables}");
    for table in tables.lines() {
        let rules = format!("nft --stateless --terse list {table} | sort");
        let before = agent.shell(&rules)?;
        agent.change_firewall(&format!("flush {table}"))?;
        eventually(DEADLINE, &format!("the rules of {table}"), async || {
            Ok((agent.shell(&rules)? == before).then_some(()))
        })
        .await?;
    }
    hosts.finish().await
}
