//! Checks that every operation rejects bad requests with the matching AWS exception and a message that names the
//! problem, and that all descriptions and lists are unchanged afterward.

mod acm;
mod ecs;
mod elb;
mod fixture;
mod operations;
mod secrets;
mod task_definition;

use std::collections::BTreeSet;

use roadstead_proto::console::console_rpc::{TaskLogs, WatchService};
use roadstead_proto::console::{TaskLogsRequest, WatchServiceRequest};
use roadstead_wire::Fault;
use serde_json::Value;

use super::server::Server;
use crate::api::table;
use crate::error::ApiError;
use fixture::Fixture;

/// A request that must be rejected.
#[derive(Debug)]
struct Case {
    operation: &'static str,
    request: Value,
    /// The exception's name; several, separated by `|`, where AWS itself is not consistent.
    exception: &'static str,
    /// Text that the message must contain, ignoring case.
    names: &'static str,
}

fn refused(
    operation: &'static str,
    request: Value,
    exception: &'static str,
    names: &'static str,
) -> Case {
    Case {
        operation,
        request,
        exception,
        names,
    }
}

fn cases(fixture: &Fixture) -> impl Iterator<Item = Case> {
    let ecs = task_definition::cases()
        .into_iter()
        .chain(ecs::cases(fixture));
    let elb = elb::cases(fixture).into_iter().chain(acm::cases(fixture));
    ecs.chain(elb).chain(secrets::cases())
}

/// Sets fields of a request.
fn merge(request: &mut Value, change: Value) {
    if let Value::Object(members) = change {
        for (name, value) in members {
            request[name] = value;
        }
    }
}

fn assert_names(fault: &Fault, exception: &str, names: &str) -> Result<(), String> {
    if !exception.split('|').any(|expected| expected == fault.code) {
        return Err(format!(
            "{} instead of {exception}: {}",
            fault.code, fault.message
        ));
    }
    if !fault.message.to_lowercase().contains(&names.to_lowercase()) {
        return Err(format!(
            "the message does not name {names}: {}",
            fault.message
        ));
    }
    Ok(())
}

#[tokio::test]
async fn bad_requests_are_rejected_by_name_and_change_nothing() {
    let server = Server::start().await;
    let fixture = Fixture::create(&server).await;
    let before = fixture::everything(&server).await;
    let mut wrong = Vec::new();
    for case in cases(&fixture) {
        let Case {
            operation,
            request,
            exception,
            names,
        } = &case;
        let outcome = match operations::call(&server, operation, request).await {
            Ok(response) => Err(format!("accepted: {response}")),
            Err(fault) => assert_names(&fault, exception, names),
        };
        wrong.extend(
            outcome
                .err()
                .map(|error| format!("{operation} {request}: {error}")),
        );
        assert_eq!(fixture::everything(&server).await, before, "{case:?}");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn streams_of_unknown_resources_are_rejected_by_name() {
    let server = Server::start().await;
    let request = WatchServiceRequest {
        service: Some("nothing".to_owned()),
        ..WatchServiceRequest::default()
    };
    let status = server.grpc(&WatchService.0, &request).await.unwrap_err();
    assert_names(
        &ApiError::from(status).into(),
        "ServiceNotFoundException",
        "service",
    )
    .unwrap();
    let request = TaskLogsRequest {
        task: Some("0123456789abcdef0123456789abcdef".to_owned()),
        ..TaskLogsRequest::default()
    };
    let status = server.grpc(&TaskLogs.0, &request).await.unwrap_err();
    assert_names(
        &ApiError::from(status).into(),
        "InvalidParameterException",
        "task",
    )
    .unwrap();
}

#[test]
fn every_operation_of_the_main_grpc_services_has_a_case() {
    const SERVICES: [&str; 5] = [".Ecs/", ".Elb/", ".Acm/", ".SecretsManager/", ".Ssm/"];
    let tried: BTreeSet<&str> = cases(&Fixture::default())
        .map(|case| case.operation)
        .collect();
    let served = table::all().filter(|operation| {
        operation
            .grpc
            .is_some_and(|grpc| SERVICES.iter().any(|name| grpc.path.contains(name)))
    });
    let untried = served
        .map(|operation| operation.name)
        .filter(|name| !tried.contains(name));
    assert_eq!(Vec::from_iter(untried), Vec::<&str>::new());
}
