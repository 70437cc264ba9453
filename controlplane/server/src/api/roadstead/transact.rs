//! Runs several calls as one write, for the `ctl` commands that need more than one.

use parking_lot::Mutex;
use roadstead_proto::console::{EncodedCall, TransactRequest, TransactResponse};
use roadstead_proto::ecs::ecs_rpc;
use tonic::Status;

use super::client::{Client, error_code, invalid};
use crate::access::audit;
use crate::actions::trail::{Changes, recording};
use crate::api::{Api, operations, table};
use crate::convert::name;
use crate::error::ApiError;

// Each call is checked and audited as itself.
operations! {
    [grpc(console::console_rpc)] {
        Transact: transact, read(Anyone);
    }
}

const MAX_CALLS: usize = 1000;
/// These change nothing except through their store.
const OPERATIONS_IN_TRANSACTIONS: [&str; 11] = [
    "Alarms",
    "ApplicationAutoScaling",
    "CreateLoadBalancer",
    "CreateSecret",
    "CreateService",
    "CreateTargetGroup",
    "PutSecretValue",
    "RegisterTaskDefinition",
    "RunTask",
    "UpdateSecretVersionStage",
    "UpdateService",
];

/// Why a transaction writes nothing.
enum Abort {
    Rejected(Status),
    /// `RunTask` reports a lack of room in its response, not as an error.
    NoTask(TransactResponse),
}

impl From<ApiError> for Abort {
    fn from(error: ApiError) -> Self {
        Self::Rejected(error.into())
    }
}

async fn transact(api: &Api, request: TransactRequest) -> Result<TransactResponse, Status> {
    if request.calls.len() > MAX_CALLS {
        return Err(invalid(format!(
            "A transaction can have at most {MAX_CALLS} calls."
        )));
    }

    if request.calls.iter().any(is_run_task) {
        api.read_with_volumes().await?;
    }

    let (calls, audited, changes) = (&request.calls, &Mutex::default(), Changes::default());
    let api = &if request.dry_run() {
        api.dry_run().await?
    } else {
        api.clone()
    };
    let transaction = table::transaction(api, |staged| {
        Box::pin(async move {
            let client = Client::new(staged, &name::cluster(None));
            let response = send_all(&client, calls).await;
            *audited.lock() = std::mem::take(&mut *client.audited.lock());
            match response {
                Ok(response) if response.results.iter().any(has_started_no_task) => {
                    Err(Abort::NoTask(response))
                }
                response => response.map_err(Abort::Rejected),
            }
        })
    });
    let (outcome, response) = match recording(changes.clone(), transaction).await {
        Ok(response) => (audit::DONE.to_owned(), Ok(response)),
        Err(Abort::NoTask(response)) => ("NoTaskStarted".to_owned(), Ok(response)),
        Err(Abort::Rejected(status)) => (error_code(&status), Err(status)),
    };
    if request.dry_run() && response.is_ok() {
        return response;
    }

    let mut calls = std::mem::take(&mut *audited.lock()).into_iter();
    let mut changes = changes.lock();
    while let Some(call) = calls.next() {
        // The last call also gets the changes that are not named after their operation.
        let own = Vec::from_iter(changes.extract_if(.., |change| {
            calls.len() == 0 || call.action.ends_with(&change.action)
        }));
        let entry = api.services.audit.begin(
            api.context.peer.clone(),
            api.context.origin.map(|origin| origin.address),
            call,
        );
        *entry.changes().lock() = own;
        entry.end(&outcome);
    }
    tracing::info!(user = api.context.peer, outcome, "transaction finished");
    response
}

fn is_run_task(call: &EncodedCall) -> bool {
    call.method() == ecs_rpc::RunTask.0.path
}

fn has_started_no_task(result: &EncodedCall) -> bool {
    is_run_task(result)
        && ecs_rpc::RunTask
            .decode_response(result.message())
            .is_ok_and(|response| response.tasks.is_empty())
}

async fn send_all(client: &Client, calls: &[EncodedCall]) -> Result<TransactResponse, Status> {
    let mut results = Vec::new();
    for call in calls {
        let operation = table::find(call.method())
            .filter(|operation| OPERATIONS_IN_TRANSACTIONS.contains(&operation.name));
        let Some(method) = operation.and_then(|operation| operation.grpc) else {
            return Err(invalid(format!(
                "{:.200} cannot be part of a transaction.",
                call.method()
            )));
        };
        let response = client
            .send(method.path, call.message().to_vec().into())
            .await?;
        results.push(EncodedCall {
            method: call.method.clone(),
            message: Some(response.into()),
        });
    }
    Ok(TransactResponse { results })
}
