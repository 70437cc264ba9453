//! Applies a typical Compose file (web application, worker, Redis and PostgreSQL), changes it, and applies it again
//! under load. No request is lost, and only the changed services are replaced.

use std::collections::BTreeMap;
use std::fs;
use std::num::NonZeroU32;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::http::{self, Url};
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, debian, eventually};
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(60);

fn ctl(cluster: &Cluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = cluster.ctl(arguments)?;
    let streams =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    ensure!(
        output.status.success(),
        "ctl {arguments:?}: {}",
        streams.concat()
    );
    Ok(streams.concat())
}

/// Returns the running tasks of each service.
fn tasks(cluster: &Cluster) -> anyhow::Result<BTreeMap<String, Vec<String>>> {
    let mut found = BTreeMap::new();
    for service in ["web", "worker", "cache", "db"] {
        let name = format!("guestbook-{service}");
        let listed = ctl(cluster, &["task", "list", "--service", &name, "-o", "json"])?;
        let listed: Value = serde_json::from_str(&listed)?;
        let arns = listed["taskArns"].as_array().context("no tasks")?;
        let arns = arns.iter().map(Value::to_string).collect();
        found.insert(service.to_owned(), arns);
    }
    Ok(found)
}

async fn says(url: &Url, expected: &str) -> anyhow::Result<()> {
    eventually(DEADLINE, expected, async || {
        let answer = http::get(url, DEADLINE).await?.text();
        ensure!(answer.starts_with(expected), "{answer}");
        Ok(Some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn as_tutorials_have_them() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    for image in ["postgres", "redis", "guestbook"] {
        cluster.import_archive(&debian::archive(image)?)?;
    }
    let folder = cluster.directory().join("guestbook");
    fs::create_dir(&folder)?;
    fs::write(folder.join(".env"), "POSTGRES_PASSWORD=example\n")?;
    let port = free_port()?;
    let compose = include_str!("compose/compose.yaml").replace("8080", &port.to_string());
    let file = folder.join("compose.yaml");
    let apply = ["apply", &file.display().to_string()];
    fs::write(&file, &compose)?;
    let output = ctl(&cluster, &apply)?;
    ensure!(
        !output.contains("a task failed") && !output.contains("left out"),
        "{output}"
    );

    let url = Url::local(port, "/");
    says(&url, "Guestbook 1: 0 entries").await?;
    let write = "from app import cache; cache.rpush('written', 'hello')";
    ctl(
        &cluster,
        &["exec", "guestbook-worker", "--", "python", "-c", write],
    )?;
    says(&url, "Guestbook 1: 1 entries").await?;

    let before = tasks(&cluster)?;
    let load = Load::start(Options {
        rate: NonZeroU32::new(20).context("20 is not zero")?,
        timeout: DEADLINE,
        ..Options::new(url.clone())
    })?;
    load.wait_for_answers(10).await?;
    let changed = compose
        .replacen("image: guestbook:1", "image: guestbook:2", 1)
        .replace("TITLE=Guestbook", "TITLE=Visitors")
        .replace("replicas: 2", "replicas: 3");
    fs::write(&file, changed)?;
    let output = ctl(&cluster, &apply)?;
    for part in [
        "guestbook:1 → guestbook:2",
        "desiredCount: 2 → 3",
        "9 other resources are unchanged",
    ] {
        ensure!(output.contains(part), "no `{part}` in {output}");
    }
    load.wait_for_answers(10).await?;
    let report = load.stop();
    ensure!(report.failed == 0, "{report}");
    ensure!(
        report.answers["Guestbook"] > 0 && report.answers["Visitors"] > 0,
        "{report}"
    );
    says(&url, "Visitors 2: 1 entries").await?;

    let after = tasks(&cluster)?;
    for (service, tasks) in &before {
        let replaced = after[service] != *tasks;
        ensure!(
            replaced == (service == "web"),
            "{service}: {before:?} {after:?}"
        );
    }
    ensure!(ctl(&cluster, &apply)?.contains("no changes"));
    cluster.finish().await
}
