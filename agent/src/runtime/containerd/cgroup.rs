//! Manages one cgroup per task, which holds the task's hard limits. The OCI runtime creates a child cgroup per
//! container. Supports cgroup v1 and v2.

mod totals;
mod usage;

use std::fs;
use std::path::{Path, PathBuf};

use crate::file::{FileError, failed};
use crate::task::{ContainerId, Definition, TaskId};
pub(crate) use totals::Totals;

const ROOT: &str = "/sys/fs/cgroup";
/// The period of the CPU quota in microseconds (ecs-agent: 100 ms).
const PERIOD: u64 = 100_000;
/// The minimum quota that the kernel accepts.
const MIN_QUOTA: u64 = 1_000;

/// The control groups of one agent.
#[derive(Debug, Clone)]
pub(crate) struct Cgroups {
    root: PathBuf,
    parent: String,
    unified: bool,
}

impl Cgroups {
    /// Returns a handle to the cgroups under `/PARENT`, detecting the host's cgroup version.
    #[must_use]
    pub(super) fn new(parent: &str) -> Self {
        Self::below(Path::new(ROOT), parent)
    }

    fn below(root: &Path, parent: &str) -> Self {
        Self {
            root: root.to_owned(),
            parent: parent.to_owned(),
            unified: root.join("cgroup.controllers").exists(),
        }
    }

    pub(super) fn freezer(&self) -> super::Freezer {
        super::Freezer::new(&self.root, &self.parent, self.unified)
    }

    /// Returns whether the host uses cgroup v2.
    #[must_use]
    pub(super) fn is_unified(&self) -> bool {
        self.unified
    }

    /// Returns a container's cgroup path for the OCI spec.
    #[must_use]
    pub(super) fn path(&self, id: &ContainerId) -> String {
        format!("/{}/{}/{id}", self.parent, id.task())
    }

    /// Sets a task's hard limits and its relative CPU weight.
    ///
    /// # Errors
    /// Fails if the kernel rejects a limit.
    pub(super) fn limit(&self, task: &Definition, cpu_shares: u64) -> Result<(), FileError> {
        let group = format!("{}/{}", self.parent, task.id);
        if self.unified {
            self.limit_unified(task, cpu_shares, &group)
        } else {
            self.limit_by_controller(task, cpu_shares, &group)
        }
    }

    /// Returns whether the kernel supports swap accounting, which a swap limit requires.
    #[must_use]
    pub(super) fn counts_swap(&self, task: &TaskId) -> bool {
        let file = if self.unified {
            let group = self.root.join(&self.parent).join(task.as_str());
            group.join("memory.swap.max")
        } else {
            self.root.join("memory/memory.memsw.limit_in_bytes")
        };
        file.exists()
    }

    /// Returns whether the pids controller is available. The OCI runtime enables it for each cgroup.
    #[must_use]
    pub(super) fn limits_processes(&self) -> bool {
        if !self.unified {
            return self.root.join("pids").exists();
        }
        let controllers = fs::read_to_string(self.root.join("cgroup.controllers"));
        controllers.is_ok_and(|names| names.split_whitespace().any(|name| name == "pids"))
    }

    /// Returns the ids of a container's processes.
    #[must_use]
    pub(crate) fn processes(&self, id: &ContainerId) -> Vec<i32> {
        let group = self.path(id);
        let group = group.trim_start_matches('/');
        // The available v1 controllers vary by kernel. Any will do, because the container is in all of them.
        let hierarchies = fs::read_dir(&self.root).into_iter().flatten().flatten();
        let hierarchies = hierarchies.map(|entry| entry.path());
        let mut files = std::iter::once(self.root.clone())
            .chain(hierarchies.filter(|_| !self.unified))
            .map(|hierarchy| hierarchy.join(group).join("cgroup.procs"));
        let processes = files.find_map(|file| fs::read_to_string(file).ok());
        processes
            .unwrap_or_default()
            .lines()
            .filter_map(|pid| pid.parse().ok())
            .collect()
    }

