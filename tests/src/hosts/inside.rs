//! What a process on a host sees and reaches.

use std::fs::File;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use nix::sched::{CloneFlags, setns};

use super::Host;

impl Host {
    /// Runs a script of bash in the host's network, and returns what it prints.
    ///
    /// # Errors
    /// Fails when one of its commands does.
    pub fn shell(&self, script: &str) -> anyhow::Result<String> {
        let into = format!("--net=/run/netns/{}", self.namespace());
        let output = Command::new("nsenter")
            .args([&into, "bash", "-euo", "pipefail", "-c", script])
            .output()?;
        let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        ensure!(
            output.status.success(),
            "{script}: {said}{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(said)
    }

    /// Connects from the host.
    ///
    /// # Errors
    /// Fails when nobody accepts in time.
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
