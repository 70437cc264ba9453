//! Runs commands and opens connections inside a host's network namespace.

use std::fs::File;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use nix::sched::{CloneFlags, setns};

use super::Host;

impl Host {
    /// Runs a bash script in the host's network namespace, and returns its stdout.
    ///
    /// # Errors
    /// Fails if any command in the script fails.
    pub fn shell(&self, script: &str) -> anyhow::Result<String> {
        let into = format!("--net=/run/netns/{}", self.namespace());
        let output = Command::new("nsenter")
            .args([&into, "bash", "-euo", "pipefail", "-c", script])
            .output()?;
        let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        ensure!(
            output.status.success(),
            "{script}: {stdout}{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(stdout)
    }

    /// Opens a TCP connection from the host.
    ///
    /// # Errors
    /// Fails if the connection is not established within `deadline`.
    pub fn connect(&self, to: SocketAddr, deadline: Duration) -> anyhow::Result<TcpStream> {
        let namespace = File::open(format!("/run/netns/{}", self.namespace()))?;
        let thread = std::thread::spawn(move || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            Ok(TcpStream::connect_timeout(&to, deadline)?)
        });
        thread
            .join()
            .map_err(|_| anyhow!("the thread has panicked"))?
    }
}
