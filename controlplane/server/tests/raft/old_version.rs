//! A member that runs a version older than 0.5.0.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use roadstead_core::format::MIN_RUNNING_FORMAT;
use roadstead_proto::console::DescribeControlPlaneRequest;
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::raft::raft_client::RaftClient;
use roadstead_proto::raft::raft_server::{Raft, RaftServer};
use roadstead_proto::raft::{self, Payload, ProgressRequest, ProgressResponse};
use roadstead_server::run;
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use crate::harness::{Server, three};

/// Reports an old format, and counts the entries, snapshots and votes that reach it.
#[derive(Debug, Default)]
struct OldServer {
    consensus_calls: AtomicUsize,
}

/// Implements `Raft` so that the listed methods fail, and add their number to `consensus_calls`.
macro_rules! failing {
    ($($method:ident($request:ident) -> $response:ident: $count:literal,)+) => {
        #[tonic::async_trait]
        impl Raft for OldServer {
            async fn progress(&self, _: Request<ProgressRequest>) -> Result<Response<ProgressResponse>, Status> {
                Ok(Response::new(ProgressResponse {
                    format: MIN_RUNNING_FORMAT - 1,
                    ..ProgressResponse::default()
                }))
            }

            $(async fn $method(&self, _: Request<raft::$request>) -> Result<Response<raft::$response>, Status> {
                self.consensus_calls.fetch_add($count, Ordering::Relaxed);
                Err(Status::unavailable("this is a stand-in"))
            })+
        }
    };
}

failing! {
    append(Payload) -> Payload: 1,
    vote(Payload) -> Payload: 1,
    pre_vote(Payload) -> Payload: 1,
    install_snapshot(Payload) -> Payload: 1,
    propose(Payload) -> Payload: 0,
    read_index(ReadIndexRequest) -> ReadIndexResponse: 0,
    add_member(AddMemberRequest) -> AddMemberResponse: 0,
    keep_sealing_key(KeepSealingKeyRequest) -> KeepSealingKeyResponse: 0,
    get_sealing_key(GetSealingKeyRequest) -> GetSealingKeyResponse: 0,
    copy_logs(CopyLogsRequest) -> CopyLogsResponse: 0,
    read_log(ReadLogRequest) -> ReadLogResponse: 0,
    list_logs(ListLogsRequest) -> ListLogsResponse: 0,
    inspect_logs(Payload) -> Payload: 0,
}

/// Returns three stopped members, and an old server that listens at the address of the third.
async fn with_old_member() -> (Vec<Server>, Arc<OldServer>) {
    let mut servers = three();
    servers.iter_mut().for_each(Server::start);
    servers[0].create_cluster("before").await;
    for server in &servers {
        assert!(server.has_cluster("before").await);
    }
    for server in &mut servers {
        server.stop().await;
    }

    let old = Arc::new(OldServer::default());
    let listener = UnixListener::bind(&servers[2].config.socket).expect("the address is free");
    let serving = tonic::transport::Server::builder()
        .add_service(RaftServer::from_arc(Arc::clone(&old)))
        .serve_with_incoming(UnixListenerStream::new(listener));
    tokio::spawn(serving);
    (servers, old)
}

#[tokio::test]
async fn an_upgrade_beside_an_old_member_fails_with_the_next_step() {
    let (servers, old) = with_old_member().await;
    let config = &servers[0].config;
    // Earlier versions do not write this file.
    std::fs::remove_file(config.data_dir.join("checked-format")).unwrap();

    // The failure must not count as a completed check.
    for _ in 0..2 {
        let ended = Box::pin(run(config.clone(), CancellationToken::new())).await;
        let error = ended.unwrap_err().to_string();
        let address = servers[2].config.socket.display().to_string();
        assert!(error.contains(&address), "{error}");
        assert!(error.contains("upgrade it to 0.5.0 first"), "{error}");
    }
    assert_eq!(old.consensus_calls.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn an_old_member_that_returns_is_excluded_and_reported() {
    let (mut servers, old) = with_old_member().await;
    servers[..2].iter_mut().for_each(Server::start);
    servers[0].create_cluster("after").await;
    assert!(servers[1].has_cluster("after").await);
    assert_eq!(old.consensus_calls.load(Ordering::Relaxed), 0);

    let mut console = ConsoleClient::new(servers[0].channel().await);
    let status = console.describe_control_plane(DescribeControlPlaneRequest {});
    let member = format!("{:?}", status.await.unwrap().into_inner().members[2]);
    assert!(member.contains("upgrade it to 0.5.0 first"), "{member}");

    // Like an old server, this call does not name the member that it is meant for.
    let mut client = RaftClient::new(servers[0].channel().await);
    let error = client.vote(Payload::default()).await.unwrap_err();
    assert!(error.message().contains("to 0.5.0 first"), "{error}");
}
