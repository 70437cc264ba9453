//! `ctl up`, `ctl ps` and `ctl down` on several hosts. The steps are in the Python files beside this one.

use std::process::Command;

use anyhow::ensure;
use roadstead_tests::{Hosts, binaries, debian};
use serde_json::json;

/// Runs a script on the first of `count` hosts. One more host, which has no role, stands for a client on the internet.
async fn run(script: &str, count: u8, images: &[&str]) -> anyhow::Result<()> {
    let (hosts, mut command) = prepare(&format!("projects/{script}"), count, images).await?;
    let directory = tempfile::tempdir()?;
    let status = command.current_dir(&directory).status()?;
    ensure!(status.success(), "{script}.py: {status}");
    hosts.finish().await
}

/// Starts the hosts, and returns the command that runs the script.
pub(crate) async fn prepare(
    script: &str,
    count: u8,
    images: &[&str],
) -> anyhow::Result<(Hosts, Command)> {
    let archives = anyhow::Result::<Vec<_>>::from_iter(
        images.iter().map(|name| Ok((name, debian::archive(name)?))),
    )?;
    let mut hosts = Hosts::new(count + 1)?;
    hosts.start_control_plane(&[0]).await?;
    for host in 0..count.into() {
        hosts.start_agent(host).await?;
    }
    hosts.start_load_balancer(0).await?;
    let described = Vec::from_iter((0..=count.into()).map(|host: usize| json!({"address": hosts[host].address(), "namespace": hosts[host].namespace(), "instance": hosts[host].container_instance_id().ok(), "data": hosts[host].data_directory("agent")})));
    let mut command = Command::new("nsenter");
    command
        .arg(format!("--net=/run/netns/{}", hosts[0].namespace()))
        .args([
            binaries::python_with_boto3()?,
            "-uB",
            &format!("{}/e2e/{script}.py", env!("CARGO_MANIFEST_DIR")),
        ])
        .env(
            "PYTHONPATH",
            concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/projects"),
        )
        .env(
            "PATH",
            format!(
                "{}:{}",
                binaries::ctl().with_file_name("").display(),
                std::env::var("PATH")?
            ),
        )
        .env(
            "ROADSTEAD_ENDPOINT",
            format!(
                "unix:{}",
                hosts[0]
                    .data_directory("controlplane")
                    .join("server.sock")
                    .display()
            ),
        )
        .env("HOSTS", json!(described).to_string())
        .env("ARCHIVES", json!(archives).to_string());
    Ok((hosts, command))
}

#[tokio::test]
#[ignore = "builds large images: `make test-long`"]
async fn a_django_application_goes_from_its_folder_to_https() -> anyhow::Result<()> {
    run("django_shop", 3, &["django", "postgres", "redis"]).await
}

#[tokio::test]
async fn a_project_is_built_released_previewed_and_deleted() -> anyhow::Result<()> {
    run("lifecycle", 2, &[]).await
}

#[tokio::test]
async fn compose_settings_take_effect_across_hosts() -> anyhow::Result<()> {
    run("semantics", 2, &[]).await
}

#[tokio::test]
async fn an_operator_of_one_cluster_deploys_a_project() -> anyhow::Result<()> {
    run("delegation", 1, &[]).await
}

#[tokio::test]
async fn a_renamed_service_waits_for_the_old_writer() -> anyhow::Result<()> {
    run("rename", 1, &[]).await
}

#[tokio::test]
async fn a_release_ends_in_one_version_without_its_client() -> anyhow::Result<()> {
    run("releases", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs the released binaries: `make test-long`"]
async fn a_project_of_an_older_client_is_adopted() -> anyhow::Result<()> {
    run("adoption", 1, &[]).await
}

#[tokio::test]
async fn a_service_that_does_not_start_names_its_cause() -> anyhow::Result<()> {
    run("causes", 1, &[]).await
}

#[tokio::test]
#[ignore = "installs Debian 13's Docker: `make test-long`"]
async fn every_builder_deploys_what_its_inputs_say() -> anyhow::Result<()> {
    run("builders", 1, &[]).await
}

#[tokio::test]
async fn services_sleep_complete_and_time_out() -> anyhow::Result<()> {
    run("dormancy", 1, &[]).await
}
