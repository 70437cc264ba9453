//! Control plane server faults.

use std::time::Duration;

use nix::sys::signal::Signal;
use roadstead_tests::cluster::Role;
use roadstead_tests::web::{self, Web};
use roadstead_tests::{Client, Host, Hosts, eventually, http};
use tokio::time::Instant;

use super::story::{AGENT, DEADLINE, SERVERS, roll_out, write};

type Fault = fn(&Host) -> anyhow::Result<()>;

/// Long enough for many elections.
const LONG: Duration = Duration::from_secs(5);

async fn three() -> anyhow::Result<(Hosts, Client)> {
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&SERVERS).await?;
    let client = hosts.client()?;
    Ok((hosts, client))
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_server_that_is_cut_off_refuses_and_catches_up() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    // Listing is a linearizable read, so it needs a quorum just as a write does.
    for refused in [
        ["cluster", "list"].as_slice(),
        &["cluster", "create", "lost"],
    ] {
        let cut_off = hosts.leader().await?;
        hosts.host(cut_off).cut_off()?;
        let name = format!("written-without-{cut_off}-{}", refused.len());
        write(&client, &name).await?;
        let refused = hosts.host(cut_off).ctl(refused, "");
        let message = refused.expect_err("a minority decides nothing").to_string();
        assert!(message.contains("quorum"), "{message}");
        let status = hosts[(cut_off + 1) % 3].ctl(&["status"], "")?;
        assert!(
            status.contains(&format!("\n  server {} is down", cut_off + 1)),
            "{status}"
        );
        hosts.host(cut_off).heal()?;
        let host = hosts.host(cut_off);
        eventually(DEADLINE, "the server that was cut off", async || {
            let listed = host.ctl(&["cluster", "list"], "")?;
            Ok(listed.contains(&name).then_some(()))
        })
        .await?;
    }
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_leader_is_removed_from_the_host_of_another_server() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    let leader = hosts.leader().await?;
    let members = client.members().await?;
    let leads = members.iter().find(|member| member.leader == Some(true));
    let id = leads.and_then(|member| member.id).unwrap_or_default();
    let other = (leader + 1) % SERVERS.len();
    let remove = ["server", "delete", &id.to_string()];
    hosts.host(other).ctl(&remove, "")?;
    hosts.host(leader).expect_revoked_server().await?;
    let client = hosts.client_of(other)?;
    eventually(DEADLINE, "two members", async || {
        let left = client.members().await?;
        let is_gone = left.iter().all(|member| member.id != Some(id));
        Ok((left.len() == 2 && is_gone).then_some(()))
    })
    .await?;
    write(&client, "without-it").await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn roles_that_joined_the_first_server_run_and_restart_without_it() -> anyhow::Result<()> {
    const FIRST: usize = 0;
    let mut hosts = Hosts::new(4)?;
    hosts.start_control_plane(&[FIRST]).await?;
    hosts.start_agent(AGENT).await?;
    hosts.start_load_balancer(AGENT).await?;
    hosts.add_servers(FIRST, &[1, 2]).await?;
    let client = hosts.client()?;
    let web = Web::start(&client, 2).await?;

    // The agent and the load balancer learned about the other servers only after they started.
    hosts.host(FIRST).role(Role::Server)?.kill()?;
    write(&client, "without-the-first").await?;
    roll_out(&client, "sample:v2").await?;
    for role in [Role::Agent, Role::LoadBalancer] {
        hosts.host(AGENT).role(role)?.kill()?;
        hosts.host(AGENT).role(role)?.start_again()?;
    }
    roll_out(&client, "sample:v1").await?;
    let url = web.url_at(hosts.host(AGENT).address());
    assert_eq!(http::get(&url, DEADLINE).await?.status, 200);
    hosts.host(FIRST).role(Role::Server)?.start_again()?;
    write(&hosts.client_of(FIRST)?, "with-the-first").await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_unreachable_new_server_gets_no_vote() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(2)?;
    hosts.start_control_plane(&[0]).await?;
    let closed = "type filter hook input priority 0; tcp dport 7443 drop;";
    let firewall = format!("table inet closed {{ chain input {{ {closed} }}; }}");
    hosts.host(1).change_firewall(&firewall)?;
    let joined = hosts.add_servers_within(LONG, 0, &[1]).await;
    joined.expect_err("its port is closed");
    let client = hosts.client_of(0)?;
    let votes = async || {
        let members = client.members().await?;
        anyhow::Ok(Vec::from_iter(
            members.iter().map(|member| member.voter == Some(true)),
        ))
    };
    assert_eq!(votes().await?, [true, false]);
    write(&client, "without-it").await?;

    hosts.host(1).change_firewall("delete table inet closed")?;
    eventually(DEADLINE, "its vote", async || {
        Ok((votes().await? == [true, true]).then_some(()))
    })
    .await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_entry_that_takes_longer_than_a_heartbeat_arrives() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    for server in SERVERS {
        hosts.host(server).throttle(5)?;
    }
    // Replicating this to two followers takes 200 ms, compared with 75 ms for a heartbeat.
    let value = "x".repeat(60_000);
    let large = web::container("sample:v1", &[("LARGE", &value)]);
    let leader = hosts.client_of(hosts.leader().await?)?;
    leader.register(web::definition(&[large])).await?;
    write(&client, "behind-it").await?;
    hosts.finish().await
}

