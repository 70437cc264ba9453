//! The gRPC service that servers call on each other: raft, sealing keys and copies of container logs.

use std::sync::Arc;

use roadstead_client::{Endpoint, EndpointError};
use roadstead_core::state::join::Role;
use roadstead_proto::raft::raft_server::Raft;
use roadstead_proto::raft::{
    AddMemberRequest, AddMemberResponse, CopyLogsRequest, CopyLogsResponse, GetSealingKeyRequest,
    GetSealingKeyResponse, KeepSealingKeyRequest, KeepSealingKeyResponse, ListLogsRequest,
    ListLogsResponse, Payload, ProgressRequest, ProgressResponse, ReadIndexRequest,
    ReadIndexResponse, ReadLogRequest, ReadLogResponse,
};
use tonic::{Request, Response, Status};

use crate::access::caller;
use crate::container_logs::ContainerLogs;
use crate::raft::Node;
use crate::sealing;

/// Serves calls from the other members.
#[derive(Debug)]
pub(crate) struct RaftService {
    pub(crate) node: Arc<Node>,
    pub(crate) sealing_keys: Arc<sealing::Store>,
    pub(crate) logs: Arc<ContainerLogs>,
}

#[tonic::async_trait]
impl Raft for RaftService {
    async fn append(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.node.serve_append(request).await
    }

    async fn vote(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.node.serve_vote(request).await
    }

    async fn pre_vote(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.node.serve_pre_vote(request)
    }

    async fn install_snapshot(
        &self,
        request: Request<Payload>,
    ) -> Result<Response<Payload>, Status> {
        self.node.serve_install_snapshot(request).await
    }

    async fn propose(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.node.serve_propose(request).await
    }

    async fn progress(
        &self,
        request: Request<ProgressRequest>,
    ) -> Result<Response<ProgressResponse>, Status> {
        self.node.serve_progress(&request).map(Response::new)
    }

    async fn add_member(
        &self,
        request: Request<AddMemberRequest>,
    ) -> Result<Response<AddMemberResponse>, Status> {
        let itself = caller::itself(&request, Role::Server);
        let AddMemberRequest { id, endpoint } = request.into_inner();
        itself(&id.to_string())?;
        let endpoint: Endpoint = endpoint
            .parse()
            .map_err(|error: EndpointError| Status::invalid_argument(error.to_string()))?;
        match self.node.add_member(id, &endpoint).await? {
            Ok(()) => Ok(Response::new(AddMemberResponse {})),
            Err(leader) => Err(roadstead_client::not_leader(leader.endpoint().as_ref())),
        }
    }

    async fn keep_sealing_key(
        &self,
        request: Request<KeepSealingKeyRequest>,
    ) -> Result<Response<KeepSealingKeyResponse>, Status> {
        let taken = self.sealing_keys.take(&request.into_inner().key);
        taken.map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(KeepSealingKeyResponse {}))
    }

    async fn get_sealing_key(
        &self,
        request: Request<GetSealingKeyRequest>,
    ) -> Result<Response<GetSealingKeyResponse>, Status> {
        let given = self.sealing_keys.give(&request.into_inner().fingerprint);
        match given.map_err(|error| Status::internal(error.to_string()))? {
            Some(key) => Ok(Response::new(GetSealingKeyResponse { key })),
            None => Err(Status::not_found("this server does not have that key")),
        }
    }

    async fn copy_logs(
        &self,
        request: Request<CopyLogsRequest>,
    ) -> Result<Response<CopyLogsResponse>, Status> {
        self.logs.keep(request.into_inner().copies).await?;
        Ok(Response::new(CopyLogsResponse {}))
    }

    async fn read_log(
        &self,
        request: Request<ReadLogRequest>,
    ) -> Result<Response<ReadLogResponse>, Status> {
        let ReadLogRequest {
            task_id,
            container,
            from,
        } = request.into_inner();
        let part = self.logs.read_here(&task_id, &container, from).await?;
        let part = part.unwrap_or_default();
        Ok(Response::new(ReadLogResponse {
            begin: part.begin,
            lines: part.lines,
        }))
    }

    async fn list_logs(
        &self,
        request: Request<ListLogsRequest>,
    ) -> Result<Response<ListLogsResponse>, Status> {
        let ListLogsRequest { cluster, name } = request.into_inner();
        let streams = self.logs.streams_here(cluster, name).await?;
        Ok(Response::new(ListLogsResponse { streams }))
    }

    async fn inspect_logs(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        self.logs
            .inspect(request.into_inner())
            .await
            .map(Response::new)
    }

    async fn read_index(
        &self,
        _request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexResponse>, Status> {
        match self.node.read_index_here().await? {
            Ok(index) => Ok(Response::new(ReadIndexResponse { index })),
            Err(leader) => Err(roadstead_client::not_leader(leader.endpoint().as_ref())),
        }
    }
}
