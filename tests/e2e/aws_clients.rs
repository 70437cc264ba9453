//! AWS's own clients against a server: nothing is changed for them but the endpoint.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use roadstead_tests::{Cluster, binaries};

/// Runs a program for which AWS is Roadstead.
fn run(program: &str, scripts: &[&str], arguments: &[&str]) -> anyhow::Result<()> {
    let own = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/aws_clients");
    let directory = tempfile::tempdir()?;
    let status = Command::new(own.join("run.sh"))
        .args([&binaries::ctl(), directory.path()])
        .arg(program)
        .args(scripts.iter().map(|one| own.join(one)))
        .args(arguments)
        .status()?;
    ensure!(status.success(), "{program} {scripts:?}: {status}");
    Ok(())
}

#[test]
fn an_sdk_reads_every_answer() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["sdk.py"], &[])
}

#[test]
fn a_recent_sdk_manages_daemons_and_tags() -> anyhow::Result<()> {
    run(
        binaries::python_with_boto3()?,
        &["daemons.py"],
        &["--recent"],
    )
}

#[test]
fn an_sdk_manages_daemon_services_and_constraints() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["daemons.py"], &[])
}

/// Each member of each request is sent once.
#[test]
fn members_are_taken_and_refused_as_the_guide_says() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["members.py"], &[])
}

#[tokio::test]
async fn services_in_a_new_cluster_answer_through_two_load_balancers_on_one_port()
-> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/e2e/aws_clients/own_cluster.py"
    );
    let command = format!("\"{}\" {script}", binaries::python_with_boto3()?);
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
