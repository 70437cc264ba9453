//! Finds and kills the orphaned shims of the agent's containers.
//!
//! containerd tells a shim to exit shortly after its task is deleted. If the agent or containerd is killed at that
//! moment, the shim is leaked.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::task::ContainerId;

const SHIM_EXIT_TIMEOUT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(10);
/// The directory of shim sockets, regardless of containerd's state directory (containerd's `shim.SocketAddress`).
const SOCKETS: &str = "/run/containerd/s";

/// The shims that one containerd has started for one of its namespaces.
#[derive(Debug, Clone)]
pub(crate) struct Shims {
    containerd: PathBuf,
    namespace: String,
}

impl Shims {
    pub(crate) fn new(containerd: &Path, namespace: &str) -> Self {
        Self {
            containerd: containerd.to_owned(),
            namespace: namespace.to_owned(),
        }
    }

    /// Waits for all shims to exit, and kills any that remain after the timeout.
    pub(crate) async fn end(&self) {
        let began = Instant::now();
        while began.elapsed() < SHIM_EXIT_TIMEOUT {
            if self.running().is_empty() {
                return;
            }
            sleep(POLL).await;
        }
        self.kill_strays(&BTreeSet::new());
    }

    /// Kills the shims that have no containerd task.
    pub(super) fn kill_strays(&self, known: &BTreeSet<ContainerId>) {
        for (pid, id) in self.running() {
            if known.contains(&id) {
                continue;
            }
            warn!(container = %id, "killing a shim that has no task");
            // The shim may already have exited or removed its socket.
            let _ = kill(pid, Signal::SIGKILL);
            let _ = fs::remove_file(self.socket(&id));
        }
    }

    /// Returns each running shim's PID and container ID.
    fn running(&self) -> Vec<(Pid, ContainerId)> {
        let processes = procfs::process::all_processes()
            .into_iter()
            .flatten()
            .flatten();
        let shims = processes.filter_map(|process| {
            let container = self.container_of(&process.cmdline().ok()?)?;
            Some((Pid::from_raw(process.pid()), container))
        });
        shims.collect()
    }

    /// Extracts the container ID from a shim's command line. Ignores other users of the namespace, whose
    /// IDs have another format.
    fn container_of(&self, arguments: &[String]) -> Option<ContainerId> {
        let value = |flag: &str| {
            let at = arguments.iter().position(|argument| argument == flag)?;
            arguments.get(at + 1).map(String::as_str)
        };
        let ours = arguments.first()?.contains("containerd-shim")
            && value("-namespace") == Some(&self.namespace)
            && value("-address").map(Path::new) == Some(&self.containerd);
        value("-id").filter(|_| ours).and_then(ContainerId::parse)
    }

    fn socket(&self, id: &ContainerId) -> PathBuf {
        let name = self.containerd.join(&self.namespace);
        let name = name.join(id.to_string());
        let hash = Sha256::digest(name.as_os_str().as_encoded_bytes());
        Path::new(SOCKETS).join(hex::encode(hash))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shim_is_known_by_its_namespace_and_its_containerd() {
        let shims = Shims::new(Path::new("/run/c.sock"), "rs");
        let running = |id: &str, namespace: &str, address: &str| {
            format!(
                "/usr/bin/containerd-shim-runc-v2\0-namespace\0{namespace}\0-id\0{id}\0-address\0{address}\0"
            )
        };
        let line = |namespace: &str, address: &str| running("a1-0", namespace, address);
        let of =
            |line: String| shims.container_of(&Vec::from_iter(line.split('\0').map(str::to_owned)));
        assert_eq!(of(line("rs", "/run/c.sock")), ContainerId::parse("a1-0"));
        assert_eq!(of(running("foo", "rs", "/run/c.sock")), None);
        assert_eq!(of(line("rs2", "/run/c.sock")), None);
        assert_eq!(of(line("rs", "/run/d.sock")), None);
        assert_eq!(of("/bin/sh\0-namespace\0rs\0-id\0x\0".into()), None);
        assert_eq!(of(String::new()), None);
    }
}
