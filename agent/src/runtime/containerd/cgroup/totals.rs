//! Measures whole tasks, and limits all of them together through the agent's parent cgroup.

use std::fs;
use std::path::PathBuf;

use super::{Cgroups, counter, write};
use crate::file::FileError;
use crate::task::{ContainerId, OutOfMemory, TaskId};

/// The use of one task or of all tasks. A missing limit is `u64::MAX`, or nearly.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Totals {
    /// Without cache.
    pub(crate) memory_bytes: u64,
    pub(crate) memory_limit: u64,
    pub(crate) swap_bytes: u64,
    pub(crate) threads: u64,
    pub(crate) thread_limit: u64,
}

impl Cgroups {
    /// Returns `None` while the cgroup does not exist.
    pub(crate) fn totals(&self, task: Option<&TaskId>) -> Option<Totals> {
        let group = self.group(task);
        let statistics = self.read("memory", &group, "memory.stat")?;
        let number = |controller, file| self.number(controller, &group, file);

        Some(Totals {
            memory_bytes: self
                .unreclaimable(number("memory", "memory.current").unwrap_or(0), &statistics),
            memory_limit: number("memory", self.memory_limit_file()).unwrap_or(u64::MAX),
            swap_bytes: counter(&statistics, "total_swap")
                .or_else(|| number("memory", "memory.swap.current"))
                .unwrap_or(0),
            threads: number("pids", "pids.current").unwrap_or(0),
            thread_limit: number("pids", "pids.max").unwrap_or(u64::MAX),
        })
    }

    pub(crate) fn limit_total_memory(&self, bytes: u64) -> Result<(), FileError> {
        write(
            &self.file("memory", &self.parent, self.memory_limit_file()),
            &bytes.to_string(),
        )
    }

    pub(crate) fn limit_total_threads(&self, count: u64) -> Result<(), FileError> {
        write(
            &self.file("pids", &self.parent, "pids.max"),
            &count.to_string(),
        )
    }

    /// Returns why the kernel has killed one of a container's processes, if it has.
    pub(in crate::runtime::containerd) fn out_of_memory(
        &self,
        id: &ContainerId,
    ) -> Option<OutOfMemory> {
        let task = self.group(Some(id.task()));
        let container = format!("{task}/{id}");
        let events = if self.unified {
            "memory.events"
        } else {
            "memory.oom_control"
        };
        let count = |group: &str, name| counter(&self.read("memory", group, events)?, name);
        count(&container, "oom_kill").filter(|kills| *kills > 0)?;

        let has_reached_limit = |group: &str| {
            if self.unified {
                return count(group, "oom") > Some(0);
            }
            let number = |file| self.number("memory", group, file);
            number("memory.max_usage_in_bytes")
                >= number(self.memory_limit_file()).map(|limit| limit - limit / 16)
        };
        Some(
            if has_reached_limit(&container) || has_reached_limit(&task) {
                OutOfMemory::OwnLimit
            } else {
                OutOfMemory::Host
            },
        )
    }

    /// Version 1 does not say which kernel memory is cache, so there only the processes' own memory counts.
    pub(super) fn unreclaimable(&self, current: u64, statistics: &str) -> u64 {
        let sum = |names: &[&str]| {
            names
                .iter()
                .filter_map(|name| counter(statistics, name))
                .sum()
        };
        if self.unified {
            current.saturating_sub(sum(&["active_file", "inactive_file", "slab_reclaimable"]))
        } else {
            sum(&["total_rss", "total_shmem"])
        }
    }

    pub(super) fn group(&self, task: Option<&TaskId>) -> String {
        task.map_or_else(
            || self.parent.clone(),
            |task| format!("{}/{task}", self.parent),
        )
    }

    pub(super) fn read(&self, controller: &str, group: &str, file: &str) -> Option<String> {
        fs::read_to_string(self.file(controller, group, file)).ok()
    }

    fn number(&self, controller: &str, group: &str, file: &str) -> Option<u64> {
        self.read(controller, group, file)?.trim().parse().ok()
    }

    fn file(&self, controller: &str, group: &str, file: &str) -> PathBuf {
        let hierarchy = if self.unified { "" } else { controller };
        self.root.join(hierarchy).join(group).join(file)
    }

    fn memory_limit_file(&self) -> &'static str {
        if self.unified {
            "memory.max"
        } else {
            "memory.limit_in_bytes"
        }
    }
}
