//! A cluster uses real AWS, for which moto, MinIO and a mock of the metadata service stand in. The steps are in the Python files beside
//! this one.

use std::process::{self, Command};

use anyhow::ensure;
use roadstead_tests::{binaries, debian};

const TESTS: &str = env!("CARGO_MANIFEST_DIR");

fn run(module: &str, call: &str) -> anyhow::Result<()> {
    // `isolate.sh` cleans up under this name if the test is killed.
    let name = format!("rs{}e", process::id());
    let directory = tempfile::Builder::new()
        .prefix(&name)
        .rand_bytes(0)
        .tempdir_in("/tmp")?;
    let path = format!(
        "{}:{}:{TESTS}/../target/conda/bin",
        binaries::ctl().with_file_name("").display(),
        std::env::var("PATH")?
    );
    let status = Command::new(format!("{TESTS}/../target/python/bin/python"))
        .args(["-B", "-c", &format!("import {module}; {module}.{call}")])
        .current_dir(&directory)
        .env_clear()
        .envs(std::env::vars().filter(|(name, _)| {
            ["ROADSTEAD_HOST_NETWORK", "TERRAFORM_PROVIDERS"].contains(&name.as_str())
        }))
        .env("PATH", path)
        .env("HOME", directory.path())
        .env(
            "PYTHONPATH",
            format!("{TESTS}/python:{TESTS}/e2e/ec2_hosts"),
        )
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .status()?;
    ensure!(status.success(), "{module}.{call}: {status}");
    Ok(())
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn an_instance_of_an_allowed_group_joins_once() -> anyhow::Result<()> {
    run("hosts", "join()")
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn backups_use_the_instance_role_and_object_lock() -> anyhow::Result<()> {
    run("hosts", "back_up()")
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn the_terraform_module_applies_and_keeps_its_servers() -> anyhow::Result<()> {
    run("module", "main()")
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn the_terraform_module_boots_a_cluster() -> anyhow::Result<()> {
    run("module_hosts", "main()")
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn tasks_use_ecr_secrets_and_their_own_roles() -> anyhow::Result<()> {
    run(
        "tasks",
        &format!(
            "main({})",
            serde_json::to_string(&debian::archive("boto3")?)?
        ),
    )
}

#[test]
#[ignore = "needs moto: `make test-long`"]
fn a_terraform_project_migrates_from_ecs_and_back() -> anyhow::Result<()> {
    let image = serde_json::to_string(&debian::archive("boto3")?)?;
    run("migration", &format!("main({image})"))
}
