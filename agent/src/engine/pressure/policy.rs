//! Decides which task ends when a host runs out of memory or processes.

use crate::engine::disk::Eviction;
use crate::runtime::containerd::Totals;
use crate::task::{OutOfMemory, TaskId};

const MIB: u64 = 1 << 20;

/// The memory and threads of all tasks together.
#[derive(Debug, Clone, Copy)]
pub(super) struct Host {
    /// Its memory limit is at most the host's memory.
    pub(super) tasks: Totals,
    /// The memory that the whole host has left.
    pub(super) available_bytes: u64,
    pub(super) free_swap_bytes: u64,
}

#[derive(Debug, Clone)]
pub(super) struct TaskUse {
    pub(super) task: TaskId,
    pub(super) containers: usize,
    pub(super) memory_bytes: u64,
    pub(super) swap_bytes: u64,
    pub(super) reserved_bytes: u64,
    pub(super) threads: u64,
}

impl Host {
    /// Returns how much more memory the tasks can get.
    pub(super) fn headroom(&self) -> u64 {
        self.tasks
            .memory_limit
            .saturating_sub(self.tasks.memory_bytes)
            .min(self.available_bytes)
            + self.free_swap_bytes
    }

    /// With less headroom, the kernel drops the code of running programs from its cache, and every task stalls.
    fn min_headroom(&self) -> u64 {
        (self.tasks.memory_limit / 20).min(100 * MIB)
    }

    /// If other processes have used up the host's memory, killing small tasks one after another would not help.
    fn tolerated_excess(&self) -> u64 {
        let is_at_limit = self.tasks.memory_bytes + self.min_headroom() > self.tasks.memory_limit;
        if is_at_limit {
            0
        } else {
            2 * self.min_headroom()
        }
    }

    pub(super) fn lacks_memory(&self) -> bool {
        self.headroom() < 2 * self.min_headroom()
    }

    pub(super) fn lacks_threads(&self) -> bool {
        self.tasks.threads >= self.tasks.thread_limit / 10 * 9
    }
}

impl TaskUse {
    /// Leaked memory is the first to be swapped out.
    fn excess(&self) -> i128 {
        self.resident_excess() + i128::from(self.swap_bytes)
    }

    fn resident_excess(&self) -> i128 {
        i128::from(self.memory_bytes) - i128::from(self.reserved_bytes)
    }

    /// Returns the `oom_score_adj` that makes the kernel choose the same task as [`eviction`].
    ///
    /// The kernel kills the process with the largest sum of its own size and this many thousandths of the limit. For the task's largest
    /// process, that sum becomes the task's excess plus a constant. It stays so while that process grows.
    pub(super) fn oom_score(&self, largest_process_bytes: u64, host: &Host) -> i32 {
        let correction = (self.excess() - i128::from(largest_process_bytes)) * 1000
            / i128::from(host.tasks.memory_limit.max(1));
        let base = OutOfMemory::BASE_SCORE;
        base + i32::try_from(correction.clamp(-1000, (1000 - base).into())).unwrap_or(0)
    }
}

pub(super) fn eviction(host: &Host, tasks: &[TaskUse]) -> Option<Eviction> {
    let fork_bomb = tasks
        .iter()
        .max_by_key(|task| task.threads)
        .filter(|task| host.lacks_threads() && task.threads > host.tasks.thread_limit / 4);
    let leak = tasks
        .iter()
        .max_by_key(|task| task.excess())
        .filter(|task| {
            host.headroom() < host.min_headroom() && task.excess() > host.tolerated_excess().into()
        });

    let (task, reason) = if let Some(task) = fork_bomb {
        let (threads, limit) = (task.threads, host.tasks.thread_limit);
        (
            task,
            format!(
                "the host ran out of processes, and this task had {threads} of the {limit} that all tasks share"
            ),
        )
    } else {
        let task = leak?;
        let (used, reserved, threads) = (
            (task.memory_bytes + task.swap_bytes) / MIB,
            task.reserved_bytes / MIB,
            task.threads,
        );
        let cause = if threads >= 500 {
            format!(" in {threads} processes and threads")
        } else {
            String::new()
        };
        (
            task,
            format!(
                "the host ran out of memory, and this task was furthest above its reservation: it used {used} MiB{cause} and reserved {reserved} MiB"
            ),
        )
    };
    Some(Eviction {
        task: task.task.clone(),
        reason,
        delays_successor: false,
    })
}

/// Returns the limit for all tasks together. A host from an earlier version may have promised its reserve to tasks already.
pub(super) fn memory_limit(offered_bytes: u64, tasks: &[TaskUse]) -> u64 {
    offered_bytes.max(tasks.iter().map(|task| task.reserved_bytes).sum())
}

