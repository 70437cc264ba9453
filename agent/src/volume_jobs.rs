//! Runs the volume jobs that the control plane assigns to this host, each on a thread of its own.
//!
//! `snapshot`, `relocate` and `restore` are the kinds of job, and `job` is their common state. `repository` opens snapshots on a disk,
//! in a bucket or through `peer_client`. `peer_server` serves the jobs of other hosts. `temporary` takes a snapshot for an archive.

pub(crate) mod fencing;
mod hooks;
mod job;
mod peer_client;
mod peer_server;
mod relocate;
mod repository;
mod restore;
mod snapshot;
pub(crate) mod temporary;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::volume_peer_server::VolumePeerServer;
use roadstead_client::proto::agent::{
    AssignedJob, DesiredVolumes, GetVolumeJobRequest, VolumeJobReports, VolumeJobSpec,
};
use roadstead_client::{ControlPlane, durable, with_causes};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::network::peers;
use crate::runtime::containerd::Containerd;
use crate::task::Desired;
use crate::volumes::{self, Volumes};
use job::Job;
use peer_server::PeerServer;

pub(crate) const CAPABILITY: &str = "roadstead.capability.volume-snapshots";
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
const SPEC_TIMEOUT: Duration = Duration::from_secs(8);
/// A pack has about 8 MiB, unless it holds the listing of a directory with millions of files.
const MAX_MESSAGE_BYTES: usize = 512 << 20;

/// Connects the jobs to the session.
#[derive(Debug, Clone, Default)]
pub(crate) struct Channels {
    pub desired: watch::Sender<Option<DesiredVolumes>>,
    pub reports: watch::Sender<VolumeJobReports>,
}

#[derive(Debug)]
pub(crate) struct Host {
    pub containerd: Arc<Containerd>,
    pub control_plane: ControlPlane,
    pub container_instance_id: String,
    pub name: String,
    pub volumes: Volumes,
    pub aws: roadstead_aws::Client,
    pub tasks: watch::Receiver<Desired>,
    pub channels: Channels,
    pub runtime: tokio::runtime::Handle,
}

impl Host {
    async fn job_spec(&self, id: u64) -> io::Result<VolumeJobSpec> {
        let call = async {
            let mut client = AgentSessionClient::new(
                self.control_plane
                    .connect()
                    .await
                    .map_err(|error| io::Error::other(with_causes(&error)))?,
            );
            let response = client
                .get_volume_job(GetVolumeJobRequest {
                    container_instance_id: self.container_instance_id.clone(),
                    id,
                })
                .await;
            response.map_err(|status| io::Error::other(status.message()))
        };
        let spec = timeout(SPEC_TIMEOUT, Box::pin(call))
            .await
            .map_err(|_| io::Error::other("the control plane did not respond"))??
            .into_inner();
        let is_valid = spec.parts.iter().all(|part| {
            volumes::is_name(&part.name)
                && part
                    .repository
                    .iter()
                    .all(|repository| volumes::is_name(&repository.directory))
        });
        if is_valid {
            Ok(spec)
        } else {
            Err(io::Error::other("the job has an invalid volume name"))
        }
    }

    /// Returns the directory for a job's temporary files. It is deleted when the job ends.
    fn scratch(&self, job: u64) -> PathBuf {
        self.volumes.jobs().join(job.to_string())
    }

    /// Fails if an earlier agent has started the job. Its progress was in memory, and its files may not have reached the disk.
    fn claim(&self, job: u64) -> io::Result<()> {
        let marker = self.scratch(job).join("started");
        if marker.exists() {
            return Err(io::Error::new(
                io::ErrorKind::Interrupted,
                "the agent restarted during the job",
            ));
        }
        durable::replace(&marker, b"")
    }
}

pub(crate) struct Supervisor {
    host: Arc<Host>,
    peer: Arc<PeerServer>,
    jobs: BTreeMap<u64, Arc<Job>>,
    changed: Arc<Notify>,
    cleanup: Option<tokio::task::JoinHandle<()>>,
}

impl Supervisor {
    pub(crate) fn new(host: &Arc<Host>) -> Self {
        Self {
            host: Arc::clone(host),
            peer: Arc::new(PeerServer::new(host)),
            jobs: BTreeMap::new(),
            changed: Arc::default(),
            cleanup: None,
        }
    }

    pub(crate) fn peer_service(&self) -> VolumePeerServer<PeerServer> {
        VolumePeerServer::from_arc(Arc::clone(&self.peer))
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
    }

    pub(crate) async fn run(mut self, listener: &peers::Listener) {
        let mut desired = self.host.channels.desired.subscribe();
        loop {
            let assigned = desired
                .borrow_and_update()
                .as_ref()
                .map(|desired| desired.jobs.clone());
            if assigned.iter().flatten().any(|job| job.is_peer) {
                listener.open();
            }
            let is_active = assigned.is_some_and(|assigned| self.reconcile(&assigned));
            tokio::select! {
                _ = desired.changed() => {}
                () = self.changed.notified() => {}
                () = sleep(REPORT_INTERVAL), if is_active => {}
            }
        }
    }

    /// Returns whether work remains.
    fn reconcile(&mut self, assigned: &[AssignedJob]) -> bool {
        let is_assigned = |id: u64| assigned.iter().any(|job| job.id == id);
        self.peer.retain(is_assigned);
        self.jobs
            .retain(|id, job| is_assigned(*id) || !job.has_ended());
        let cancelled = Vec::from_iter(
            self.jobs
                .iter()
                .filter(|(id, _)| !is_assigned(**id))
                .map(|(_, job)| job),
        );
        cancelled.iter().for_each(|job| job.cancel());
        // A cancelled job may still use the repository or the container that the next one needs.
        let may_start = cancelled.is_empty();
        for job in assigned.iter().filter(|job| may_start && !job.is_peer) {
            self.jobs
                .entry(job.id)
                .or_insert_with(|| Job::start(&self.host, job.id, &self.changed));
        }
        if !self.jobs.is_empty() {
            self.host.channels.reports.send_replace(VolumeJobReports {
                jobs: self.jobs.values().map(|job| job.report()).collect(),
            });
        }

        let in_use = Vec::from_iter(
            assigned
                .iter()
                .map(|job| job.id)
                .chain(self.jobs.keys().copied())
                .map(|id| self.host.scratch(id)),
        );
        let leftover = std::fs::read_dir(self.host.volumes.jobs())
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
            .find(|path| !in_use.contains(path));
        if let Some(path) = leftover.clone().filter(|_| {
            self.cleanup
                .as_ref()
                .is_none_or(tokio::task::JoinHandle::is_finished)
        }) {
            let host = Arc::clone(&self.host);
            self.cleanup = Some(roadstead_client::spawn(async move {
                if let Err(error) = Box::pin(hooks::after(&host, &path)).await {
                    tracing::warn!(%error, "cannot clean up after an interrupted snapshot");
                }
                volumes::remove(&path).await;
                if path.exists() {
                    sleep(Duration::from_mins(1)).await;
                }
            }));
        }
        !in_use.is_empty() || leftover.is_some()
    }
}
