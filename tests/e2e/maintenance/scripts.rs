//! Runs the single-host Python scenarios in this directory, each in its own network namespace.

use anyhow::ensure;
use roadstead_tests::{Hosts, binaries};

async fn run(script: &str) -> anyhow::Result<()> {
    let (hosts, directory) = (Hosts::new(1)?, tempfile::tempdir()?);
    let own = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e");
    let status = std::process::Command::new("nsenter")
        .arg(format!("--net=/run/netns/{}", hosts[0].namespace()))
        .args([
            binaries::python_with_boto3()?,
            "-B",
            &format!("{own}/maintenance/{script}"),
        ])
        .current_dir(&directory)
        .env("PYTHONPATH", format!("{own}/aws_clients"))
        .env("CTL", binaries::ctl())
        .env("NAME", hosts[0].namespace())
        .status()?;
    ensure!(status.success(), "{script}: {status}");
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn people_have_roles_log_in_and_are_audited() -> anyhow::Result<()> {
    run("people.py").await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn a_backup_of_ctl_dev_brings_secrets_images_logs_and_volumes_back() -> anyhow::Result<()> {
    run("dev_backup.py").await
}