/// Returns how far the tasks together are above their reservations. Each change is a write to the control plane, so small ones are ignored.
pub(super) fn excess_mib(reported: u32, host: &Host, tasks: &[TaskUse]) -> u32 {
    let excess =
        u64::try_from(tasks.iter().map(TaskUse::resident_excess).sum::<i128>()).unwrap_or(0) / MIB;
    let is_news =
        excess == 0 || excess.abs_diff(reported.into()) > host.tasks.memory_limit / MIB / 32;
    if is_news {
        u32::try_from(excess).unwrap_or(u32::MAX)
    } else {
        reported
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(name: &str, used_mib: u64, reserved_mib: u64) -> TaskUse {
        TaskUse {
            task: TaskId::parse(name).unwrap(),
            containers: 1,
            swap_bytes: 0,
            memory_bytes: used_mib * MIB,
            reserved_bytes: reserved_mib * MIB,
            threads: 1,
        }
    }

    /// Returns a host on which tasks can have 1,000 MiB and 1,000 threads.
    fn host(tasks: &[TaskUse]) -> Host {
        Host {
            tasks: Totals {
                memory_bytes: tasks.iter().map(|task| task.memory_bytes).sum(),
                memory_limit: 1000 * MIB,
                threads: tasks.iter().map(|task| task.threads).sum(),
                thread_limit: 1000,
                swap_bytes: 0,
            },
            available_bytes: 4000 * MIB,
            free_swap_bytes: 0,
        }
    }

    #[test]
    fn the_task_furthest_above_its_reservation_ends_and_not_the_largest() {
        let tasks = [task("db", 700, 750), task("a", 100, 64), task("b", 170, 64)];

        let evicted = eviction(&host(&tasks), &tasks).unwrap();

        assert_eq!(evicted.task.as_str(), "b");
        assert!(
            evicted
                .reason
                .ends_with("it used 170 MiB and reserved 64 MiB")
        );
    }

    #[test]
    fn no_task_ends_within_its_reservation_or_while_memory_or_swap_is_left() {
        let (within, above) = ([task("db", 990, 1000)], [task("a", 990, 64)]);
        let with_swap = Host {
            free_swap_bytes: 500 * MIB,
            ..host(&above)
        };

        assert!(host(&within).lacks_memory() && eviction(&host(&within), &within).is_none());
        assert!(eviction(&host(&[task("a", 900, 64)]), &above).is_none());
        assert!(eviction(&with_swap, &above).is_none());
    }

    #[test]
    fn a_shortage_of_the_whole_host_ends_only_a_large_excess_which_includes_swap() {
        let tasks = [
            task("db", 150, 64),
            TaskUse {
                swap_bytes: 900 * MIB,
                ..task("a", 10, 64)
            },
        ];
        let host = Host {
            available_bytes: 0,
            ..host(&tasks)
        };

        assert!(eviction(&host, &tasks[..1]).is_none());
        assert_eq!(eviction(&host, &tasks).unwrap().task.as_str(), "a");
    }

    #[test]
    fn the_kernel_ranks_tasks_by_their_excess_however_many_processes_they_have() {
        let badness = |task: TaskUse, largest_mib: u16| {
            i32::from(largest_mib) + task.oom_score(u64::from(largest_mib) * MIB, &host(&[]))
        };

        let ranked = [
            badness(task("db", 700, 750), 700),
            badness(task("a", 100, 64), 100),
            badness(task("b", 170, 64), 5),
        ];

        assert_eq!(ranked, [450, 536, 606]);
    }

    #[test]
    fn a_fork_bomb_ends_but_many_ordinary_tasks_do_not() {
        let with = |threads| TaskUse {
            threads,
            ..task("a", 10, 64)
        };
        let (bomb, ordinary) = ([with(50), with(900)], vec![with(95); 10]);

        assert!(
            eviction(&host(&bomb), &bomb)
                .unwrap()
                .reason
                .contains("900 of the 1000")
        );
        assert!(host(&ordinary).lacks_threads() && eviction(&host(&ordinary), &ordinary).is_none());
    }

    #[test]
    fn the_limit_covers_all_reservations() {
        assert_eq!(memory_limit(900 * MIB, &[task("db", 1, 500)]), 900 * MIB);
        assert_eq!(memory_limit(900 * MIB, &[task("db", 1, 980)]), 980 * MIB);
    }

    #[test]
    fn unused_reservations_offset_the_excess_and_small_changes_are_not_reported() {
        let excess = |reported, used| {
            excess_mib(
                reported,
                &host(&[]),
                &[task("db", 100, 200), task("a", used, 64)],
            )
        };

        assert_eq!(
            [
                excess(0, 180),
                excess(0, 364),
                excess(200, 380),
                excess(20, 100)
            ],
            [0, 200, 200, 0]
        );
    }
}
