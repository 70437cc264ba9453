//! Runs AWS's own clients against a server, changing only the endpoint.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use roadstead_tests::{Cluster, binaries};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/python/bin/python");

/// Runs a program with Roadstead as its AWS endpoint.
fn run(program: &str, scripts: &[&str], arguments: &[&str]) -> anyhow::Result<()> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/aws_clients");
    let directory = tempfile::tempdir()?;
    let status = Command::new(own.join("run.sh"))
        .args([&binaries::ctl(), directory.path()])
        .arg(program)
        .args(scripts.iter().map(|script| own.join(script)))
        .args(arguments)
        .status()?;
    ensure!(status.success(), "{program} {scripts:?}: {status}");
    Ok(())
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn an_sdk_reads_every_answer() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["sdk.py"], &[])
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn a_recent_sdk_manages_daemons_and_tags() -> anyhow::Result<()> {
    run(PYTHON, &["daemons.py"], &["--recent"])
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn an_sdk_manages_daemon_services_and_constraints() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["daemons.py"], &[])
}

/// Sends every field of every request once.
#[test]
#[ignore = "takes a minute: `make test-long`"]
fn members_are_taken_and_refused_as_the_guide_says() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["members.py"], &[])
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn services_in_a_new_cluster_answer_through_two_load_balancers_on_one_port()
-> anyhow::Result<()> {
    on_a_host(binaries::python_with_boto3()?, "own_cluster.py").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn tasks_reach_only_their_own_vpc() -> anyhow::Result<()> {
    on_a_host(binaries::python_with_boto3()?, "vpcs.py").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn listeners_relay_udp_rewrite_urls_and_apply_web_acls() -> anyhow::Result<()> {
    on_a_host(binaries::python_with_boto3()?, "listeners.py").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn resources_run_with_only_their_authors_permissions() -> anyhow::Result<()> {
    on_a_host(binaries::python_with_boto3()?, "authors.py").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn code_deploy_shifts_traffic_and_reports_failures() -> anyhow::Result<()> {
    on_a_host(binaries::python_with_boto3()?, "code_deploy.py").await
}

#[tokio::test]
#[ignore = "takes five minutes: `make test-long`"]
async fn terraform_builds_an_estate_that_answers_requests() -> anyhow::Result<()> {
    on_a_host("bash", "estate.sh").await
}

#[tokio::test]
#[ignore = "takes two minutes: `make test-long`"]
async fn terraform_builds_a_file_system_that_outlives_its_tasks() -> anyhow::Result<()> {
    on_a_host("bash", "file_system.sh").await
}

#[tokio::test]
#[ignore = "takes two minutes: `make test-long`"]
async fn an_express_service_answers_over_https_and_rolls_back() -> anyhow::Result<()> {
    on_a_host(PYTHON, "express.py").await
}

#[tokio::test]
#[ignore = "takes three minutes: `make test-long`"]
async fn terraform_manages_an_express_service() -> anyhow::Result<()> {
    on_a_host("bash", "express.sh").await
}

/// Runs a script against a cluster with an agent and a load balancer.
async fn on_a_host(program: &str, script: &str) -> anyhow::Result<()> {
    let cluster = Cluster::start_with(&["--bind", "0.0.0.0", "--dns", "127.0.0.1:5353"]).await?;
    let command = format!(
        "\"{program}\" {}/e2e/aws_clients/{script}",
        env!("CARGO_MANIFEST_DIR")
    );
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

/// Terraform starts slowly, and waits for a minute after each load balancer.
fn terraform(file: &str, resources: &str, changed: &str) -> anyhow::Result<()> {
    run("bash", &["terraform.sh"], &[file, resources, changed])
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn terraform_finds_a_first_project_as_it_has_made_it() -> anyhow::Result<()> {
    terraform("main.tf", "6", "1")
}

#[test]
#[ignore = "takes two minutes: `make test-long`"]
fn terraform_finds_a_web_service_as_it_has_made_it() -> anyhow::Result<()> {
    terraform("web.tf", "28", "2")
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn terraform_finds_the_names_of_a_service_as_it_has_made_them() -> anyhow::Result<()> {
    terraform("names.tf", "6", "2")
}

#[test]
#[ignore = "takes two minutes: `make test-long`"]
fn terraform_manages_topics_rules_and_schedules() -> anyhow::Result<()> {
    terraform("events.tf", "19", "2")
}

#[test]
#[ignore = "takes ten minutes: `make test-long`"]
fn terraform_changes_every_argument_with_provider_5() -> anyhow::Result<()> {
    let mirror = std::env::var("TERRAFORM_PROVIDERS")?;
    run(PYTHON, &["arguments/check.py"], &[&mirror])
}

#[test]
#[ignore = "takes ten minutes: `make test-long`"]
fn terraform_changes_every_argument_with_provider_6() -> anyhow::Result<()> {
    let mirror = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/conda/plugins");
    run(PYTHON, &["arguments/check.py"], &[mirror])
}
