//! Simulates a host power loss: all processes are killed and in-memory mounts are removed.
//!
//! Unlike in a real power loss, unflushed writes survive. Testing their loss requires a virtual machine.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::eventually;
use crate::leftovers::processes;

const DEADLINE: Duration = Duration::from_secs(20);

/// Kills all processes of the named agent: containerd, shims, loggers and containers.
pub(crate) async fn kill_everything(name: &str) -> anyhow::Result<()> {
    eventually(DEADLINE, "the end of all processes", async || {
        let mut running: Vec<i32> = processes(name)?.iter().map(|process| process.pid).collect();
        running.extend(contained(name)?);
        for pid in &running {
            // Fails only if the process has just exited.
            kill(Pid::from_raw(*pid), Signal::SIGKILL).ok();
        }
        // Under cgroup v1, a frozen process dies only when it is thawed.
        let frozen = fs::read_dir(format!("/sys/fs/cgroup/freezer/{name}"));
        for group in frozen.into_iter().flatten().flatten() {
            fs::write(group.path().join("freezer.state"), "THAWED").ok();
        }
        Ok(running.is_empty().then_some(()))
    })
    .await
}

/// Removes the named agent's mounts, `/run` directories and cgroups.
pub(crate) fn forget_memory(name: &str) -> anyhow::Result<()> {
    let mounts = fs::read_to_string("/proc/self/mounts").context("cannot read the mounts")?;
    let points = mounts.lines().filter_map(|line| line.split(' ').nth(1));
    // Unmount in reverse order, because later mounts sit on top of earlier ones.
    for point in points.filter(|point| point.contains(name)).rev() {
        let ended = Command::new("umount").args(["--lazy", point]).status()?;
        ensure!(ended.success(), "cannot unmount {point}");
    }
    for entry in fs::read_dir("/run")? {
        let path = entry?.path();
        if path
            .file_name()
            .is_some_and(|file_name| file_name.to_string_lossy().contains(name))
        {
            fs::remove_dir_all(&path)
                .with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    // A cgroup can be removed only after its children.
    let groups = format!("*/{name}*");
    let find = [
        "/sys/fs/cgroup",
        "-depth",
        "-type",
        "d",
        "-path",
        &groups,
        "-delete",
    ];
    let removed = Command::new("find")
        .args(find)
        .env("LC_ALL", "C")
        .output()?;
    let stderr = String::from_utf8_lossy(&removed.stderr);
    // Another test can remove its own groups during the search.
    let have_vanished = !stderr.is_empty()
        && stderr
            .lines()
            .all(|line| line.ends_with("No such file or directory"));
    ensure!(
        removed.status.success() || have_vanished,
        "control groups stay: {stderr}"
    );
    Ok(())
}

/// Returns the processes in the control groups of this name.
fn contained(name: &str) -> anyhow::Result<Vec<i32>> {
    let group = format!("/{name}/");
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let entry = entry?;
        let groups = fs::read_to_string(entry.path().join("cgroup")).unwrap_or_default();
        if let Ok(pid) = entry.file_name().to_string_lossy().parse()
            && groups.contains(&group)
            // Skip zombie processes.
            && !is_dead(&entry.path())
        {
            found.push(pid);
        }
    }
    Ok(found)
}

fn is_dead(process: &Path) -> bool {
    let status = fs::read_to_string(process.join("status")).unwrap_or_default();
    status.lines().any(|line| line.starts_with("State:\tZ"))
}
