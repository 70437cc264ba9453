//! Runs the two installation tests that are shell scripts, so that nextest schedules them beside the other tests.
//!
//! They are not in `e2e`, because they create their own namespaces and the package test downloads Debian packages.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};
use roadstead_tests::binaries;

fn run(script: &str) -> anyhow::Result<()> {
    let ctl = binaries::ctl_without_isolation();
    let status = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join(script))
        .arg(ctl.parent().context("`ctl` is in no directory")?)
        .status()?;
    ensure!(status.success(), "tests/{script} failed: {status}");
    Ok(())
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn systemd_hosts_are_provisioned_upgraded_and_removed() -> anyhow::Result<()> {
    run("systemd/run.sh")
}

#[test]
#[ignore = "takes minutes: `make test-long`"]
fn a_release_installs_and_runs_the_tutorial() -> anyhow::Result<()> {
    run("package/run.sh")
}
