//! Keeps tasks from using up the host's memory, processes and connection table.
//!
//! The totals are cheap to read, and are read more often as memory gets scarce. Single tasks are measured every few seconds, after a
//! change, and during a shortage. A leak that outruns the monitor meets the kernel's OOM killer, whose scores the monitor keeps current.

mod kernel;
mod policy;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use procfs::{Current as _, Meminfo};
use roadstead_client::proto::agent::{DesiredTask, HostLoad, TaskReport};
use roadstead_client::tick;
use roadstead_client::with_causes;
use tokio::sync::{mpsc, watch};
use tracing::{debug, warn};

use super::disk::Eviction;
use crate::host::machine::{reserve_mib, total_mib};
use crate::network::flows;
use crate::runtime::containerd::Cgroups;
use crate::subnet::Subnet;
use crate::task::{ContainerId, Desired, OutOfMemory, TaskId};
use kernel::sysctl;
use policy::{Host, TaskUse};

const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// A shortage is over once it has not shown for this long.
const RECOVERY_TIME: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(crate) struct Monitor {
    pub(crate) cgroups: Cgroups,
    /// The agent's `memory` setting, which overrides the reserve.
    pub(crate) memory_mib: Option<u32>,
    pub(crate) subnet: Option<Subnet>,
    pub(crate) desired: watch::Receiver<Desired>,
    pub(crate) report: watch::Receiver<TaskReport>,
    pub(crate) evictions: mpsc::Sender<Eviction>,
    pub(crate) load: watch::Sender<HostLoad>,
}

/// The state between polls.
#[derive(Debug, Default)]
struct History {
    measured_at: Option<Instant>,
    /// When memory, threads and connections were last short.
    short_at: [Option<Instant>; 3],
    /// When a full connection table was last read without finding a task to blame.
    searched_at: Option<Instant>,
    excess_mib: u32,
    memory_limit: u64,
    thread_limit: u64,
    /// The inputs of each task's OOM score when it was last written.
    scored: BTreeMap<TaskId, (u64, u64)>,
    killed_by_kernel: BTreeSet<String>,
    /// No other task is evicted until this one has freed its memory.
    evicted: Option<(TaskId, Instant)>,
}

impl Monitor {
    pub(crate) async fn run(self) {
        let mut state = (self, History::default());
        loop {
            let poll =
                roadstead_client::spawn_blocking(move || (state.0.poll(&mut state.1), state));
            let Ok((pause, polled)) = poll.await else {
                return;
            };
            state = polled;
            tick::wait(pause).await;
        }
    }

    /// Returns the pause before the next poll.
    fn poll(&mut self, history: &mut History) -> Duration {
        let lacks_connections = self.relieve_connections(history);
        let now = Instant::now();
        let (Some(tasks), Ok(memory)) = (self.cgroups.totals(None), Meminfo::current()) else {
            return Duration::from_secs(1);
        };
        let host = kernel::host(tasks, &memory);
        let mut is_short = [host.lacks_memory(), host.lacks_threads(), lacks_connections];

        let is_due = history
            .measured_at
            .is_none_or(|at| now - at >= MEASURE_INTERVAL);
        if is_due && host.headroom() < host.tasks.memory_limit / 2 {
            // A process also grows through mapped files, which the inputs of a score do not show.
            history.scored.clear();
        }
        if is_due || is_short[..2].contains(&true) || self.report.has_changed().unwrap_or(false) {
            let report = self.report.borrow_and_update().clone();
            is_short[0] |= history.notes_kernel_kill(&report);
            if let Some(tasks) = self.measure(&report) {
                self.evict(history, &host, &tasks);
                self.limit(history, &host, &tasks, total_mib(&memory));
                self.score(history, &host, &tasks);
                history.excess_mib = policy::excess_mib(history.excess_mib, &host, &tasks);
                history.measured_at = Some(now);
            }
        }

        for (at, is_short) in history.short_at.iter_mut().zip(is_short) {
            *at = if is_short {
                Some(now)
            } else {
                at.filter(|at| now - *at < RECOVERY_TIME)
            };
        }
        let [lacks_memory, lacks_processes, lacks_connections] =
            history.short_at.map(|at| at.is_some());
        self.load.send_replace(HostLoad {
            excess_memory_mib: history.excess_mib,
            lacks_memory,
            lacks_processes,
            lacks_connections,
        });

        // A millisecond for each free MiB keeps up with a leak of 1 GiB a second. Polling takes at most a fifth of the time.
        Duration::from_millis((host.headroom() >> 20).clamp(100, 1000))
            .max(MEASURE_INTERVAL.min(4 * now.elapsed()))
    }

    /// Returns `None` until the control plane has sent the reservations. The limits and scores of the previous agent stay until then.
    fn measure(&self, report: &TaskReport) -> Option<Vec<TaskUse>> {
        let desired = self.desired.borrow().clone()?;
        let reserved = BTreeMap::from_iter(
            desired
                .iter()
                .map(|task| (&task.task_id, reserved_bytes(task))),
        );

        let live = report
            .tasks
            .iter()
            .filter(|task| task.last_status != "STOPPED");
        let measured = live.filter_map(|observed| {
            let task = TaskId::parse(&observed.task_id)?;
            let totals = self.cgroups.totals(Some(&task))?;
            Some(TaskUse {
                task,
                containers: observed.containers.len(),
                memory_bytes: totals.memory_bytes,
                reserved_bytes: reserved
                    .get(&observed.task_id)
                    .copied()
                    .unwrap_or(totals.memory_bytes),
                threads: totals.threads,
                swap_bytes: totals.swap_bytes,
            })
        });
        Some(measured.collect())
    }

