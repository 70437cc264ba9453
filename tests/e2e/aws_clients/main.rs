//! AWS's own clients against a server: nothing is changed for them but the endpoint.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use roadstead_tests::binaries;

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

fn works(program: &str, arguments: &[&str]) -> bool {
    let output = Command::new(program).args(arguments).output();
    output.is_ok_and(|output| output.status.success())
}

#[test]
fn an_sdk_reads_every_answer() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["sdk.py"], &[])
}

#[test]
fn an_sdk_manages_daemons_and_constraints() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["daemons.py"], &[])
}

/// Each member of each request is sent once.
#[test]
fn members_are_taken_and_refused_as_the_guide_says() -> anyhow::Result<()> {
    run(binaries::python_with_boto3()?, &["members.py"], &[])
}

/// Terraform starts slowly, and waits for a minute after each load balancer.
fn terraform(file: &str, resources: &str, changed: &str) -> anyhow::Result<()> {
    if !works("terraform", &["version"]) || !Path::new("/opt/tf-plugins").exists() {
        eprintln!("skipped: there is no terraform with its provider in /opt/tf-plugins");
        return Ok(());
    }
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
