//! Keeps tasks from filling the host's disk, which a server may share.
//!
//! The monitor reads the free space ten times a second, which is cheap, and measures the tasks only every few seconds or when space is
//! low. `policy` decides which tasks to evict.

mod policy;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use roadstead_client::proto::agent::TaskReport;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

pub(crate) use crate::host::size::directory_size;
use crate::runtime::Runtime;
use crate::task::{ContainerId, Desired, TaskId};
use crate::volumes::Volumes;
pub(crate) use policy::Eviction;
use policy::{Space, Usage};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// The time limit for measuring a task volume. After it, the partial total is used.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Monitor<R> {
    pub(crate) runtime: Arc<R>,
    pub(crate) data_dir: PathBuf,
    pub(crate) volumes: Volumes,
    pub(crate) desired: watch::Receiver<Desired>,
    pub(crate) report: watch::Receiver<TaskReport>,
    pub(crate) evictions: mpsc::Sender<Eviction>,
    pub(crate) pressure: watch::Sender<bool>,
}

impl<R: Runtime> Monitor<R> {
    pub(crate) async fn run(self) {
        let layers = self.runtime.layer_directory().await;
        // Each task's usage when there was last enough space.
        let mut baseline = None;
        let (mut routine_at, mut urgent_at) = (Instant::now(), Instant::now());
        loop {
            sleep(POLL_INTERVAL).await;
            let disks = layers
                .iter()
                .chain([&self.data_dir])
                .filter_map(|path| space(path));
            let Some(space) = disks.min_by_key(|space| space.headroom()) else {
                continue;
            };
            self.note_pressure(space);
            let began = Instant::now();
            if began
                < if space.is_low() {
                    urgent_at
                } else {
                    routine_at
                }
            {
                continue;
            }
            let usage = self.measure(baseline.as_ref()).await;
            for eviction in policy::evictions(space, &usage) {
                if self.evictions.send(eviction).await.is_err() {
                    return;
                }
            }
            if !space.is_low() || baseline.is_none() {
                baseline = Some(
                    usage
                        .into_iter()
                        .map(|usage| (usage.task, usage.bytes))
                        .collect(),
                );
            }
            // Measuring takes at most a tenth of the time, or a third while space is low.
            let took = began.elapsed();
            routine_at = began + MEASURE_INTERVAL.max(10 * took);
            urgent_at = began + 3 * took.min(MEASURE_INTERVAL);
        }
    }

    fn note_pressure(&self, space: Space) {
        let before = *self.pressure.borrow();
        let (pressure, free_mib) = (space.is_under_pressure(before), space.free >> 20);
        match (before, pressure) {
            (false, true) => warn!(
                free_mib,
                "the disk is nearly full, so this host takes no new tasks"
            ),
            (true, false) => info!(free_mib, "the disk has space again"),
            (false, false) | (true, true) => return,
        }
        self.pressure.send_replace(pressure);
    }

    async fn measure(&self, baseline: Option<&BTreeMap<TaskId, u64>>) -> Vec<Usage> {
        let report = self.report.borrow().clone();
        let desired = self.desired.borrow().clone().unwrap_or_default();
        let limits: BTreeMap<_, _> = desired.iter().map(|task| (&task.task_id, task)).collect();
        let mut usage = Vec::new();
        for observed in report
            .tasks
            .iter()
            .filter(|task| task.last_status != "STOPPED")
        {
            let Some(task) = TaskId::parse(&observed.task_id) else {
                continue;
            };
            let directory = self.volumes.of_task(&task);
            let volumes = roadstead_client::spawn_blocking(move || measure_volumes(&directory));
            let volumes = volumes.await.unwrap_or_default();
            let mut bytes: u64 = volumes.iter().map(|(_, bytes)| bytes).sum();
            let limits = limits.get(&observed.task_id);
            for index in 0..observed.containers.len() {
                bytes += self
                    .runtime
                    .layer_size(&ContainerId::new(&task, index))
                    .await
                    .unwrap_or(0);
            }
            usage.push(Usage {
                bytes,
                // A task that a new agent finds may have been this large for a long time.
                earlier_bytes: baseline.map_or(bytes, |all| all.get(&task).copied().unwrap_or(0)),
                limit_gib: limits.map(|task| task.ephemeral_storage_gib),
                sized_volume: volumes
                    .iter()
                    .find_map(|(name, bytes)| Some((*bytes, *limits?.volume_sizes_gib.get(name)?))),
                task,
            });
        }
        usage
    }
}

/// Returns the name and the used bytes of each volume in a task's directory.
fn measure_volumes(directory: &Path) -> Vec<(String, u64)> {
    let deadline = std::time::Instant::now() + MEASURE_TIMEOUT;
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    Vec::from_iter(entries.map(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        (name, directory_size(&entry.path(), deadline).bytes)
    }))
}

fn space(directory: &Path) -> Option<Space> {
    let disk = statvfs(directory).ok()?;
    Some(Space {
        free: disk.blocks_available() * disk.fragment_size(),
        total: disk.blocks() * disk.fragment_size(),
    })
}
