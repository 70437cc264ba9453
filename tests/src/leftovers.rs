//! Finds resources that an agent has leaked on this machine. There should be none.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};

use crate::eventually;

const MAX_CGROUP_DEPTH: usize = 4;
const CLEAN_UP_DEADLINE: Duration = Duration::from_secs(20);

/// Waits until [`leftovers`] finds nothing. A killed process exits, and the kernel deletes a namespace's links, a moment after the call
/// that asked for it has returned.
pub(crate) async fn wait_for_none(name: &str) -> anyhow::Result<()> {
    eventually(CLEAN_UP_DEADLINE, "a clean machine", async || {
        let left = leftovers(name)?;
        ensure!(left.is_empty(), "left on the machine:\n{}", left.join("\n"));
        Ok(Some(()))
    })
    .await
}

/// Returns one line for each process, mount, network link, firewall table, cgroup and socket directory whose name
/// contains the agent's `name`.
///
/// # Errors
/// Fails if the machine cannot be inspected.
pub fn leftovers(name: &str) -> anyhow::Result<Vec<String>> {
    let mut found = processes(name)?
        .into_iter()
        .map(|process| format!("process {} {}", process.pid, process.command))
        .collect();
    mounts(name, &mut found)?;
    entries("link", Path::new("/sys/class/net"), name, &mut found)?;
    entries("directory", Path::new("/run"), name, &mut found)?;
    firewall_tables(name, &mut found)?;
    cgroups(Path::new("/sys/fs/cgroup"), name, 0, &mut found);
    Ok(found)
}

/// A process of this machine.
#[derive(Debug)]
pub struct FoundProcess {
    pub pid: i32,
    /// The command with its arguments, separated by spaces.
    pub command: String,
}

impl FoundProcess {
    /// Returns whether the process's executable has this file name.
    #[must_use]
    pub fn runs(&self, program: &str) -> bool {
        let first = self.command.split(' ').next().unwrap_or("");
        Path::new(first).file_name() == Some(OsStr::new(program))
    }
}

/// Returns the directory in which a test creates the directories of its hosts. `tests/tools/isolate.sh --in-memory` makes it a tmpfs.
pub(crate) fn parent_directory() -> std::path::PathBuf {
    std::env::var_os("ROADSTEAD_TEST_DIRECTORY").map_or_else(|| "/tmp".into(), Into::into)
}

/// Returns whether a process is running. Zombie processes do not count.
#[must_use]
pub fn runs(pid: u32) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty())
}

/// Returns the processes whose command line contains `text`, without this one.
///
/// # Errors
/// Fails when /proc cannot be read.
pub fn processes(text: &str) -> anyhow::Result<Vec<FoundProcess>> {
    let own = std::process::id();
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").context("cannot read /proc")? {
        let entry = entry?;
        let Some(pid) = entry
            .file_name()
            .to_str()
            .and_then(|name| name.parse().ok())
        else {
            continue;
        };
        // Kernel threads and processes that exit during the scan have no command line.
        let arguments = fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let command = String::from_utf8_lossy(&arguments).replace('\0', " ");
        if command.contains(text) && u32::try_from(pid) != Ok(own) {
            found.push(FoundProcess { pid, command });
        }
    }
    Ok(found)
}

fn mounts(name: &str, found: &mut Vec<String>) -> anyhow::Result<()> {
    let mounts = fs::read_to_string("/proc/self/mounts").context("cannot read the mounts")?;
    let ours = mounts.lines().filter(|line| line.contains(name));
    found.extend(ours.map(|line| format!("mount {line}")));
    Ok(())
}

fn entries(kind: &str, folder: &Path, name: &str, found: &mut Vec<String>) -> anyhow::Result<()> {
    let cannot = || format!("cannot read {}", folder.display());
    for entry in fs::read_dir(folder).with_context(cannot)? {
        let entry = entry?.file_name().display().to_string();
        if entry.contains(name) {
            found.push(format!("{kind} {entry}"));
        }
    }
    Ok(())
}

fn firewall_tables(name: &str, found: &mut Vec<String>) -> anyhow::Result<()> {
    let listed = std::process::Command::new("nft")
        .args(["list", "tables"])
        .output()
        .context("cannot run nft")?;
    let tables = String::from_utf8_lossy(&listed.stdout).into_owned();
    let ours = tables.lines().filter(|line| line.contains(name));
    found.extend(ours.map(|line| format!("firewall {line}")));
    Ok(())
}

fn cgroups(folder: &Path, name: &str, depth: usize, found: &mut Vec<String>) {
    // A cgroup that disappears during the scan is not a leak.
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            continue;
        }
        if entry.file_name().display().to_string().contains(name) {
            found.push(format!("cgroup {}", entry.path().display()));
        } else if depth < MAX_CGROUP_DEPTH {
            cgroups(&entry.path(), name, depth + 1, found);
        }
    }
}
