//! Runs PostgreSQL as described in docs/guides/volumes.md. Its rows survive deployments and a host power loss, a web
//! application reads them, and a failed migration stops the deployment.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::http::{self, Url};
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, binaries, debian, eventually};

const DEADLINE: Duration = Duration::from_secs(60);
const DEPLOYMENTS: usize = 10;

const WEB: &str = r#"
services:
  - serviceName: web
    healthCheckGracePeriodSeconds: 60
    taskDefinition:
      containerDefinitions:
        - name: web
          image: guestbook:1
          memory: 256
          portMappings: [{containerPort: 80}]
          environment: [{name: PGHOST, value: db}, {name: PGUSER, value: postgres}]
          secrets: [{name: PGPASSWORD, valueFrom: shop/db}]
    loadBalancers: [{targetGroup: web, containerName: web, containerPort: 80}]
targetGroups: [{name: web, healthCheckPath: /health, healthCheckIntervalSeconds: 5}]
loadBalancers: [{name: shop, listeners: [{port: PORT, targetGroup: web}]}]
"#;

/// Runs a script in the directory of the cluster, with `ctl` on its path.
fn run(cluster: &Cluster, script: &str) -> anyhow::Result<Result<String, String>> {
    let ctl = binaries::ctl();
    let folder = ctl.parent().context("ctl is in no folder")?;
    let path = format!("{}:{}", folder.display(), std::env::var("PATH")?);
    let endpoint = format!("unix:{}", cluster.socket().display());
    let output = Command::new("sh")
        .args(["-c", script])
        .current_dir(cluster.directory())
        .env("PATH", path)
        .env("HOME", cluster.directory())
        .env("ROADSTEAD_ENDPOINT", endpoint)
        .output()?;
    let [out, stderr] = [output.stdout, output.stderr]
        .map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
    Ok(if output.status.success() {
        Ok(out)
    } else {
        Err(stderr)
    })
}

/// Runs a script that has to succeed.
fn succeed(cluster: &Cluster, script: &str) -> anyhow::Result<String> {
    run(cluster, script)?.map_err(|stderr| anyhow::anyhow!("{script}: {stderr}"))
}

/// Waits until the web application responds with `expected`.
async fn says(url: &Url, expected: &str) -> anyhow::Result<()> {
    eventually(DEADLINE, expected, async || {
        let answer = http::get(url, DEADLINE).await?.text();
        ensure!(answer.trim() == expected, "{answer}");
        Ok(Some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "takes three minutes: `make test-long`"]
async fn through_deployments_and_a_loss_of_power() -> anyhow::Result<()> {
    let mut cluster = Cluster::start().await?;
    for image in ["postgres", "guestbook"] {
        cluster.import_archive(&debian::archive(image)?)?;
    }
    let port = free_port()?;
    for (name, text) in [
        (
            "database.yaml",
            include_str!("volume_snapshots/database.yaml"),
        ),
        (
            "migration.yaml",
            include_str!("volume_snapshots/migration.yaml"),
        ),
        ("web.yaml", &WEB.replace("PORT", &port.to_string())),
    ] {
        fs::write(cluster.directory().join(name), text)?;
    }
    succeed(&cluster, "echo correct horse | ctl secret set shop/db")?;
    succeed(&cluster, "ctl apply database.yaml && ctl apply web.yaml")?;

    let query = |statement: &str| {
        let psql = format!(r#"ctl exec db -- psql -U postgres -Atc "{statement}""#);
        succeed(&cluster, &psql)
    };
    query("CREATE TABLE entries (text text)")?;
    for _ in 0..DEPLOYMENTS {
        query("INSERT INTO entries VALUES ('before a deployment')")?;
        succeed(&cluster, "ctl service update db --force-new-deployment")?;
    }
    query("INSERT INTO entries SELECT 'many' FROM generate_series(1, 10000)")?;
    let url = Url::local(port, "/");
    says(&url, "Guestbook 1: 10010 entries").await?;
    cluster.lose_power().await?;
    says(&url, "Guestbook 1: 10010 entries").await?;

    let deploy = "ctl task run migration --wait && ctl service update web --image guestbook:2";
    succeed(&cluster, "ctl task-definition register migration.yaml")?;
    let refused = run(&cluster, deploy)?
        .err()
        .context("the migration succeeded")?;
    ensure!(refused.contains("exit code 1"), "{refused}");
    says(&url, "Guestbook 1: 10010 entries").await?;
    succeed(
        &cluster,
        r#"ctl exec db -- psql -U postgres -c "CREATE TABLE items (name text)""#,
    )?;
    succeed(&cluster, deploy)?;
    says(&url, "Guestbook 2: 10010 entries").await?;
    cluster.finish().await
}
