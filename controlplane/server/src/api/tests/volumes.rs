//! Invalid requests for volume snapshots, moves and failovers.

use roadstead_proto::console::{
    ConfigureVolumeRequest, DescribeVolumeJobRequest, StartVolumeJobRequest, VolumeCopyRequest,
    VolumeRequest, VolumeSnapshotRequest, console_rpc, volumes_rpc as rpc,
};
use tonic::Status;

use super::server::Server;

const UNKNOWN: &str = "There is no volume data";

#[track_caller]
fn assert_rejected<T>(result: Result<T, Status>, text: &str) {
    let status = result.map(drop).expect_err(text);
    assert!(status.message().contains(text), "{status}");
}

#[tokio::test]
async fn a_missing_invalid_or_unknown_volume_name_is_rejected() {
    let server = Server::start().await;
    let long = "x".repeat(300);
    for (name, text) in [
        (None, "name"),
        (Some("../data"), "1 to 255 letters"),
        (Some(long.as_str()), "1 to 255 letters"),
        (Some("data"), UNKNOWN),
    ] {
        let name = name.map(str::to_owned);
        let request = VolumeRequest {
            cluster: None,
            name: name.clone(),
        };
        assert_rejected(server.grpc(&rpc::DescribeVolume.0, &request).await, text);
        assert_rejected(
            server.grpc(&rpc::GetSnapshotRepositories.0, &request).await,
            text,
        );
        let request = ConfigureVolumeRequest {
            name: name.clone(),
            ..Default::default()
        };
        assert_rejected(server.grpc(&rpc::ConfigureVolume.0, &request).await, text);
        let request = VolumeSnapshotRequest {
            name,
            ..Default::default()
        };
        assert_rejected(
            server.grpc(&rpc::DeleteVolumeSnapshot.0, &request).await,
            text,
        );
    }
}

#[tokio::test]
async fn invalid_and_unknown_jobs_are_rejected() {
    let server = Server::start().await;
    let name = Some("data".to_owned());
    for (kind, host, new_name, text) in [
        ("prune", None, None, "kind must be"),
        ("move", None, Some("copy"), "kind must be"),
        ("move", Some("nowhere"), None, "has no host 'nowhere'"),
        ("snapshot", None, None, UNKNOWN),
        ("move", None, None, UNKNOWN),
        ("restore", None, Some("copy"), UNKNOWN),
        ("failover", None, None, UNKNOWN),
        ("drill", None, None, UNKNOWN),
    ] {
        let request = StartVolumeJobRequest {
            name: name.clone(),
            kind: Some(kind.to_owned()),
            host: host.map(str::to_owned),
            new_name: new_name.map(str::to_owned),
            ..Default::default()
        };
        assert_rejected(server.grpc(&rpc::StartVolumeJob.0, &request).await, text);
    }
    let request = VolumeRequest {
        cluster: None,
        name,
    };
    assert_rejected(
        server.grpc(&rpc::CancelVolumeJob.0, &request).await,
        UNKNOWN,
    );
    let request = DescribeVolumeJobRequest {
        cluster: None,
        id: Some("-1".to_owned()),
    };
    assert_rejected(
        server.grpc(&rpc::DescribeVolumeJob.0, &request).await,
        "was not found",
    );
}

#[tokio::test]
async fn a_copy_is_not_called_missing_while_a_host_is_silent() {
    let server = Server::start().await;
    let request = VolumeCopyRequest {
        cluster: None,
        name: Some("data".to_owned()),
        copy: Some("7".to_owned()),
    };
    let choose = || server.grpc(&console_rpc::UseVolumeCopy.0, &request);
    assert_rejected(choose().await, "No host has copy 7");
    super::efs::join(&server, 1).await;
    assert_rejected(choose().await, "host1: its agent is not connected");
}