/// Writes continuously for `LONG`, and returns the number of writes.
async fn write_on(client: &Client, what: &str) -> anyhow::Result<usize> {
    let until = Instant::now() + LONG;
    let mut written = 0;
    while Instant::now() < until {
        write(client, &format!("{what}-{written}")).await?;
        written += 1;
    }
    Ok(written)
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_returning_follower_does_not_depose_the_leader() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    let leader = hosts.leader().await?;
    let follower = (leader + 1) % 3;
    let term = client.term().await?;
    let faults: [(&str, Fault); 3] = [
        ("cut-off", Host::cut_off),
        ("deaf", Host::deafen),
        ("mute", Host::mute),
    ];
    for (name, fault) in faults {
        fault(hosts.host(follower))?;
        let written = write_on(&client, name).await?;
        hosts.host(follower).heal()?;
        let host = hosts.host(follower);
        let last = format!("{name}-{}", written - 1);
        eventually(DEADLINE, "the follower", async || {
            let listed = host.ctl(&["cluster", "list", "-o", "json"], "")?;
            Ok(listed.contains(&last).then_some(()))
        })
        .await?;
        assert_eq!(
            (hosts.leader().await?, client.term().await?),
            (leader, term),
            "after {name}"
        );
    }
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_leader_that_stalls_keeps_its_term_and_a_frozen_one_is_replaced() -> anyhow::Result<()> {
    /// Three election timeouts.
    const STALL: Duration = Duration::from_millis(900);
    let (mut hosts, client) = three().await?;
    let (leader, term) = (hosts.leader().await?, client.term().await?);
    for round in 0..3 {
        let server = hosts.host(leader).role(Role::Server)?;
        server.signal(Signal::SIGSTOP)?;
        // The length of the fault, not a wait for a result.
        tokio::time::sleep(STALL).await;
        server.signal(Signal::SIGCONT)?;
        write(&client, &format!("after-stall-{round}")).await?;
    }
    assert_eq!(
        (hosts.leader().await?, client.term().await?),
        (leader, term)
    );

    hosts
        .host(leader)
        .role(Role::Server)?
        .signal(Signal::SIGSTOP)?;
    write(&hosts.client_of((leader + 1) % 3)?, "without-the-leader").await?;
    hosts
        .host(leader)
        .role(Role::Server)?
        .signal(Signal::SIGCONT)?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn a_server_whose_disk_is_full_steps_aside_and_comes_back() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    for host in SERVERS {
        hosts.host(host).limit_disk()?;
    }
    hosts.start_control_plane(&SERVERS).await?;
    let client = hosts.client()?;
    for round in 0..2 {
        // Fill the leader's disk in both rounds, so that the other servers must elect a new leader.
        let full = hosts.leader().await?;
        let name = format!("before-{round}");
        write(&client, &name).await?;
        hosts.host(full).fill_disk()?;
        eventually(DEADLINE, "its own word", async || {
            let refused = hosts.host(full).ctl(&["cluster", "list"], "");
            let message = refused.err().map(|error| format!("{error:#}"));
            Ok(message
                .filter(|message| message.contains("disk is full"))
                .map(|_| ()))
        })
        .await?;
        write(&client, &format!("without-{round}")).await?;
        eventually(DEADLINE, "the word of the others", async || {
            let members = client.members().await?.into_iter();
            let trouble = members
                .filter_map(|member| member.trouble)
                .collect::<String>();
            Ok(trouble.contains("disk is full").then_some(()))
        })
        .await?;
        assert!(client.clusters().await?.contains(&name));

        hosts.host(full).role(Role::Server)?.check_running()?;
        hosts.host(full).free_disk()?;
        eventually(DEADLINE, "its return", async || {
            let listed = hosts.host(full).ctl(&["cluster", "list"], "")?;
            Ok(listed.contains(&format!("without-{round}")).then_some(()))
        })
        .await?;
        eventually(DEADLINE, "all three", async || {
            let members = client.members().await?;
            Ok(members
                .iter()
                .all(|member| member.trouble.is_none())
                .then_some(()))
        })
        .await?;
    }
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn servers_whose_disks_are_slower_than_a_vote_elect_a_leader() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    let leader = hosts.leader().await?;
    let mut slow = Vec::new();
    for follower in [(leader + 1) % 3, (leader + 2) % 3] {
        slow.push(
            hosts
                .host(follower)
                .slow_disk(Duration::from_millis(200))
                .await?,
        );
    }
    hosts.host(leader).role(Role::Server)?.kill()?;
    write(&client, "on-slow-disks").await?;
    drop(slow);
    hosts.host(leader).role(Role::Server)?.start_again()?;
    write(&hosts.client_of(leader)?, "with-all-three").await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_follower_with_a_slow_disk_does_not_delay_writes() -> anyhow::Result<()> {
    let (mut hosts, client) = three().await?;
    let leader = hosts.leader().await?;
    let term = client.term().await?;
    let slow = hosts
        .host((leader + 1) % 3)
        .slow_disk(Duration::from_secs(1))
        .await?;
    // If writes waited for the slow disk, each would take at least a second.
    assert!(write_on(&client, "beside-a-slow-one").await? > 20);
    drop(slow);
    assert_eq!(
        (hosts.leader().await?, client.term().await?),
        (leader, term)
    );
    hosts.finish().await
}
