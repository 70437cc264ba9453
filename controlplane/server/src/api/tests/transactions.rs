//! Several calls as one write, and the request IDs that writes record.

use futures_util::future::join_all;
use prost::Message;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{EncodedCall, TransactRequest, console_rpc};
use roadstead_proto::ecs::ecs_rpc;
use roadstead_proto::rpc::Unary;
use serde_json::{Value, json};

use super::server::Server;
use crate::trace;

pub(super) fn call<Req: Message + serde::de::DeserializeOwned, Resp>(
    method: &Unary<Req, Resp>,
    input: Value,
) -> EncodedCall {
    EncodedCall {
        method: Some(method.0.path.to_owned()),
        message: Some(
            serde_json::from_value::<Req>(input)
                .unwrap()
                .encode_to_vec(),
        ),
    }
}

/// Registers a revision of one shared family, and creates a service that runs it.
fn creation(name: &str, count: i32) -> TransactRequest {
    let calls = vec![
        call(
            &ecs_rpc::RegisterTaskDefinition,
            json!({"family": "app", "containerDefinitions": [{"name": "app", "image": name, "memory": 16}]}),
        ),
        call(
            &ecs_rpc::CreateService,
            json!({"serviceName": name, "taskDefinition": "app", "desiredCount": count}),
        ),
    ];
    TransactRequest {
        calls,
        dry_run: None,
    }
}

#[tokio::test]
async fn a_rejected_denied_or_dry_transaction_changes_nothing() {
    let (server, method) = (Server::start().await, &console_rpc::Transact.0);

    let status = server
        .grpc(method, &creation("web", 9999))
        .await
        .unwrap_err();
    assert!(status.message().contains("desiredCount"), "{status}");

    let mut other = creation("web", 0);
    other.calls.push(call(&ecs_rpc::DeleteCluster, json!({})));
    assert!(
        server
            .grpc(method, &other)
            .await
            .unwrap_err()
            .message()
            .contains("cannot be part of a transaction")
    );

    server
        .ok("iam:CreateUser", json!({"UserName": "guest"}))
        .await;
    let denial = server
        .grpc_as(
            &Principal::User("guest".to_owned()),
            method.path,
            creation("web", 0).encode_to_vec(),
        )
        .await
        .unwrap_err();
    assert!(
        denial.message().contains("ecs:RegisterTaskDefinition"),
        "{denial}"
    );

    let dry_run = TransactRequest {
        dry_run: Some(true),
        ..creation("web", 0)
    };
    assert_eq!(
        server.grpc(method, &dry_run).await.unwrap().results.len(),
        2
    );
    assert!(server.api.newest().task_definitions.is_empty());
}

#[tokio::test]
async fn concurrent_transactions_each_get_their_own_revision_and_request_id() {
    let server = Server::start().await;
    join_all(["a", "b", "c", "d"].map(async |name| {
        trace::resume(
            Some(name),
            server.grpc(&console_rpc::Transact.0, &creation(name, 0)),
        )
        .await
        .unwrap();
    }))
    .await;

    let state = server.api.newest();
    assert_eq!(state.services.len(), 4);
    for (id, service) in &state.services {
        assert_eq!(
            state.task_definitions[&service.spec.task_definition]
                .content
                .containers[0]
                .image,
            id.service.as_str()
        );
        assert_eq!(
            service.primary().request_id.as_deref(),
            Some(id.service.as_str())
        );
    }
}
