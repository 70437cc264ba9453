//! A container receives the secret versions that were current when it started, and their plaintext never reaches a
//! disk.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::proto::ecs::{
    ContainerDefinition, EnvironmentFile, RepositoryCredentials, Secret,
};
use roadstead_tests::registry::{self, Registry};
use roadstead_tests::web::{self, WEB, Web};
use roadstead_tests::{Cluster, binaries, eventually, http, sample};
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(30);
/// A unique value that the test can search for.
const TOKEN: &str = "b1946ac92492d2347c6235b4d2611184";

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn after_a_rotation_and_never_on_a_disk() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    set(
        &cluster,
        "prod/app",
        r#"{"version": "first", "port": 8080}"#,
    )?;
    set(&cluster, "prod/token", TOKEN)?;
    let arn = "arn:aws:secretsmanager:eu-west-1:123456789012:secret";
    let container = with_secrets(&[
        ("VERSION", &format!("{arn}:prod/app-AbCdEf:version::")),
        ("PORT", &format!("{arn}:prod/app-AbCdEf:port::")),
        ("TOKEN", "prod/token"),
        ("/run/secrets/token", "prod/token"),
    ]);
    let web = Web::start_with(&cluster.client, 1, web::definition(&[container])).await?;
    ensure!(greeting(&web).await?.starts_with("first "));

    set(
        &cluster,
        "prod/app",
        r#"{"version": "second", "port": 8080}"#,
    )?;
    ensure!(
        greeting(&web).await?.starts_with("first "),
        "it goes on as it began"
    );
    ctl(
        &cluster,
        &["service", "update", WEB, "--force-new-deployment"],
    )?;
    ensure!(greeting(&web).await?.starts_with("second "));

    ensure!(has_token()?, "no process has the variable");
    let found = files_with(TOKEN, cluster.directory())?;
    ensure!(found.is_empty(), "{TOKEN} is in {found}");
    let found = files_with(TOKEN, Path::new("/run"))?;
    ensure!(found.is_empty(), "{TOKEN} is in {found}");
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_environment_file_is_below_the_definition() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let file = cluster.directory().join("prod.env");
    fs::write(&file, "# of the shop\nVERSION=from-the-file\nPORT=9\n")?;
    let arn = "arn:aws:s3:::config/prod.env";
    let path = file.display().to_string();
    ctl(&cluster, &["environment-file", "set", arn, &path])?;
    let mut container = web::container("sample:v1", &[("PORT", "8080")]);
    container.environment_files = vec![EnvironmentFile {
        value: Some(arn.to_owned()),
        r#type: Some("s3".to_owned()),
    }];
    let web = Web::start_with(&cluster.client, 1, web::definition(&[container])).await?;
    ensure!(greeting(&web).await?.starts_with("from-the-file "));
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_is_pulled_with_the_credentials_of_its_task() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let registry = Registry::start(cluster.directory()).await?;
    let binary = fs::read(binaries::sample_service())?;
    let image = registry.push(&sample::image("v3", &binary)?).await?;
    set(&cluster, "registry", registry::CREDENTIALS)?;
    let mut container = web::container(&image, &[]);
    container.repository_credentials = Some(RepositoryCredentials {
        credentials_parameter: Some("registry".to_owned()),
    });
    let web = Web::start_with(&cluster.client, 1, web::definition(&[container])).await?;
    ensure!(greeting(&web).await?.starts_with("v3 "));
    drop(registry);
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn one_that_is_missing_stops_the_task_and_is_named() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let container = with_secrets(&[("TOKEN", "prod/none")]);
    let revision = cluster
        .client
        .register(web::definition(&[container]))
        .await?;
    let run = ["task", "run", "--task-definition", &revision, "-o", "json"];
    let run: Value = serde_json::from_str(&ctl(&cluster, &run)?)?;
    let task = run["tasks"][0]["taskArn"].as_str().context("no task")?;
    let stopped = eventually(DEADLINE, "the end of the task", async || {
        let described = ctl(&cluster, &["task", "describe", task, "-o", "json"])?;
        let mut described: Value = serde_json::from_str(&described)?;
        let task = described["tasks"][0].take();
        Ok((task["lastStatus"] == "STOPPED").then_some(task))
    })
    .await?;
    assert_eq!(stopped["stopCode"], "TaskFailedToStart");
    let reason = stopped["stoppedReason"].as_str().unwrap_or_default();
    assert!(
        reason.starts_with("ResourceInitializationError: "),
        "{reason}"
    );
    assert!(reason.contains("`ctl secret set prod/none`"), "{reason}");
    cluster.finish().await
}

fn with_secrets(secrets: &[(&str, &str)]) -> ContainerDefinition {
    let mut container = web::container("sample:v1", &[]);
    let secrets = secrets.iter().map(|(name, value_from)| Secret {
        name: Some((*name).to_owned()),
        value_from: Some((*value_from).to_owned()),
    });
    container.secrets = secrets.collect();
    container
}

async fn greeting(web: &Web) -> anyhow::Result<String> {
    Ok(http::get(&web.url, DEADLINE).await?.text())
}

/// Sets a secret from a temporary file, which is deleted before the disk is searched.
fn set(cluster: &Cluster, name: &str, value: &str) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("value");
    fs::write(&file, value)?;
    let file = file.display().to_string();
    ctl(cluster, &["secret", "set", name, "--file", &file]).map(drop)
}

/// Lists the files under `directory` that contain `text`, skipping other file systems such as tmpfs.
fn files_with(text: &str, directory: &Path) -> anyhow::Result<String> {
    let mut find = Command::new("find");
    find.arg(directory).args(["-xdev", "-type", "f", "-exec"]);
    find.args(["grep", "-laF", "-e", text, "{}", "+"]);
    Ok(String::from_utf8(find.output()?.stdout)?)
}

/// Returns whether any process has the token in its environment, which shows that the disk search had something to
/// find.
fn has_token() -> anyhow::Result<bool> {
    let variable = format!("TOKEN={TOKEN}");
    let has = |process: fs::DirEntry| {
        let environment = fs::read(process.path().join("environ")).unwrap_or_default();
        environment
            .split(|byte| *byte == 0)
            .any(|entry| entry == variable.as_bytes())
    };
    Ok(fs::read_dir("/proc")?.flatten().any(has))
}

fn ctl(cluster: &Cluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = cluster.ctl(arguments)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "ctl {arguments:?}: {errors}");
    Ok(String::from_utf8(output.stdout)?)
}