    fn evict(&self, history: &mut History, host: &Host, tasks: &[TaskUse]) {
        history.evicted.take_if(|(evicted, at)| {
            at.elapsed() > RECOVERY_TIME || tasks.iter().all(|task| task.task != *evicted)
        });
        if history.evicted.is_none()
            && let Some(eviction) = policy::eviction(host, tasks)
        {
            let task = eviction.task.clone();
            history.evicted = self
                .evictions
                .try_send(eviction)
                .ok()
                .map(|()| (task, Instant::now()));
        }
    }

    /// A limit waits until the tasks are clearly below it, so that an upgrade of the agent ends none of them.
    fn limit(&self, history: &mut History, host: &Host, tasks: &[TaskUse], total_mib: u32) {
        let offered_mib = (total_mib - reserve_mib(total_mib)).max(self.memory_mib.unwrap_or(0));
        let bytes = policy::memory_limit(u64::from(offered_mib) << 20, tasks);
        if bytes != history.memory_limit
            && (bytes >= host.tasks.memory_limit || host.tasks.memory_bytes < bytes / 10 * 9)
        {
            match self.cgroups.limit_total_memory(bytes) {
                Ok(()) => history.memory_limit = bytes,
                Err(error) => warn!(
                    error = with_causes(&error),
                    "cannot keep a memory reserve for the system"
                ),
            }
        }

        let threads = sysctl("kernel/pid_max")
            .min(sysctl("kernel/threads-max"))
            .unwrap_or(0)
            / 4
            * 3;
        if threads != history.thread_limit && host.tasks.threads < threads / 10 * 8 {
            match self.cgroups.limit_total_threads(threads) {
                Ok(()) => history.thread_limit = threads,
                // The OCI runtime creates this cgroup with the first container.
                Err(error) => debug!(
                    error = with_causes(&error),
                    "cannot limit the processes of all tasks"
                ),
            }
        }
    }

    fn score(&self, history: &mut History, host: &Host, tasks: &[TaskUse]) {
        let inputs = |task: &TaskUse| {
            (
                task.memory_bytes * 200 / host.tasks.memory_limit.max(1),
                task.threads,
            )
        };
        for task in tasks
            .iter()
            .filter(|task| history.scored.get(&task.task) != Some(&inputs(task)))
        {
            let containers = (0..task.containers).map(|index| ContainerId::new(&task.task, index));
            let processes = Vec::from_iter(containers.flat_map(|id| self.cgroups.processes(&id)));
            let largest = processes
                .iter()
                .copied()
                .filter_map(kernel::process_bytes)
                .max();
            let score = task.oom_score(largest.unwrap_or(0), host);

            for process in processes {
                kernel::set_oom_score(process, score);
            }
        }
        history.scored = tasks
            .iter()
            .map(|task| (task.task.clone(), inputs(task)))
            .collect();
    }

    /// Returns whether the connection table is nearly full. If one task has opened most of the connections, it loses some of them.
    fn relieve_connections(&self, history: &mut History) -> bool {
        let (Some(count), Some(max @ 1..)) = (
            sysctl("net/netfilter/nf_conntrack_count"),
            sysctl("net/netfilter/nf_conntrack_max"),
        ) else {
            return false;
        };
        if count >= max / 100 * 98
            && history
                .searched_at
                .is_none_or(|at| at.elapsed() > RECOVERY_TIME)
        {
            history.searched_at = Some(Instant::now());
            let own = BTreeSet::from_iter(
                self.report
                    .borrow()
                    .tasks
                    .iter()
                    .filter_map(|task| task.address().parse::<Ipv4Addr>().ok()),
            );
            match flows::shed(&|address| {
                own.contains(&address)
                    || self.subnet.is_some_and(|subnet| {
                        Subnet::around(address, subnet.prefix()) == Some(subnet)
                    })
            }) {
                Ok(Some(address)) => {
                    history.searched_at = None;
                    warn!(%address, "the connection table is full, so the task that filled it has lost some connections");
                }
                Ok(None) => {}
                Err(error) => warn!(%error, "cannot read the full connection table"),
            }
        }
        count >= max / 10 * 9
    }
}

impl History {
    /// Returns whether the kernel has killed a task for the host's shortage since the last report.
    fn notes_kernel_kill(&mut self, report: &TaskReport) -> bool {
        let killed = report.tasks.iter().filter(|task| {
            task.containers
                .iter()
                .any(|container| container.reason == OutOfMemory::Host.reason())
        });
        let before = std::mem::replace(
            &mut self.killed_by_kernel,
            killed.map(|task| task.task_id.clone()).collect(),
        );
        !self.killed_by_kernel.is_subset(&before)
    }
}

fn reserved_bytes(task: &DesiredTask) -> u64 {
    let containers = task.containers.iter().filter_map(|container| {
        u64::try_from(container.memory_reservation.or(container.memory)?).ok()
    });
    let mib = if task.memory_mib > 0 {
        task.memory_mib.into()
    } else {
        containers.sum::<u64>()
    };
    mib << 20
}