    /// Removes a task's cgroup, unless it is in use.
    pub(super) fn remove(&self, task: &TaskId) {
        for parent in self.parents() {
            // Most hierarchies lack this cgroup. A leftover empty one is harmless and is removed with its parent.
            remove_tree(&parent.join(task.as_str()));
        }
    }

    /// Removes the agent's cgroup and all task cgroups, except those in use.
    pub(super) fn remove_all(&self) {
        for parent in self.parents() {
            remove_tree(&parent);
        }
    }

    /// Returns the possible paths of the agent's cgroup, in every v1 hierarchy and in the v2 hierarchy.
    fn parents(&self) -> impl Iterator<Item = PathBuf> {
        let hierarchies = fs::read_dir(&self.root).into_iter().flatten().flatten();
        let hierarchies = hierarchies.map(|entry| entry.path());
        let hierarchies = hierarchies.chain([self.root.clone()]);
        hierarchies.map(|hierarchy| hierarchy.join(&self.parent))
    }

    fn limit_unified(
        &self,
        task: &Definition,
        cpu_shares: u64,
        group: &str,
    ) -> Result<(), FileError> {
        make(&self.root.join(group))?;
        for level in [self.root.clone(), self.root.join(&self.parent)] {
            write(&level.join("cgroup.subtree_control"), "+cpu +memory")?;
        }
        let group = self.root.join(group);
        write(&group.join("cpu.weight"), &weight(cpu_shares).to_string())?;
        if task.cpu_units > 0 {
            let quota = quota(task.cpu_units);
            write(&group.join("cpu.max"), &format!("{quota} {PERIOD}"))?;
        }
        if task.memory_mib > 0 {
            write(&group.join("memory.max"), &bytes(task.memory_mib))?;
            // Allow as much swap as memory, like Docker. The file is absent without swap accounting.
            let swap = group.join("memory.swap.max");
            if swap.exists() {
                write(&swap, &bytes(task.memory_mib))?;
            }
        }
        Ok(())
    }

    fn limit_by_controller(
        &self,
        task: &Definition,
        cpu_shares: u64,
        group: &str,
    ) -> Result<(), FileError> {
        let cpu = self.root.join("cpu").join(group);
        make(&cpu)?;
        write(&cpu.join("cpu.shares"), &cpu_shares.to_string())?;
        if task.cpu_units > 0 {
            let group = cpu;
            write(&group.join("cpu.cfs_period_us"), &PERIOD.to_string())?;
            let quota = quota(task.cpu_units).to_string();
            write(&group.join("cpu.cfs_quota_us"), &quota)?;
        }
        if task.memory_mib > 0 {
            let group = self.root.join("memory").join(group);
            make(&group)?;
            write(
                &group.join("memory.limit_in_bytes"),
                &bytes(task.memory_mib),
            )?;
            let both = group.join("memory.memsw.limit_in_bytes");
            if both.exists() {
                write(&both, &bytes(task.memory_mib.saturating_mul(2)))?;
            }
        }
        Ok(())
    }
}

/// Removes a group and its descendants, which a killed OCI runtime leaves behind. The kernel refuses to remove one that has processes.
fn remove_tree(group: &Path) {
    if fs::remove_dir(group).is_ok() {
        return;
    }
    for entry in fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_tree(&entry.path());
        }
    }
    let _ = fs::remove_dir(group);
}

/// Converts v1 shares (2 to 262144) to a v2 weight (1 to 10000), as the OCI runtime does for containers.
fn weight(shares: u64) -> u64 {
    1 + (shares.clamp(2, 262_144) - 2) * 9999 / 262_142
}

fn quota(cpu_units: u32) -> u64 {
    (u64::from(cpu_units) * PERIOD / 1024).max(MIN_QUOTA)
}

fn bytes(mib: u32) -> String {
    (u64::from(mib) << 20).to_string()
}

/// Reads one line of a file such as memory.stat.
fn counter(text: &str, name: &str) -> Option<u64> {
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value?.trim().parse().ok()
}

