//! Real-world networks between hosts. Each one either works or is diagnosed.

use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use roadstead_tests::cluster::Role;
use roadstead_tests::eventually;
use serde_json::json;

use super::shop::{DB, DEADLINE, FRONT, Shop, WEB};

async fn two_services() -> anyhow::Result<(Shop, String)> {
    let shop = Shop::new(&[FRONT], &[WEB, DB]).await?;
    for (name, host) in [("web", WEB), ("db", DB)] {
        shop.hosts[host].shell("echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter")?;
        shop.create(name, "awsvpc", host, json!({})).await?;
    }
    let through_web = format!("{}:8080/via/db:8080/peer", shop.address("web").await?);
    Ok((shop, through_web))
}

/// Drops packets that match `what` as they arrive at the database's host.
fn drop_before_db(shop: &Shop, what: &str) -> anyhow::Result<()> {
    shop.hosts[DB].change_firewall(&format!("table ip cloud {{ chain cloud {{ type filter hook prerouting priority -500; iifname eth0 {what} drop; }}; }}"))
}

/// Sends the database a payload larger than one packet, and checks that it is echoed.
async fn carries_full_packets(shop: &Shop) -> anyhow::Result<()> {
    let (db, text) = (shop.address("db").await?, "x".repeat(20_000));
    let answer = shop.hosts[WEB].shell(&format!(
        "curl -sS --noproxy '*' -m 5 -H 'text: {text}' {db}:8080/headers"
    ))?;
    assert!(answer.contains(&text));
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn hosts_find_a_way_or_say_why_there_is_none() -> anyhow::Result<()> {
    let (shop, through_web) = two_services().await?;
    let web = shop.address("web").await?;
    for host in [WEB, DB] {
        // Reload the firewall, leaving Docker's drop policy on FORWARD.
        shop.hosts[host].change_firewall("flush ruleset; table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }")?;
    }
    shop.links_become("routes", 1500).await?;
    shop.expect(WEB, &through_web, web).await?;
    shop.check(&["web", "db"]).await?;

    // Simulate a cloud network that drops packets for unknown addresses.
    drop_before_db(&shop, &format!("ip daddr {}", shop.member(DB)?.subnet()))?;
    drop_before_db(&shop, "udp dport 8472")?;
    shop.links_become("down", 0).await?;
    let [web_host, db_host] = [WEB, DB].map(|host| shop.hosts[host].address());
    for line in ["status", "why db"] {
        let output = shop.ctl(line)?;
        assert!(
            output.contains(&format!("({db_host}) drops UDP 8472 from host")),
            "{output}"
        );
    }
    shop.expect(WEB, &through_web, web_host).await?;

    drop_before_db(&shop, "udp dport 4790 meta length > 1400")?;
    shop.ctl("network update --vxlan-port 4790")?;
    shop.links_become("VXLAN", 1350).await?;
    shop.expect(WEB, &through_web, web).await?;
    shop.check(&["web", "db"]).await?;
    carries_full_packets(&shop).await?;
    assert_eq!(shop.network()?.problems, [""; 0]);

    shop.ctl("network update --mode wireguard")?;
    shop.links_become("WireGuard", 1420).await?;
    shop.expect(WEB, &through_web, web).await?;
    shop.check(&["web", "db"]).await?;
    carries_full_packets(&shop).await?;
    shop.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn links_follow_a_smaller_mtu_and_pass_nat_and_outlive_the_agent() -> anyhow::Result<()> {
    let (mut shop, through_web) = two_services().await?;
    let web = shop.address("web").await?;
    shop.links_become("routes", 1500).await?;
    shop.hosts[DB].shell("ip link set eth0 mtu 1400")?;
    assert!(
        Command::new("ip")
            .args(["link", "set", shop.hosts[DB].namespace(), "mtu", "1400"])
            .status()?
            .success()
    );
    shop.links_become("routes", 1400).await?;
    carries_full_packets(&shop).await?;

    // Simulate NAT: peers see a different port and cannot initiate a connection.
    shop.hosts[DB].change_firewall(
        "table ip router { chain out { type nat hook postrouting priority 100; udp sport 51820 masquerade to :40000-40100; };
        chain in { type filter hook input priority 0; udp dport 51820 ct state new drop; }; }",
    )?;
    shop.ctl("network update --mode wireguard")?;
    shop.links_become("WireGuard", 1320).await?;
    shop.expect(WEB, &through_web, web).await?;
    assert!(
        shop.hosts[WEB]
            .shell("wg show $(ip -br link | grep -o 'rs....wg') endpoints")?
            .contains(":40")
    );

    // Stop the control plane too, so that no task is replaced in the meantime.
    for (host, role) in [(FRONT, Role::Server), (WEB, Role::Agent), (DB, Role::Agent)] {
        shop.hosts.host(host).role(role)?.kill()?;
    }
    assert_eq!(shop.get(WEB, &through_web)?, web.to_string());
    shop.hosts[WEB].shell("ip route flush proto 82")?;
    for (host, role) in [(WEB, Role::Agent), (DB, Role::Agent), (FRONT, Role::Server)] {
        shop.hosts.host(host).role(role)?.start_again()?;
        shop.expect(WEB, &through_web, web).await?;
    }
    eventually(DEADLINE, "the server", async || shop.network().map(Some)).await?;
    shop.check(&["web", "db"]).await?;
    shop.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes half a minute: `make test-long`"]
async fn a_stalled_agent_does_not_interrupt_traffic_to_its_tasks() -> anyhow::Result<()> {
    let (mut shop, through_web) = two_services().await?;
    let web = shop.address("web").await?;
    shop.links_become("routes", 1500).await?;
    shop.expect(WEB, &through_web, web).await?;
    for (signal, seconds) in [(Signal::SIGSTOP, 9), (Signal::SIGCONT, 6)] {
        shop.hosts.host(DB).role(Role::Agent)?.signal(signal)?;
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(seconds) {
            // While the link is down, the database sees the client's host instead.
            assert_eq!(shop.get(WEB, &through_web)?, web.to_string(), "{signal}");
        }
    }
    shop.hosts.finish().await
}
