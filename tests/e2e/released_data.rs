//! Opens the data that each release stored. `released_data/check.py` describes the fixtures.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use roadstead_tests::binaries;

fn check(version: &str) -> anyhow::Result<()> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/released_data/check.py");
    let status = Command::new(binaries::python_with_boto3()?)
        .arg("-B")
        .args([script, binaries::ctl()])
        .arg(version)
        .status()?;
    ensure!(status.success(), "check.py {version}: {status}");
    Ok(())
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn opens_the_data_of_release_0_1_0() -> anyhow::Result<()> {
    check("0.1.0")
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn opens_the_data_of_release_0_2_0() -> anyhow::Result<()> {
    check("0.2.0")
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn opens_the_data_of_release_0_3_0() -> anyhow::Result<()> {
    check("0.3.0")
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn opens_the_data_of_release_0_4_0() -> anyhow::Result<()> {
    check("0.4.0")
}

#[test]
#[ignore = "needs root: `make test-extended`"]
fn opens_the_data_of_release_0_5_0() -> anyhow::Result<()> {
    check("0.5.0")
}
