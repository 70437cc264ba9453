//! Every audit event names its action and its resources.

use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{AuditEvent, ReadAuditRequest};
use roadstead_wire::protocol::Protocol;
use serde_json::json;

use super::permissions::user;
use super::server::Server;
use crate::api::table;
use crate::front::json_call::Via;

async fn events(server: &Server, request: ReadAuditRequest) -> Vec<AuditEvent> {
    let request = ReadAuditRequest {
        max_results: Some(10_000),
        ..request
    };
    server
        .api
        .services
        .audit
        .read(request)
        .await
        .unwrap()
        .events
}

#[tokio::test]
async fn even_a_denied_empty_request_names_a_resource() {
    let server = Server::start().await;
    let nobody = user(&server, "nobody", &["sts:GetCallerIdentity"], &[]).await;
    let writes = table::all().filter(|operation| {
        operation.json.is_some() && !operation.only_reads() && !operation.spec.unsigned
    });
    let mut count = 0;
    for operation in writes {
        let denied = server
            .call(
                nobody.clone(),
                Via::Aws(Protocol::Json),
                &operation.action(),
                json!({}),
            )
            .await;
        assert!(denied.is_err(), "{}", operation.action());
        count += 1;
    }
    let who = Some("nobody".to_owned());
    let events = events(
        &server,
        ReadAuditRequest {
            who,
            ..Default::default()
        },
    )
    .await;
    assert_eq!(events.len(), count);
    assert!(
        events
            .iter()
            .all(|event| !event.action().is_empty() && !event.resources.is_empty())
    );
}

#[tokio::test]
async fn an_event_lists_its_changes_and_is_found_by_them() {
    let server = Server::start().await;
    let nobody = user(&server, "nobody", &["sts:GetCallerIdentity"], &[]).await;
    let operator = Principal::Operator("operator".to_owned());
    for caller in [nobody, operator] {
        let create = server.call(
            caller,
            Via::Aws(Protocol::Json),
            "elasticloadbalancing:CreateTargetGroup",
            json!({"Name": "shop"}),
        );
        drop(create.await);
    }
    server
        .ok(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "hunter2"}),
        )
        .await;
    let named = |resource: &str| ReadAuditRequest {
        resource: Some(resource.to_owned()),
        ..Default::default()
    };
    let found = events(&server, named("shop")).await;
    assert_eq!(
        Vec::from_iter(found.iter().map(|event| event.changes.len())),
        [0, 1]
    );
    let [created] = &events(&server, named("targetgroup/shop")).await[..] else {
        panic!("expected one event")
    };
    assert_eq!(created.changes[0].action(), "CreateTargetGroup");
    assert!(
        !format!("{:?}", events(&server, ReadAuditRequest::default()).await).contains("hunter2")
    );
}

#[tokio::test]
async fn volume_jobs_are_audited_by_kind() {
    let server = Server::start().await;
    for kind in ["snapshot", "restore", "move", "failover"] {
        server
            .aws(
                "roadstead:StartVolumeJob",
                json!({"name": "data", "kind": kind}),
            )
            .await
            .unwrap_err();
        let action = Some(kind.to_owned());
        let [event] = &events(
            &server,
            ReadAuditRequest {
                action,
                ..Default::default()
            },
        )
        .await[..] else {
            panic!("expected one {kind}")
        };
        assert_eq!(
            (event.action(), event.operation()),
            ("roadstead:StartVolumeJob", kind)
        );
    }
}
