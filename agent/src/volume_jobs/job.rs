//! One running job: its thread, its report and its cancellation.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_client::proto::agent::volume_job_report::State;
use roadstead_client::proto::agent::volume_job_spec::Kind;
use roadstead_client::proto::agent::{VolumeJobPart, VolumeJobReport, VolumeJobSpec};
use roadstead_client::with_causes;
use roadstead_snapshots::{Progress, is_damage};
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::{Host, relocate, repository, restore, snapshot};

#[derive(Debug)]
pub(super) struct Job {
    pub id: u64,
    pub host: Arc<Host>,
    pub progress: Progress,
    report: Mutex<VolumeJobReport>,
    changed: Arc<Notify>,
    pub cancelled: CancellationToken,
}

impl Host {
    /// Runs a future on the agent's runtime, and blocks until it ends.
    pub(super) fn block_on<T: Send + 'static>(
        &self,
        future: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        let task: futures_util::future::BoxFuture<'static, ()> =
            Box::pin(async move { drop(sender.send(future.await)) });
        self.runtime.spawn(task);
        receiver
            .blocking_recv()
            .map_err(|_| io::Error::other("the agent is stopping"))?
    }
}

impl Job {
    pub(super) fn start(host: &Arc<Host>, id: u64, changed: &Arc<Notify>) -> Arc<Self> {
        let job = Arc::new(Self {
            id,
            host: Arc::clone(host),
            progress: Progress::default(),
            report: Mutex::default(),
            changed: Arc::clone(changed),
            cancelled: CancellationToken::new(),
        });
        let running = Arc::clone(&job);
        if let Err(error) = std::thread::Builder::new()
            .name("volume-job".to_owned())
            .spawn(move || running.end(running.run()))
        {
            job.end(Err(error));
        }
        job
    }

    fn run(self: &Arc<Self>) -> io::Result<()> {
        let job = Arc::clone(self);
        let spec = self.wait(async move { job.host.job_spec(job.id).await })?;
        info!(
            job = self.id,
            kind = spec.kind().as_str_name(),
            volume = spec.parts.first().map(|part| &part.name),
            "volume job started"
        );
        match spec.kind() {
            Kind::Snapshot => snapshot::run(self, &spec),
            Kind::Prune => repository::prune(self, &spec),
            Kind::Move => relocate::run(self, &spec),
            Kind::Restore | Kind::Drill => restore::run(self, &spec),
            Kind::Unknown => Err(io::Error::other(
                "the agent is too old for this job; run `ctl upgrade`",
            )),
        }
    }

    fn end(&self, result: io::Result<()>) {
        let Err(error) = result else {
            info!(job = self.id, "volume job finished");
            return self.update(|report| report.set_state(State::Succeeded));
        };
        let state = match error.kind() {
            _ if is_damage(&error) => State::FailedByDamage,
            io::ErrorKind::StorageFull => State::FailedByFullDisk,
            io::ErrorKind::HostUnreachable => State::FailedByUnreachablePeer,
            _ => State::Failed,
        };
        let error = with_causes(&error);
        warn!(job = self.id, error, "volume job failed");
        // An error from a peer names that host.
        let detail = if error.starts_with("host ") {
            error
        } else {
            format!("host {}: {error}", self.host.name)
        };
        self.update(|report| (report.state, report.detail) = (state.into(), detail));
    }

    pub(super) fn has_ended(&self) -> bool {
        !matches!(self.report.lock().state(), State::Running | State::Ready)
    }

    pub(super) fn cancel(&self) {
        self.progress.cancel();
        self.cancelled.cancel();
    }

    pub(super) fn report(&self) -> VolumeJobReport {
        let (done_bytes, total_bytes) = self.progress.bytes();
        VolumeJobReport {
            id: self.id,
            done_bytes,
            total_bytes,
            ..self.report.lock().clone()
        }
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut VolumeJobReport)) {
        change(&mut self.report.lock());
        self.changed.notify_one();
    }

    pub(super) fn step(&self, description: &str) {
        self.progress.start(0);
        self.update(|report| description.clone_into(&mut report.detail));
    }

    /// Blocks until a future ends, or the job is cancelled.
    pub(super) fn wait<T: Send + 'static>(
        &self,
        future: impl Future<Output = io::Result<T>> + Send + 'static,
    ) -> io::Result<T> {
        let guarded = self
            .cancelled
            .clone()
            .run_until_cancelled_owned(Box::pin(future));
        self.host
            .block_on(async { guarded.await.ok_or_else(|| io::Error::other("cancelled"))? })
    }

    /// Asks the control plane to stop the tasks of the job's volumes, and blocks until they have stopped.
    pub(super) fn stop_tasks(&self, spec: &VolumeJobSpec) -> io::Result<()> {
        self.step("stopping the tasks");
        self.update(|report| report.set_state(State::Ready));
        let (id, mut desired) = (self.id, self.host.channels.desired.subscribe());
        let volumes = self.host.volumes.clone();
        let parts = spec.parts.iter();
        let copies = Vec::from_iter(parts.map(|part| (part.name.clone(), part.generation)));
        self.wait(async move {
            let may_finish = desired.wait_for(|desired| {
                desired
                    .iter()
                    .flat_map(|desired| &desired.jobs)
                    .any(|job| job.id == id && job.may_finish)
            });
            may_finish.await.map(drop).map_err(io::Error::other)?;
            // A control plane that was restored from a backup does not know every task.
            volumes.wait_until_unused(&copies).await;
            Ok(())
        })
    }

    pub(super) fn scratch(&self, part: usize) -> PathBuf {
        self.host.scratch(self.id).join(part.to_string())
    }

    /// Returns a volume's directory, or `None` if no container has mounted the volume yet.
    pub(super) fn directory(&self, part: &VolumeJobPart) -> io::Result<Option<PathBuf>> {
        let directory = self.host.volumes.shared(&part.name, part.generation);
        if directory.try_exists()? {
            return Ok(Some(directory));
        }
        let problem = self
            .host
            .volumes
            .misplaced_data(&part.name, part.generation)
            .or_else(|| {
                part.has_data.then(|| {
                    format!(
                        "{} is missing; check that its disk is mounted. To move a volume that no container has ever mounted, use --force",
                        directory.display()
                    )
                })
            });
        problem.map_or(Ok(None), |problem| Err(io::Error::other(problem)))
    }
}
