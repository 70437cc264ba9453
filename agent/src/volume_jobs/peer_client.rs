//! A repository or a draft on another host.

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use roadstead_client::proto::agent::transfer_request::Operation;
use roadstead_client::proto::agent::volume_peer_client::VolumePeerClient;
use roadstead_client::proto::agent::{
    TransferRequest, TransferResponse, VolumeHost, VolumeJobSpec,
};
use roadstead_client::{Backoff, with_causes};
use roadstead_snapshots::{Backend, Batch, FileKind, Id, RepositoryFile, Sink};
use tonic::transport::Channel;

use super::MAX_MESSAGE_BYTES;
use super::job::Job;
use super::peer_server::ERROR_CODES;
use crate::network::peers;

/// The peer opens its port when it learns of the job.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Long enough to flush a large page cache. Keepalives detect a dead peer sooner.
const TRANSFER_TIMEOUT: Duration = Duration::from_mins(5);
const PULL_TIMEOUT: Duration = Duration::from_hours(1);

#[derive(Clone)]
pub(super) struct Peer {
    job: Arc<Job>,
    client: VolumePeerClient<Channel>,
    name: String,
    token: String,
    part: usize,
}

pub(super) fn socket_address(host: &VolumeHost) -> io::Result<SocketAddr> {
    Ok(SocketAddr::new(
        host.address.parse().map_err(io::Error::other)?,
        peers::PORT,
    ))
}

impl Peer {
    pub(super) fn connect(
        job: &Arc<Job>,
        spec: &VolumeJobSpec,
        host: &VolumeHost,
    ) -> io::Result<Self> {
        let (address, name) = (socket_address(host)?.to_string(), host.name.clone());
        let credentials = job.host.control_plane.credentials().ok_or_else(|| io::Error::other("this agent has no certificate, so it cannot reach other hosts; join it with a token"))?;
        let channel = job.wait(async move {
            let (started, mut backoff) = (Instant::now(), Backoff::new(Duration::from_millis(20), Duration::from_secs(1)));
            loop {
                match peers::connect(&address, &credentials).await {
                    Ok(channel) => return Ok(channel),
                    Err(_) if started.elapsed() < CONNECT_TIMEOUT => tokio::time::sleep(backoff.pause()).await,
                    Err(error) => return Err(io::Error::new(io::ErrorKind::HostUnreachable, format!("cannot connect to host {name} at {address}; allow that TCP port between the hosts ({})", with_causes(&*error)))),
                }
            }
        })?;
        Ok(Self {
            job: Arc::clone(job),
            client: VolumePeerClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES),
            name: host.name.clone(),
            token: spec.token.clone(),
            part: 0,
        })
    }

    pub(super) fn for_part(&self, part: usize) -> Self {
        Self {
            part,
            ..self.clone()
        }
    }

    pub(super) fn pull_images(&self) -> io::Result<()> {
        self.call(Operation::PullImages, TransferRequest::default())
            .map(drop)
    }

    pub(super) fn suspended_tasks(&self) -> io::Result<Vec<String>> {
        Ok(self
            .call(Operation::ListSuspendedTasks, TransferRequest::default())?
            .suspended_tasks)
    }

    pub(super) fn commit(&self) -> io::Result<()> {
        self.call(Operation::Commit, TransferRequest::default())
            .map(drop)
    }

    fn call(
        &self,
        operation: Operation,
        arguments: TransferRequest,
    ) -> io::Result<TransferResponse> {
        let mut request = tonic::Request::new(TransferRequest {
            job: self.job.id,
            token: self.token.clone(),
            part: self.part.try_into().map_err(io::Error::other)?,
            operation: operation.into(),
            ..arguments
        });
        request.set_timeout(match operation {
            Operation::PullImages => PULL_TIMEOUT,
            _ => TRANSFER_TIMEOUT,
        });
        let mut client = self.client.clone();
        let response = self
            .job
            .wait(async move { Ok(client.transfer(request).await) })?;
        response.map(tonic::Response::into_inner).map_err(|status| {
            match ERROR_CODES.iter().find(|(_, code)| *code == status.code()) {
                Some((kind, _)) => {
                    io::Error::new(*kind, format!("host {}: {}", self.name, status.message()))
                }
                None => io::Error::other(format!(
                    "lost the connection to the agent of host {}: {}",
                    self.name,
                    status.message()
                )),
            }
        })
    }
}

fn naming(file: RepositoryFile) -> TransferRequest {
    TransferRequest {
        file_kind: file.kind.name().to_owned(),
        file_id: file.id.to_string(),
        ..TransferRequest::default()
    }
}

impl Backend for Peer {
    fn list(&self, kind: FileKind) -> io::Result<Vec<(Id, u64)>> {
        self.call(Operation::List, naming(kind.file(Id::default())))?
            .sizes
            .into_iter()
            .map(|(id, size)| Ok((id.parse()?, size)))
            .collect()
    }

    fn read(&self, file: RepositoryFile, range: Range<u64>) -> io::Result<Vec<u8>> {
        Ok(self
            .call(
                Operation::Read,
                TransferRequest {
                    start: range.start,
                    end: range.end,
                    ..naming(file)
                },
            )?
            .data)
    }

    fn write(&self, file: RepositoryFile, data: Vec<u8>) -> io::Result<()> {
        self.call(
            Operation::Write,
            TransferRequest {
                data,
                ..naming(file)
            },
        )
        .map(drop)
    }

    fn remove(&self, file: RepositoryFile) -> io::Result<()> {
        self.call(Operation::Remove, naming(file)).map(drop)
    }

    fn is_intact(&self, file: RepositoryFile, size: u64) -> io::Result<bool> {
        Ok(self
            .call(
                Operation::Verify,
                TransferRequest {
                    end: size,
                    ..naming(file)
                },
            )?
            .is_intact)
    }
}

impl Sink for Peer {
    fn apply(&self, batch: Batch) -> io::Result<()> {
        self.call(
            Operation::Apply,
            TransferRequest {
                data: batch.encode()?,
                ..TransferRequest::default()
            },
        )
        .map(drop)
    }
}
