//! Decides when a disk is too full, and which tasks are to blame.

use std::time::Duration;

use crate::task::TaskId;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// Matches Fargate's default ephemeral storage.
const MIN_DEFAULT_LIMIT: u64 = 20 * GIB;

pub(super) const MIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A task to kill, with the reason that its user sees.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Eviction {
    pub(crate) task: TaskId,
    pub(crate) reason: String,
    /// Whether the task's replacement waits, because it would probably do the same at once.
    pub(crate) delays_successor: bool,
}

/// A file system, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Space {
    pub(super) free: u64,
    pub(super) total: u64,
}

/// The disk space used by a task's writable layers and task volumes.
#[derive(Debug)]
pub(super) struct Usage {
    pub(super) task: TaskId,
    pub(super) bytes: u64,
    /// The usage when the disk last had enough space.
    pub(super) earlier_bytes: u64,
    /// 0 is the default. `None` until the control plane has sent the task, because its limit may be above the default.
    pub(super) limit_gib: Option<u32>,
    /// The part of `bytes` that is in a volume with its own size, and that size in GiB.
    pub(super) sized_volume: Option<(u64, u32)>,
}

impl Space {
    /// Returns the space that tasks must leave to servers, the agent and the rest of the host.
    fn reserve(self) -> u64 {
        (self.total / 10).min(GIB)
    }

    /// Orders file systems by how close they are to their reserve.
    pub(super) fn headroom(self) -> i128 {
        i128::from(self.free) - i128::from(self.reserve())
    }

    /// A millisecond for each 8 MiB keeps up with tasks that write 8 GiB a second.
    pub(super) fn poll_interval(self) -> Duration {
        let spare = self.free.saturating_sub(2 * self.reserve());
        Duration::from_millis(spare / (8 * MIB)).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL)
    }

    pub(super) fn is_low(self) -> bool {
        self.free < self.reserve()
    }

    /// Pressure ends later than it begins, so that it does not flap.
    pub(super) fn is_under_pressure(self, was_under_pressure: bool) -> bool {
        let halves = if was_under_pressure { 4 } else { 3 };
        self.free < self.reserve() * halves / 2
    }

    fn limit(self, gib: u32) -> u64 {
        match gib {
            0 => (self.total / 2).max(MIN_DEFAULT_LIMIT),
            gib => u64::from(gib) * GIB,
        }
    }
}

