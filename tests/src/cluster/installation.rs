//! Creates and removes a test cluster's installation: a unique name and a short directory under /tmp.

use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU8, Ordering};

use anyhow::{Context, bail, ensure};

use crate::binaries;

/// The timeout(1) argument for `ctl` commands, long enough for those that use containerd.
const COMMAND_SECONDS: &str = "60";

/// A cluster's directory and its agent's name, which is also the directory's name.
#[derive(Debug)]
pub(super) struct Installation {
    pub(super) ctl: PathBuf,
    /// `rs`, the test's PID and a letter. Short enough to prefix a network interface name.
    pub(super) name: String,
    pub(super) directory: PathBuf,
}

impl Installation {
    /// Creates an installation. If the test is killed, `isolate.sh` removes it.
    pub(super) fn new() -> anyhow::Result<Self> {
        static NEXT: AtomicU8 = AtomicU8::new(b'a');
        let letter = char::from(NEXT.fetch_add(1, Ordering::Relaxed));
        ensure!(
            letter.is_ascii_lowercase(),
            "too many clusters in one process"
        );
        let installation = Self::named(format!("rs{}{letter}", std::process::id()));
        fs::create_dir(&installation.directory)
            .with_context(|| format!("cannot create {}", installation.directory.display()))?;
        Ok(installation)
    }

    fn named(name: String) -> Self {
        Self {
            ctl: binaries::ctl(),
            directory: crate::leftovers::parent_directory().join(&name),
            name,
        }
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.directory.join("server.sock")
    }

    pub(super) fn endpoint(&self) -> String {
        format!("unix:{}", self.socket().display())
    }

    /// The data directory of a role.
    pub(super) fn data(&self, command: &str) -> String {
        self.directory.join(command).display().to_string()
    }

    /// Runs `ctl` in the directory with a timeout, ignoring the developer's own context file.
    pub(super) fn ctl(&self, arguments: &[impl AsRef<OsStr>]) -> anyhow::Result<Output> {
        Command::new("timeout")
            .arg(COMMAND_SECONDS)
            .arg(&self.ctl)
            .args(arguments)
            .current_dir(&self.directory)
            .env("ROADSTEAD_ENDPOINT", self.endpoint())
            .env("HOME", &self.directory)
            .env_remove("ROADSTEAD_CONTEXT")
            .output()
            .with_context(|| format!("cannot run {}", self.ctl.display()))
    }

    /// Runs a command that acts on the agent's own containerd, such as `agent delete`.
    pub(super) fn on_agent(&self, command: &[&str]) -> anyhow::Result<()> {
        let data = self.data("agent");
        let whole = [command, &["--data-dir", &data, "--name", &self.name]].concat();
        let output = self.ctl(&whole)?;
        if output.status.success() {
            return Ok(());
        }
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        bail!(
            "`ctl {}` ended with {}: {stderr}",
            whole.join(" "),
            output.status
        )
    }

    /// Removes the agent's resources and the directory.
    pub(super) fn remove(&self) -> anyhow::Result<()> {
        if fs::exists(self.data("agent"))? {
            self.on_agent(&["agent", "delete", "--with-volumes"])?;
        }
        fs::remove_dir_all(&self.directory)
            .with_context(|| format!("cannot remove {}", self.directory.display()))
    }
}
