//! The server's side of `ctl doctor`.

use roadstead_proto::console::backups_rpc::PutBackupSchedule;
use roadstead_proto::console::console_rpc::DescribeControlPlane;
use roadstead_proto::console::hosts_rpc::Diagnose;
use roadstead_proto::console::{
    DescribeControlPlaneRequest, DiagnoseRequest, PutBackupScheduleRequest,
};

use super::server::Server;

#[tokio::test]
async fn a_single_machine_is_warned_that_no_backup_has_left_it() {
    let server = Server::start().await;
    let report = server.grpc(&Diagnose.0, &DiagnoseRequest {}).await.unwrap();
    assert_eq!(report.roles.len(), 1);
    let finding = report
        .findings
        .iter()
        .find(|finding| finding.check() == "backups")
        .unwrap();
    assert_eq!(finding.severity(), "warning");
    assert!(finding.found().starts_with("Nothing has left this machine"));
    assert!(
        report
            .findings
            .iter()
            .all(|finding| report.checks.iter().any(|check| check == finding.check()))
    );
}

#[tokio::test]
async fn the_recovery_key_is_independent_of_the_backup_schedule() {
    let server = Server::start().await;
    let (_, recipient) = roadstead_backup::Key::generate();
    let mut request = PutBackupScheduleRequest {
        every_seconds: Some(3600),
        destination: Some("hosts".to_owned()),
        passphrase: Some("the servers would keep this".to_owned()),
        ..Default::default()
    };
    server
        .grpc(&PutBackupSchedule.0, &request)
        .await
        .unwrap_err();

    request.passphrase = None;
    request.recipient = Some(recipient.clone());
    server.grpc(&PutBackupSchedule.0, &request).await.unwrap();
    let off = PutBackupScheduleRequest::default();
    server.grpc(&PutBackupSchedule.0, &off).await.unwrap();

    let status = server
        .grpc(&DescribeControlPlane.0, &DescribeControlPlaneRequest {})
        .await
        .unwrap();
    assert_eq!(status.backup_schedule, None);
    let recovery = status.recovery.unwrap();
    assert_eq!(recovery.recipient, Some(recipient));
    assert!(recovery.risk.is_some());
}
