//! Keeps tasks from filling the host's disk, which a server may share.
//!
//! The monitor reads the free space more often as it gets scarce, and measures the tasks only every few seconds or when space is
//! low. `policy` decides which tasks to evict.

mod policy;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use roadstead_client::proto::agent::TaskReport;
use roadstead_client::tick;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tracing::{info, warn};

pub(crate) use crate::host::size::directory_size;
use crate::runtime::containerd::Containerd;
use crate::task::{ContainerId, Desired, TaskId};
use crate::volumes::Volumes;
pub(crate) use policy::Eviction;
use policy::{Space, Usage};

const MEASURE_INTERVAL: Duration = Duration::from_secs(10);
/// The time limit for measuring a task volume or a writable layer. After it, the partial total is used.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Monitor {
    pub(crate) runtime: Arc<Containerd>,
    pub(crate) data_dir: PathBuf,
    pub(crate) volumes: Volumes,
    pub(crate) desired: watch::Receiver<Desired>,
    pub(crate) report: watch::Receiver<TaskReport>,
    pub(crate) evictions: mpsc::Sender<Eviction>,
    pub(crate) pressure: watch::Sender<bool>,
}

impl Monitor {
    pub(crate) async fn run(self) {
        let layers = self.runtime.layer_directory().await;
        // Each task's usage when there was last enough space.
        let mut baseline = None;
        let (mut routine_at, mut urgent_at) = (Instant::now(), Instant::now());
        let (mut pause, mut writable_layers) = (policy::MIN_POLL_INTERVAL, BTreeMap::new());
        loop {
            tick::wait(pause).await;
            let disks = layers
                .iter()
                .chain([&self.data_dir])
                .filter_map(|path| space(path));
            let Some(space) = disks.min_by_key(|space| space.headroom()) else {
                continue;
            };
            pause = space.poll_interval();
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
            let usage = self.measure(baseline.as_ref(), &mut writable_layers).await;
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

    /// `known` holds the writable layers of the last measurement, because asking the runtime costs more than walking a small layer.
    async fn measure(
        &self,
        baseline: Option<&BTreeMap<TaskId, u64>>,
        known: &mut BTreeMap<ContainerId, PathBuf>,
    ) -> Vec<Usage> {
        let report = self.report.borrow().clone();
        let live = report
            .tasks
            .iter()
            .filter(|task| task.last_status != "STOPPED");
        let (mut before, mut tasks) = (std::mem::take(known), Vec::new());
        for observed in live {
            let Some(task) = TaskId::parse(&observed.task_id) else {
                continue;
            };
            let mut layers = Vec::new();
            for id in (0..observed.containers.len()).map(|index| ContainerId::new(&task, index)) {
                let layer = match before.remove(&id) {
                    Some(layer) => Some(layer),
                    None => self.runtime.writable_layer(&id).await,
                };
                layers.extend(layer.map(|layer| (id, layer)));
            }
            tasks.push(TaskFiles {
                volumes: self.volumes.of_task(&task),
                task,
                layers,
            });
        }

        let measured = roadstead_client::spawn_blocking(|| {
            Vec::from_iter(tasks.into_iter().map(TaskFiles::measure))
        });
        let measured = measured.await.unwrap_or_default();

        let desired = self.desired.borrow().clone().unwrap_or_default();
        let limits: BTreeMap<_, _> = desired
            .iter()
            .map(|task| (task.task_id.as_str(), task))
            .collect();
        let mut usage = Vec::new();
        for (TaskFiles { task, layers, .. }, bytes, volumes) in measured {
            known.extend(layers);
            let limits = limits.get(task.as_str());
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

/// The directories that count towards a task's ephemeral storage.
struct TaskFiles {
    task: TaskId,
    volumes: PathBuf,
    layers: Vec<(ContainerId, PathBuf)>,
}

impl TaskFiles {
    /// Returns the total bytes, and those of each volume. It drops the layers that no longer exist, because a repeated launch has a new one.
    fn measure(mut self) -> (Self, u64, Vec<(String, u64)>) {
        let deadline = || std::time::Instant::now() + MEASURE_TIMEOUT;
        let volumes_deadline = deadline();
        let entries = std::fs::read_dir(&self.volumes)
            .into_iter()
            .flatten()
            .flatten();
        let volumes = Vec::from_iter(entries.map(|entry| {
            let name = entry.file_name().to_string_lossy().into_owned();
            (name, directory_size(&entry.path(), volumes_deadline).bytes)
        }));

        self.layers.retain(|(_, layer)| layer.exists());
        let layers = self
            .layers
            .iter()
            .map(|(_, layer)| directory_size(layer, deadline()).bytes);
        let bytes = layers.chain(volumes.iter().map(|(_, bytes)| *bytes)).sum();
        (self, bytes, volumes)
    }
}

fn space(directory: &Path) -> Option<Space> {
    let disk = statvfs(directory).ok()?;
    Some(Space {
        free: disk.blocks_available() * disk.fragment_size(),
        total: disk.blocks() * disk.fragment_size(),
    })
}
