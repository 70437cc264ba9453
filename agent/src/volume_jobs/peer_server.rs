//! Serves the jobs of other hosts. A caller needs the job's token, and reaches only that job's repositories or drafts.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roadstead_client::proto::agent::transfer_request::Operation;
use roadstead_client::proto::agent::volume_job_spec::Kind;
use roadstead_client::proto::agent::volume_peer_server::VolumePeer;
use roadstead_client::proto::agent::{TransferRequest, TransferResponse, VolumeJobSpec};
use roadstead_client::with_causes;
use roadstead_snapshots::{Backend as _, Batch, Draft, FileKind, Id, Sink as _};
use tokio::sync::OnceCell;
use tonic::{Code, Request, Response, Status};

use super::{Host, repository};
use crate::runtime::Runtime as _;
use crate::task::{ContainerId, TaskId};

/// The kinds of error that the caller tells apart.
pub(super) const ERROR_CODES: [(io::ErrorKind, Code); 3] = [
    (io::ErrorKind::StorageFull, Code::ResourceExhausted),
    (io::ErrorKind::InvalidData, Code::DataLoss),
    (io::ErrorKind::Other, Code::Aborted),
];
/// The caller may learn of a job before this host does.
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct PeerServer {
    host: Arc<Host>,
    grants: Mutex<BTreeMap<u64, Arc<OnceCell<Arc<Grant>>>>>,
}

#[derive(Debug)]
struct Grant {
    host: Arc<Host>,
    spec: VolumeJobSpec,
    /// One for each part of a move.
    drafts: Vec<Draft>,
    has_started: AtomicBool,
}

impl PeerServer {
    pub(super) fn new(host: &Arc<Host>) -> Self {
        Self {
            host: Arc::clone(host),
            grants: Mutex::default(),
        }
    }

    pub(super) fn retain(&self, is_assigned: impl Fn(u64) -> bool) {
        self.grants.lock().retain(|job, _| is_assigned(*job));
    }

    async fn grant(&self, id: u64) -> io::Result<Arc<Grant>> {
        let mut desired = self.host.channels.desired.subscribe();
        let assigned = desired.wait_for(|desired| {
            desired
                .iter()
                .flat_map(|desired| &desired.jobs)
                .any(|job| job.id == id && job.is_peer)
        });
        if !matches!(
            tokio::time::timeout(ASSIGNMENT_TIMEOUT, assigned).await,
            Ok(Ok(_))
        ) {
            return Err(io::Error::other("this host has no part in the job"));
        }
        let cell = Arc::clone(self.grants.lock().entry(id).or_default());
        let grant = cell.get_or_try_init(|| async {
            let (host, spec) = (Arc::clone(&self.host), self.host.job_spec(id).await?);
            roadstead_client::spawn_blocking(move || Grant::new(host, spec).map(Arc::new)).await?
        });
        grant.await.cloned()
    }

    async fn serve(&self, request: TransferRequest) -> io::Result<TransferResponse> {
        if request.operation() == Operation::ListSuspendedTasks {
            return Ok(TransferResponse {
                suspended_tasks: self
                    .host
                    .containerd
                    .freezer
                    .suspended_tasks()
                    .iter()
                    .map(ToString::to_string)
                    .collect(),
                ..TransferResponse::default()
            });
        }
        let grant = self.grant(request.job).await?;
        // Comparing hashes reveals nothing about the token through timing.
        if Id::hash(request.token.as_bytes()) != Id::hash(grant.spec.token.as_bytes()) {
            return Err(io::Error::other("the job's token is wrong"));
        }
        if request.operation() != Operation::PullImages {
            return roadstead_client::spawn_blocking(move || grant.execute(request)).await?;
        }
        // This is the first request of a move. A restarted sender does not know which blocks the drafts already have.
        if grant.has_started.swap(true, Ordering::Relaxed) {
            return Err(io::Error::other(
                "the sending agent restarted during the job",
            ));
        }
        let no_task = ContainerId::new(
            &TaskId::parse(&"0".repeat(32)).expect("these are 32 hex digits"),
            0,
        );
        for container in &grant.spec.containers {
            Box::pin(
                self.host
                    .containerd
                    .pull(&no_task, container, Instant::now()),
            )
            .await
            .map_err(|error| io::Error::other(with_causes(&error)))?;
        }
        Ok(TransferResponse::default())
    }
}

impl Grant {
    fn new(host: Arc<Host>, spec: VolumeJobSpec) -> io::Result<Self> {
        let mut drafts = Vec::new();
        if spec.kind() == Kind::Move {
            host.claim(spec.id)?;
            drafts = (0..spec.parts.len())
                .map(|part| Draft::create(host.scratch(spec.id).join(part.to_string())))
                .collect::<io::Result<_>>()?;
        }
        Ok(Self {
            host,
            spec,
            drafts,
            has_started: AtomicBool::new(false),
        })
    }

    fn execute(&self, request: TransferRequest) -> io::Result<TransferResponse> {
        let denied = || io::Error::other("the job does not allow this operation");
        let part = self
            .spec
            .parts
            .get(request.part as usize)
            .ok_or_else(denied)?;
        let mut response = TransferResponse::default();
        if let Some(draft) = self.drafts.get(request.part as usize) {
            match request.operation() {
                Operation::Apply => draft.apply(Batch::decode(&request.data)?)?,
                Operation::Commit => {
                    draft.commit(&self.host.volumes.shared(&part.name, self.spec.id))?;
                }
                _ => return Err(denied()),
            }
            return Ok(response);
        }
        let directory = repository::local(
            &self.host,
            self.spec.id,
            part.repository.as_ref().ok_or_else(denied)?,
        );
        let (file, may_write) = (
            request
                .file_kind
                .parse::<FileKind>()?
                .file(request.file_id.parse()?),
            self.spec.kind() == Kind::Snapshot,
        );
        match request.operation() {
            Operation::List => {
                response.sizes = directory
                    .list(file.kind)?
                    .into_iter()
                    .map(|(id, size)| (id.to_string(), size))
                    .collect();
            }
            Operation::Read => response.data = directory.read(file, request.start..request.end)?,
            Operation::Verify => response.is_intact = directory.is_intact(file, request.end)?,
            Operation::Write if may_write => directory.write(file, request.data)?,
            // A repair deletes only index files and damaged packs.
            Operation::Remove
                if may_write
                    && (file.kind == FileKind::Index
                        || file.kind == FileKind::Pack
                            && !directory.is_intact(file, u64::MAX)?) =>
            {
                directory.remove(file)?;
            }
            _ => return Err(denied()),
        }
        Ok(response)
    }
}

#[tonic::async_trait]
impl VolumePeer for PeerServer {
    async fn transfer(
        &self,
        request: Request<TransferRequest>,
    ) -> Result<Response<TransferResponse>, Status> {
        self.serve(request.into_inner())
            .await
            .map(Response::new)
            .map_err(|error| {
                Status::new(
                    ERROR_CODES
                        .iter()
                        .find(|(kind, _)| *kind == error.kind())
                        .map_or(Code::Aborted, |(_, code)| *code),
                    with_causes(&error),
                )
            })
    }
}
