//! Keeps a task from serving clients after its volume may have failed over to another host.
//!
//! A task whose volume has automatic failover holds a lease. When the lease expires, the task is paused, and it resumes if the lease is
//! renewed. A task whose volume has failed over is killed, because a graceful stop would let it acknowledge more writes. So is a
//! paused task that the control plane does not know, because a restored backup may have forgotten its failover.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{DesiredTask, DesiredVolumes, RenewLeasesRequest};
use roadstead_client::{ControlPlane, durable};
use rustix::time::{ClockId, clock_gettime};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::runtime::containerd::Freezer;
use crate::task::{Desired, TaskId};

const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Fencing {
    /// The end of each task's lease, in seconds since boot.
    expiries: Mutex<BTreeMap<String, u64>>,
    /// Keeps the leases for the next agent. Like the containers, it does not survive a reboot.
    file: PathBuf,
}

impl Fencing {
    pub(crate) fn load(file: PathBuf) -> Self {
        let stored = std::fs::read(&file)
            .ok()
            .and_then(|text| serde_json::from_slice(&text).ok());
        Self {
            expiries: Mutex::new(stored.unwrap_or_default()),
            file,
        }
    }

    pub(crate) async fn enforce(
        &self,
        freezer: &Freezer,
        listener: &crate::network::peers::Listener,
        volumes: watch::Receiver<Option<DesiredVolumes>>,
        mut tasks: watch::Receiver<Desired>,
    ) {
        let mut suspended = BTreeSet::from_iter(freezer.paused_tasks());
        let mut has_opened_port = false;
        loop {
            let expired = BTreeSet::from_iter(
                self.expiries
                    .lock()
                    .iter()
                    .filter(|(_, expiry)| **expiry <= uptime())
                    .filter_map(|(task, _)| TaskId::parse(task)),
            );
            for task in expired.union(&suspended) {
                match (expired.contains(task), suspended.contains(task)) {
                    (true, false) => {
                        warn!(%task, "pausing a task, because the control plane is unreachable and its volume may fail over");
                    }
                    (false, _) => info!(%task, "the task is no longer paused"),
                    (true, true) => {}
                }
                freezer.set_suspended(task, expired.contains(task));
            }
            // The host that takes over asks whether the tasks are paused.
            if !expired.is_empty() && !std::mem::replace(&mut has_opened_port, true) {
                listener.open();
            }
            suspended = expired;
            // The session sends a set's volumes before its tasks.
            match timeout(CHECK_INTERVAL, tasks.changed()).await {
                Ok(Ok(())) => {
                    let tasks = tasks.borrow_and_update().clone();
                    if let (Some(volumes), Some(tasks)) = (&*volumes.borrow(), tasks) {
                        kill_unknown(freezer, &suspended, &tasks);
                        self.accept(freezer, volumes);
                    }
                }
                Ok(Err(_)) => return,
                Err(_) => {}
            }
        }
    }

    fn accept(&self, freezer: &Freezer, desired: &DesiredVolumes) {
        for task in desired
            .fenced_tasks
            .iter()
            .filter_map(|task| TaskId::parse(task))
        {
            warn!(%task, "killing a task whose volume has failed over; its files are kept");
            freezer.kill(&task);
        }
        // This message may have been delayed, so it starts and shortens leases but extends none.
        self.update(|old| {
            desired
                .leases
                .iter()
                .map(|(task, seconds)| {
                    (
                        task.clone(),
                        (uptime() + seconds).min(old.get(task).copied().unwrap_or(u64::MAX)),
                    )
                })
                .collect()
        });
    }

    pub(crate) async fn renew(&self, control_plane: &ControlPlane, container_instance_id: &str) {
        let mut connection = None;
        loop {
            if !self.expiries.lock().is_empty() {
                let sent_at = uptime();
                let call = async {
                    let mut client = match connection.take() {
                        Some(client) => client,
                        None => AgentSessionClient::new(control_plane.connect().await.ok()?),
                    };
                    let response = client
                        .renew_leases(RenewLeasesRequest {
                            container_instance_id: container_instance_id.to_owned(),
                        })
                        .await
                        .ok()?;
                    connection = Some(client);
                    Some(response.into_inner().leases)
                };
                // The session logs why the control plane is unreachable.
                if let Ok(Some(leases)) = timeout(RENEWAL_TIMEOUT, Box::pin(call)).await {
                    self.update(|old| {
                        old.iter()
                            .map(|(task, expiry)| {
                                (
                                    task.clone(),
                                    leases
                                        .get(task)
                                        .map_or(*expiry, |seconds| sent_at + seconds),
                                )
                            })
                            .collect()
                    });
                }
            }
            sleep(RENEWAL_INTERVAL).await;
        }
    }

    fn update(&self, next: impl FnOnce(&BTreeMap<String, u64>) -> BTreeMap<String, u64>) {
        let mut expiries = self.expiries.lock();
        let next = next(&expiries);
        if next != *expiries
            && let Err(error) =
                durable::replace_with(&self.file, |file| Ok(serde_json::to_writer(file, &next)?))
        {
            warn!(%error, "cannot save the leases of tasks");
        }
        *expiries = next;
    }
}

fn kill_unknown(freezer: &Freezer, paused: &BTreeSet<TaskId>, desired: &[DesiredTask]) {
    for task in paused {
        let id = task.to_string();
        if desired.iter().all(|known| known.task_id != id) {
            warn!(%task, "killing a paused task that the control plane does not know; its files are kept");
            freezer.kill(task);
        }
    }
}

/// This clock keeps running while the host is suspended.
fn uptime() -> u64 {
    clock_gettime(ClockId::Boottime).tv_sec.unsigned_abs()
}
