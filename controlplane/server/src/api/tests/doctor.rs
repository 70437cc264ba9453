//! The server's side of `ctl doctor`.

use roadstead_proto::console::DiagnoseRequest;
use roadstead_proto::console::hosts_rpc::Diagnose;

use super::server::Server;

#[tokio::test]
async fn a_new_control_plane_is_warned_that_it_has_no_backups() {
    let server = Server::start().await;
    let report = server.grpc(&Diagnose.0, &DiagnoseRequest {}).await.unwrap();
    assert_eq!(report.roles.len(), 1);
    let finding = report
        .findings
        .iter()
        .find(|finding| finding.check() == "backups")
        .unwrap();
    assert_eq!(
        (finding.severity(), finding.advice()),
        ("warning", "Run `ctl backup schedule`.")
    );
    assert!(
        report
            .findings
            .iter()
            .all(|finding| report.checks.iter().any(|check| check == finding.check()))
    );
}