fn make(path: &Path) -> Result<(), FileError> {
    fs::create_dir_all(path).map_err(failed("write", path))
}

fn write(path: &Path, text: &str) -> Result<(), FileError> {
    fs::write(path, text).map_err(failed("write", path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_of_killed_containers_are_removed_and_those_of_others_stay() {
        let root = tempfile::tempdir().unwrap();
        for group in ["cpu/dev/a1/a1-0", "cpu/other/b1"] {
            fs::create_dir_all(root.path().join(group)).unwrap();
        }
        Cgroups::below(root.path(), "dev").remove_all();
        assert!(!root.path().join("cpu/dev").exists());
        assert!(root.path().join("cpu/other/b1").exists());
    }

    fn task() -> Definition {
        Definition {
            gpus: [].into(),
            cpu_units: 512,
            memory_mib: 64,
            ..crate::task::fixture::task("a1", &["web"]).definition
        }
    }

    fn file(root: &Path, path: &str) -> String {
        fs::read_to_string(root.join(path)).unwrap()
    }

    #[test]
    fn limits_are_written_as_version_1_wants_them() {
        let root = tempfile::tempdir().unwrap();
        Cgroups::below(root.path(), "rs")
            .limit(&task(), 1024)
            .unwrap();
        assert_eq!(file(root.path(), "cpu/rs/a1/cpu.cfs_quota_us"), "50000");
        assert_eq!(file(root.path(), "cpu/rs/a1/cpu.shares"), "1024");
        let memory = "memory/rs/a1/memory.limit_in_bytes";
        assert_eq!(file(root.path(), memory), "67108864");
    }

    #[test]
    fn limits_are_written_as_version_2_wants_them() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("cgroup.controllers"), "cpu memory").unwrap();
        Cgroups::below(root.path(), "rs")
            .limit(&task(), 1024)
            .unwrap();
        assert_eq!(file(root.path(), "rs/a1/cpu.max"), "50000 100000");
        assert_eq!(file(root.path(), "rs/a1/cpu.weight"), "39");
        assert_eq!(file(root.path(), "rs/a1/memory.max"), "67108864");
        assert_eq!(
            file(root.path(), "rs/cgroup.subtree_control"),
            "+cpu +memory"
        );
    }

    #[test]
    fn removing_the_agents_cgroup_also_removes_orphaned_task_cgroups() {
        let root = tempfile::tempdir().unwrap();
        for group in ["memory/rs/a1", "memory/rs/b2", "cpu/rs/a1", "cpu/other/a1"] {
            fs::create_dir_all(root.path().join(group)).unwrap();
        }
        let groups = Cgroups::below(root.path(), "rs");
        groups.remove(&TaskId::parse("a1").unwrap());
        assert!(!root.path().join("memory/rs/a1").exists());
        assert!(root.path().join("memory/rs/b2").exists());
        groups.remove_all();
        assert!(!root.path().join("memory/rs").exists());
        assert!(root.path().join("cpu/other/a1").exists());
    }

    #[test]
    fn kills_for_memory_are_counted_in_both_versions() {
        assert_eq!(counter("low 0\noom 3\noom_kill 2\n", "oom_kill"), Some(2));
        assert_eq!(
            counter("oom_kill_disable 0\nunder_oom 0\noom_kill 1\n", "oom_kill"),
            Some(1)
        );
        assert_eq!(counter("", "oom_kill"), None);
    }

    #[test]
    fn the_pids_controller_is_detected_in_both_versions() {
        let root = tempfile::tempdir().unwrap();
        let detected = || Cgroups::below(root.path(), "rs").limits_processes();
        assert!(!detected());
        fs::create_dir(root.path().join("pids")).unwrap();
        assert!(detected());
        let controllers = root.path().join("cgroup.controllers");
        fs::write(&controllers, "cpu memory\n").unwrap();
        assert!(!detected());
        fs::write(&controllers, "cpu memory pids\n").unwrap();
        assert!(detected());
    }
}
