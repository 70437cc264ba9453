//! Handles the raft messages that other members send to this one.

use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, VoteRequest,
};
use roadstead_core::format::{FORMAT, MIN_RUNNING_VERSION};
use roadstead_core::msgpack::DecodeError;
use roadstead_core::state::encoding::decode_commands;
use roadstead_proto::raft::{Payload, ProgressRequest, ProgressResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::{Request, Response, Status};

use super::network::addressee;
use super::{AUTHOR, MemberId, Node, TypeConfig, decode, encode};

impl Node {
    pub(crate) async fn serve_append(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        let entries: AppendEntriesRequest<TypeConfig> = self.open(request)?;
        self.startup.check_leader(&entries.vote).await?;
        self.elections.hear_from(&entries.vote);
        let appended = self.raft.append_entries(entries).await;
        // Only a successful append resets the election timer, so a deposed leader cannot.
        if let Ok(AppendEntriesResponse::Success | AppendEntriesResponse::PartialSuccess(_)) =
            &appended
        {
            self.elections.hear();
        }
        answer(&appended)
    }

    pub(crate) async fn serve_vote(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        let request: VoteRequest<MemberId> = self.open(request)?;
        if !self.startup.allows_candidate(request.last_log_id) {
            return Err(Status::unavailable("another server may have a newer log"));
        }
        answer(&self.elections.vote(request).await)
    }

    pub(crate) fn serve_pre_vote(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        answer(&self.elections.answer(&self.open(request)?))
    }

    pub(crate) async fn serve_install_snapshot(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        let chunk: InstallSnapshotRequest<TypeConfig> = self.open(request)?;
        self.startup.check_leader(&chunk.vote).await?;
        let installed = self.raft.install_snapshot(chunk).await;
        if installed.is_ok() {
            self.elections.hear();
        }
        answer(&installed)
    }

    pub(crate) async fn serve_propose(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        let author = request
            .metadata()
            .get_bin(AUTHOR)
            .and_then(|value| value.to_bytes().ok());
        let author = author.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let commands =
            decode_commands(&request.into_inner().body).map_err(|error| undecodable(&error))?;
        match self.propose_here(commands, author).await? {
            Ok(written) => answer(&written),
            Err(leader) => Err(roadstead_client::not_leader(leader.endpoint().as_ref())),
        }
    }

    pub(crate) fn serve_progress(
        &self,
        request: &Request<ProgressRequest>,
    ) -> Result<ProgressResponse, Status> {
        self.startup.admit(request)?;

        let last = self.log_end.last_log_id();
        let last = last.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(ProgressResponse {
            applied_index: self.progress().1,
            format: FORMAT,
            state_hashes: self.consistency.hashes(),
            last_log_id: answer(&last)?.into_inner().body,
        })
    }

    fn open<T: DeserializeOwned>(&self, request: Request<Payload>) -> Result<T, Status> {
        if addressee(&request).is_none() {
            // With this code, the caller backs off as if this server were down.
            return Err(Status::unavailable(format!(
                "server {} rejects servers older than {MIN_RUNNING_VERSION}; upgrade this server to {MIN_RUNNING_VERSION} first",
                self.id()
            )));
        }
        self.startup.admit(&request)?;
        decode(&request.into_inner().body).map_err(|error| undecodable(&error))
    }
}

fn undecodable(error: &DecodeError) -> Status {
    Status::invalid_argument(format!("message from a different version: {error}"))
}

fn answer<T: Serialize>(value: &T) -> Result<Response<Payload>, Status> {
    let body = encode(value).map_err(|error| Status::internal(error.to_string()))?;
    Ok(Response::new(Payload { body }))
}
