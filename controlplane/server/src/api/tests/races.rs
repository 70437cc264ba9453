//! Races each create operation that AWS does not have against itself. tests/e2e/aws_model/race.py does so for the others.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{
    EncodedCall, backups_rpc, console_sessions_rpc, dns_rpc, environment_files_rpc,
    image_registry_rpc, logs_rpc, membership_rpc, notifications_rpc, operators_rpc, projects_rpc,
    schedules_rpc, settings_rpc,
};
use serde_json::json;

use super::server::Server;
use super::transactions::call;
use crate::api::table;

const CLIENTS: usize = 4;
const PREFIXES: [&str; 7] = [
    "Add", "Create", "Import", "Put", "Register", "Start", "Submit",
];
const NOT_RACED: [(&str, &str); 5] = [
    (
        "CreateBackup PutAdvisories",
        "they write a file, and not the state",
    ),
    (
        "PutLogArchive PutLoginProvider PutRetentionPolicy PutSnapshotBucket RegisterAccount",
        "they replace one setting, and need another server or a log group",
    ),
    ("PutPrice StartVolumeJob", "they need a host"),
    (
        "SubmitRelease",
        "its job changes the state; `releases` has its race",
    ),
    (
        "PutStackBindings",
        "It replaces the bindings that it names.",
    ),
];

/// Later requests may use what earlier ones have created.
fn requests() -> Vec<EncodedCall> {
    vec![
        call(
            &backups_rpc::PutBackupSchedule,
            json!({"everySeconds": 86400, "destination": "/nonexistent/backups", "passphrase": "correct horse battery"}),
        ),
        call(
            &dns_rpc::PutZone,
            json!({"name": "shop.example", "nameServers": ["ns.shop.example"]}),
        ),
        call(
            &dns_rpc::PutRecord,
            json!({"record": {"name": "www.shop.example", "value": "192.0.2.1"}}),
        ),
        call(
            &environment_files_rpc::PutEnvironmentFile,
            json!({"arn": "arn:aws:s3:::shop/web.env", "content": "A=1"}),
        ),
        call(
            &image_registry_rpc::PutRepository,
            json!({"name": "shop", "create": true}),
        ),
        call(
            &logs_rpc::PutLogDestination,
            json!({"name": "central", "url": "http://127.0.0.1:1/v1/logs"}),
        ),
        call(
            &membership_rpc::CreateJoinToken,
            json!({"role": "agent", "validSeconds": 600}),
        ),
        call(
            &notifications_rpc::PutChannel,
            json!({"name": "team", "kind": "webhook", "url": "http://127.0.0.1:1/"}),
        ),
        call(
            &notifications_rpc::PutSilence,
            json!({"name": "web", "seconds": 600}),
        ),
        call(
            &operators_rpc::PutOperator,
            json!({"name": "ci", "role": "viewer", "tokenValidSeconds": 600}),
        ),
        call(
            &console_sessions_rpc::CreateConsoleLink,
            json!({"user": "ci"}),
        ),
        call(
            &projects_rpc::PutProject,
            json!({"project": {"name": "shop"}}),
        ),
        call(
            &schedules_rpc::PutSchedule,
            json!({"name": "daily", "scheduleExpression": "cron(0 0 1 1 ? 2099)", "runTask": {"taskDefinition": "job"}}),
        ),
        call(
            &settings_rpc::PutSetting,
            json!({"name": "cpu-overcommit", "value": "3"}),
        ),
    ]
}

async fn start() -> Server {
    let server = Server::start().await;
    let definition = json!({"family": "job", "containerDefinitions": [{"name": "job", "image": "job", "memory": 16}]});
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    server
}

/// Returns the sorted errors, with `None` for a success, and the number of values that the state then has.
async fn outcome(
    server: &Server,
    request: &EncodedCall,
    at_once: usize,
) -> (Vec<Option<String>>, usize) {
    let operator = Principal::Operator("operator".to_owned());
    let send = async |_| {
        let response = server.grpc_as(&operator, request.method(), request.message().to_vec());
        response
            .await
            .err()
            .map(|status| status.message().to_owned())
    };

    let mut errors = Vec::new();
    while errors.len() < CLIENTS {
        errors.extend(join_all((0..at_once).map(&send)).await);
    }
    errors.sort();
    (
        errors,
        format!("{:#?}", server.api.newest()).lines().count(),
    )
}

#[tokio::test]
async fn concurrent_creates_have_the_same_outcome_as_sequential_ones() {
    let (sequential, concurrent) = (start().await, start().await);
    for request in requests() {
        let expected = outcome(&sequential, &request, 1).await;
        assert_eq!(expected.0[0], None, "{}", request.method());

        let found = outcome(&concurrent, &request, CLIENTS).await;
        assert_eq!(found, expected, "{}", request.method());
    }
}

#[test]
fn every_create_operation_is_raced_or_has_a_reason() {
    let names = table::all()
        .filter(|operation| operation.service.is_none())
        .map(|operation| operation.name);
    let creates = names.filter(|name| PREFIXES.iter().any(|prefix| name.starts_with(prefix)));

    let raced = requests()
        .into_iter()
        .map(|request| table::find(request.method()).unwrap().name);
    let exempt = NOT_RACED.iter().flat_map(|(names, _)| names.split(' '));
    assert_eq!(
        BTreeSet::from_iter(creates),
        BTreeSet::from_iter(raced.chain(exempt))
    );
}
