//! Locates the binaries under test, which are statically linked like the released ones.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

/// Stops a test that would otherwise change this machine's interfaces, firewall and mounts.
pub(crate) fn require_isolation() {
    assert!(
        std::env::var_os("ROADSTEAD_HOST_NETWORK").is_some(),
        "this test must run in tests/tools/isolate.sh: use `make test-e2e TEST=NAME`"
    );
}

/// Returns the `ctl` to test: `$ROADSTEAD_CTL` if set, otherwise the binary built by `make test`.
///
/// # Panics
/// Panics outside `tests/tools/isolate.sh`, or if the binary is missing.
#[must_use]
pub fn ctl() -> PathBuf {
    require_isolation();
    ctl_without_isolation()
}

/// Like [`ctl`], for a test that creates its own namespaces.
///
/// # Panics
/// Panics with build instructions if the binary is missing.
#[must_use]
pub fn ctl_without_isolation() -> PathBuf {
    if let Some(path) = std::env::var_os("ROADSTEAD_CTL") {
        let path = PathBuf::from(path);
        assert!(
            path.is_file(),
            "ROADSTEAD_CTL names {}, which is no file",
            path.display()
        );
        return path;
    }
    built("ctl")
}

/// Returns the sample service binary, preferring the one next to `ctl`.
///
/// # Panics
/// Panics if the binary is missing.
#[must_use]
pub fn sample_service() -> PathBuf {
    let beside = ctl().with_file_name("sample-service");
    if beside.is_file() {
        beside
    } else {
        built("sample-service")
    }
}

fn built(name: &str) -> PathBuf {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let static_build = format!("target/{}-unknown-linux-gnu/debug", std::env::consts::ARCH);
    [static_build.as_str(), "target/debug"]
        .iter()
        .map(|folder| workspace.join(folder).join(name))
        .find(|path| path.is_file())
        .unwrap_or_else(|| {
            panic!("there is no `{name}` to test; `make test` builds it and runs the tests")
        })
}

/// Returns a Python interpreter that has boto3. The first one on `PATH` may have no packages.
///
/// # Errors
/// Fails if no interpreter has boto3.
pub fn python_with_boto3() -> anyhow::Result<&'static str> {
    let mut pythons = ["python3", "/usr/bin/python3"].into_iter();
    let has_it = |python: &&str| {
        let output = Command::new(python).args(["-c", "import boto3"]).output();
        output.is_ok_and(|output| output.status.success())
    };
    let python = pythons.find(has_it);
    python.context("boto3 is missing: tests/setup.sh installs it")
}
