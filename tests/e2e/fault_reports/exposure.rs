//! Neither a task's host port nor a listener admits a client that its settings exclude.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use roadstead_tests::{Hosts, eventually};
use serde_json::json;

use super::{DEADLINE, apply, cluster, ctl, only_task, wait_for_output};

/// A host that is not part of the cluster.
const OUTSIDER: usize = 2;

fn reaches(hosts: &Hosts, from: usize, to: usize, port: u16) -> bool {
    let to = SocketAddr::from((hosts[to].address(), port));
    let curl = format!("curl --silent --fail --max-time 2 http://{to}/");
    hosts[from].shell(&curl).is_ok()
}

async fn until_reached(
    hosts: &Hosts,
    from: usize,
    to: usize,
    port: u16,
    expected: bool,
) -> anyhow::Result<()> {
    let what = format!("host {from} reaching port {port}: {expected}");
    eventually(DEADLINE, &what, async || {
        Ok((reaches(hosts, from, to, port) == expected).then_some(()))
    })
    .await
}

fn host_port(hosts: &Hosts, service: &str) -> anyhow::Result<u16> {
    let port =
        only_task(hosts, service)?["containers"][0]["networkBindings"][0]["hostPort"].as_u64();
    Ok(port.context("no host port")?.try_into()?)
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn only_the_cluster_reaches_a_host_port_that_exists_for_a_load_balancer() -> anyhow::Result<()>
{
    let hosts = cluster(3, &[1]).await?;
    let monitor = json!({"update_config": {"monitor": "0s"}});
    apply(
        &hosts,
        &json!({"image": "sample:v1", "ports": ["127.0.0.1:6379:8080"], "deploy": monitor}),
    )?;
    ctl(&hosts, "service create open --image sample:v1 --port 8080")?;
    wait_for_output(&hosts, "why open", "1 running").await?;
    let (private, open) = (host_port(&hosts, "shop-app")?, host_port(&hosts, "open")?);

    until_reached(&hosts, OUTSIDER, 1, open, true).await?;
    ensure!(
        reaches(&hosts, 0, 1, private),
        "the load balancer's host is locked out"
    );
    ensure!(
        !reaches(&hosts, OUTSIDER, 1, private),
        "the host port is open"
    );
    ensure!(!reaches(&hosts, OUTSIDER, 0, 6379), "the listener is open");
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_security_groups_of_a_load_balancer_choose_its_clients() -> anyhow::Result<()> {
    let hosts = cluster(3, &[]).await?;
    let (binary, socket) = (
        roadstead_tests::binaries::ctl(),
        hosts[0].data_directory("controlplane/server.sock"),
    );
    let aws = |arguments: &str| {
        hosts[0].shell(&format!(
            "export HOME={} AWS_EC2_METADATA_DISABLED=true && eval \"$(ROADSTEAD_ENDPOINT=unix:{} {} aws env)\" && \
             aws --endpoint-url \"$AWS_ENDPOINT_URL\" --output text ec2 {arguments}",
            hosts[0].data_directory("").display(),
            socket.display(),
            binary.display()
        ))
    };
    let group =
        aws("create-security-group --group-name office --description office --query GroupId")?;
    let group = group.trim();
    ctl(
        &hosts,
        &format!("load-balancer create office --security-group {group}"),
    )?;
    ctl(
        &hosts,
        "listener create --load-balancer office --port 8000 --fixed-response 200",
    )?;
    wait_for_output(
        &hosts,
        "status",
        "load balancer office admits any client on TCP 8000",
    )
    .await?;

    let rule = format!(
        "--group-id {group} --protocol tcp --port 8000 --cidr {}/32",
        hosts[1].address()
    );
    aws(&format!("authorize-security-group-ingress {rule}"))?;
    until_reached(&hosts, 1, 0, 8000, true).await?;
    ensure!(
        !reaches(&hosts, OUTSIDER, 0, 8000),
        "a client outside the group is served"
    );

    ctl(&hosts, "load-balancer update office --no-security-groups")?;
    until_reached(&hosts, OUTSIDER, 0, 8000, true).await?;
    hosts.finish().await
}