/// Returns the tasks that exceed their limit and, if space is low, those that are using it up.
///
/// When something else fills the disk, such as a database's volume, killing small or steady tasks would cause an outage and free little.
/// The largest steady task goes only when almost no space is left.
pub(super) fn evictions(space: Space, tasks: &[Usage]) -> Vec<Eviction> {
    let is_large = |task: &&Usage| space.is_low() && task.bytes >= space.reserve() / 8;
    let large = || tasks.iter().filter(is_large);
    let mut offenders: Vec<&Usage> = large()
        .filter(|task| task.bytes >= task.earlier_bytes + MIB)
        .collect();
    if offenders.is_empty() && space.free < space.reserve() / 8 {
        offenders.extend(large().max_by_key(|task| task.bytes));
    }
    let evict = |task: &Usage| {
        let used = task.bytes / MIB;
        let limit = task.limit_gib.map(|gib| space.limit(gib));
        let (in_volume, volume_gib) = task.sized_volume.unwrap_or_default();
        let reason = if in_volume > u64::from(volume_gib) * GIB {
            format!(
                "the task wrote {} MiB to a volume of {volume_gib} GiB. Raise sizeInGiB in volumeConfigurations",
                in_volume / MIB
            )
        } else if let Some(limit) = limit.filter(|limit| task.bytes - in_volume > *limit) {
            let used = used - in_volume / MIB;
            format!(
                "the task wrote {used} MiB to its own file systems, and its limit is {} GiB. Raise ephemeralStorage, or store the data in a shared volume",
                limit / GIB
            )
        } else if offenders.iter().any(|offender| offender.task == task.task) {
            format!(
                "the task wrote {used} MiB to its own file systems, and its host had only {} MiB of disk space left",
                space.free / MIB
            )
        } else {
            return None;
        };
        Some(Eviction {
            delays_successor: true,
            task: task.task.clone(),
            reason,
        })
    };
    tasks.iter().filter_map(evict).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(free_mib: u64) -> Space {
        Space {
            free: free_mib * MIB,
            total: 100 * GIB,
        }
    }

    fn task(name: &str, earlier_mib: u64, mib: u64) -> Usage {
        Usage {
            task: TaskId::parse(name).unwrap(),
            bytes: mib * MIB,
            earlier_bytes: earlier_mib * MIB,
            limit_gib: Some(0),
            sized_volume: None,
        }
    }

    fn evicted(space: Space, tasks: &[Usage]) -> Vec<String> {
        evictions(space, tasks)
            .iter()
            .map(|eviction| eviction.task.to_string())
            .collect()
    }

    #[test]
    fn a_fuller_disk_is_polled_more_often() {
        let pause = |free_gib| {
            Space {
                free: free_gib * GIB,
                total: 100 * GIB,
            }
            .poll_interval()
            .as_millis()
        };
        assert_eq!([0, 2, 4, 50].map(pause), [100, 100, 256, 1000]);
    }

    #[test]
    fn a_task_is_evicted_above_its_own_limit_or_half_of_the_disk() {
        let limited = |limit_gib| {
            [Usage {
                limit_gib,
                ..task("a", 0, 60_000)
            }]
        };
        assert!(evicted(disk(30_000), &[task("a", 0, 50_000)]).is_empty());
        assert!(evicted(disk(30_000), &limited(Some(80))).is_empty());
        assert!(evicted(disk(30_000), &limited(None)).is_empty());
        let [eviction] = evictions(disk(30_000), &limited(Some(0)))
            .try_into()
            .unwrap();
        assert!(
            eviction.reason.contains("60000 MiB") && eviction.reason.contains("limit is 50 GiB")
        );
    }

    #[test]
    fn a_volume_with_a_size_has_its_own_limit() {
        let reason = |volume_mib: u64, other_mib: u64| {
            let usage = Usage {
                limit_gib: Some(1),
                sized_volume: Some((volume_mib * MIB, 5)),
                ..task("a", 0, volume_mib + other_mib)
            };
            evictions(disk(30_000), &[usage])
                .pop()
                .map(|eviction| eviction.reason)
        };
        assert_eq!(reason(5000, 1000), None);
        assert!(
            reason(5200, 0)
                .unwrap()
                .contains("5200 MiB to a volume of 5 GiB")
        );
        assert!(reason(10, 1100).unwrap().contains("1100 MiB to its own"));
    }

    #[test]
    fn low_space_evicts_every_large_task_that_grows() {
        let tasks = [
            task("a", 0, 900),
            task("b", 800, 850),
            task("steady", 5000, 5000),
            task("small", 0, 20),
        ];
        assert!(evicted(disk(1100), &tasks).is_empty());
        assert_eq!(evicted(disk(900), &tasks), ["a", "b"]);
    }

    #[test]
    fn a_steady_task_is_evicted_only_from_a_disk_that_is_almost_full() {
        let tasks = [
            task("a", 300, 300),
            task("b", 5000, 5000),
            task("small", 20, 20),
        ];
        assert!(evicted(disk(500), &tasks).is_empty());
        assert_eq!(evicted(disk(50), &tasks), ["b"]);
        assert!(evicted(disk(0), &tasks[2..]).is_empty());
    }

    #[test]
    fn pressure_begins_before_evictions_and_does_not_flap() {
        let pressure = |free_mib, before| disk(free_mib).is_under_pressure(before);
        assert!(pressure(1500, false) && !disk(1500).is_low());
        assert!(!pressure(1800, false) && pressure(1800, true));
        assert!(!pressure(2100, true));
    }
}
