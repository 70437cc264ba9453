//! Identifies the installed containerd binary, so that the agent notices an upgrade.

use std::os::unix::fs::MetadataExt as _;
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs};

use nix::unistd::Pid;
use tokio::process::Command;
use tokio::time::timeout;

const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a text that changes when the `containerd` on the `PATH` is replaced.
pub(super) fn fingerprint() -> Option<String> {
    let path = env::var_os("PATH")?;
    let file = env::split_paths(&path)
        .filter_map(|directory| fs::metadata(directory.join("containerd")).ok())
        .find(|file| file.is_file() && file.mode() & 0o111 != 0)?;
    Some(format!("{} {} {}", file.ino(), file.size(), file.mtime()))
}

/// Returns whether the binary of a process was deleted or replaced.
pub(super) fn is_deleted(pid: Pid) -> bool {
    fs::read_link(format!("/proc/{pid}/exe"))
        .is_ok_and(|path| path.to_string_lossy().ends_with(" (deleted)"))
}

/// Returns whether the installed binary runs. A missing or half-written one does not.
pub(super) async fn runs() -> bool {
    let mut command = Command::new("containerd");
    command
        .arg("--version")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(VERSION_TIMEOUT, command.output()).await;
    matches!(output, Ok(Ok(output)) if output.status.success() && !output.stdout.is_empty())
}
