//! `ctl apply` makes the cluster match a file and is idempotent. `ctl task run --wait` can be used as a step in a
//! script.

use std::fs;
use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::http::{self, Url};
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, eventually};

const DEADLINE: Duration = Duration::from_secs(30);

const PROJECT: &str = r"
name: shop
services:
  - serviceName: web
    desiredCount: 2
    taskDefinition:
      containerDefinitions:
        - {name: web, image: 'sample:v1', memory: 32, portMappings: [{containerPort: 8080}]}
    loadBalancers: [{targetGroup: web, containerName: web, containerPort: 8080}]
  - {serviceName: old, desiredCount: 0, taskDefinition: web}
targetGroups:
  - {name: web, healthCheckPath: /health, healthCheckIntervalSeconds: 5, healthyThresholdCount: 2,
     attributes: [{key: deregistration_delay.timeout_seconds, value: 1}]}
loadBalancers:
  - name: shop
    listeners: [{port: PORT, targetGroup: web}]
";

const COMPOSE: &str = r#"
name: blog
services:
  web:
    image: sample:${VERSION:-v1}
    cpu_shares: 512
    ports: ["PORT:8080"]
    mem_limit: 32m
"#;

/// Runs `ctl` and returns its exit code and combined output.
fn ctl(cluster: &Cluster, line: &str) -> anyhow::Result<(Option<i32>, String)> {
    let output = cluster.ctl(&line.split(' ').collect::<Vec<_>>())?;
    let streams =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    Ok((output.status.code(), streams.concat()))
}

fn applied(cluster: &Cluster, line: &str, expected: &[&str]) -> anyhow::Result<()> {
    let (code, output) = ctl(cluster, line)?;
    ensure!(code == Some(0), "ctl {line}: {output}");
    for part in expected {
        ensure!(
            output.contains(part),
            "ctl {line} does not say `{part}`: {output}"
        );
    }
    Ok(())
}

async fn serves(port: u16, version: &str) -> anyhow::Result<()> {
    let url = Url::local(port, "/");
    eventually(DEADLINE, "an answer of the service", async || {
        let answer = http::get(&url, DEADLINE).await?.text();
        Ok(answer.starts_with(version).then_some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn files_are_applied() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let file = cluster.directory().join("shop.yaml");
    let apply = format!("apply {}", file.display());
    let port = free_port()?;
    let project = PROJECT.replace("PORT", &port.to_string());
    fs::write(&file, &project)?;
    applied(
        &cluster,
        &format!("{apply} --dry-run"),
        &["create     service web"],
    )?;
    applied(
        &cluster,
        &apply,
        &["create     service web", "web is at web:1"],
    )?;
    serves(port, "v1 ").await?;
    applied(&cluster, &apply, &["no changes"])?;

    let without = project.replace(
        "  - {serviceName: old, desiredCount: 0, taskDefinition: web}\n",
        "",
    );
    fs::write(&file, without.replace("sample:v1", "sample:v2"))?;
    let (code, output) = ctl(&cluster, &format!("{apply} --prune"))?;
    ensure!(code == Some(1) && output.contains("--yes"), "{output}");
    let changes = [
        "containerDefinitions.web.image: sample:v1 → sample:v2",
        "taskDefinition: web:1 → web:2",
        "delete     service old",
        "web is at web:2",
    ];
    applied(&cluster, &format!("{apply} --prune --yes"), &changes)?;
    serves(port, "v2 ").await?;

    let compose = cluster.directory().join("compose.yaml");
    let port = free_port()?;
    fs::write(&compose, COMPOSE.replace("PORT", &port.to_string()))?;
    let apply = format!("apply {}", compose.display());
    applied(
        &cluster,
        &apply,
        &[
            "left out: services.web.cpu_shares",
            "blog-web is at blog-web:1",
        ],
    )?;
    serves(port, "v1 ").await?;
    applied(&cluster, &apply, &["no changes"])?;

    let run = "task run --task-definition web --wait --env AT_START=/exit?code=";
    for expected in [0, 3] {
        let (code, output) = ctl(&cluster, &format!("{run}{expected}"))?;
        ensure!(
            code == Some(expected),
            "{code:?} instead of {expected}: {output}"
        );
    }
    cluster.finish().await
}
