//! Task scale-in protection. These operations have no gRPC clients, so their messages are defined here.

use std::time::Duration;

use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::ecs::Failure;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::{Api, missing, operations};
use crate::clock;
use crate::convert::{name, seconds, within};
use crate::error::ApiError;

operations! {
    [aws(Ecs)] {
        GetTaskProtection: get, read(InCluster(Viewer)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster();
        UpdateTaskProtection: update, write(InCluster(Operator)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster().direct(ResultFromLog);
    }
}

const USUAL_MINUTES: i32 = 120;
const MAX_MINUTES: i32 = 2880;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct GetTaskProtectionRequest {
    cluster: Option<String>,
    tasks: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ProtectedTask {
    task_arn: String,
    protection_enabled: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    expiration_date: Option<f64>,
}

/// Resolves references to live service tasks, with a failure for every other reference.
fn named(
    state: &ClusterState,
    cluster: Option<&str>,
    tasks: &[String],
) -> Result<(Vec<TaskId>, Vec<Failure>), Rejection> {
    let cluster = name::cluster(cluster);
    state.active_cluster(&cluster)?;
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    for reference in tasks {
        let id = name::task(Some(reference))?;
        let arn = state.arns().task(&cluster, &id);
        match state.tasks.get(&id).filter(|task| task.cluster == cluster) {
            None => failures.push(missing(arn)),
            Some(task) if task.service.is_none() || task.stopped() => failures.push(Failure {
                arn: Some(arn),
                reason: Some("TASK_NOT_VALID".to_owned()),
                detail: Some("only a running task of a service can be protected".to_owned()),
            }),
            Some(_) => found.push(id),
        }
    }
    Ok((found, failures))
}

fn response(state: &ClusterState, tasks: &[TaskId], failures: &[Failure]) -> Value {
    let now = clock::now();
    let one = |task: &Task| {
        let until = task.protection(now);
        ProtectedTask {
            task_arn: state.arns().task(&task.cluster, &task.id),
            protection_enabled: until.is_some(),
            expiration_date: until.map(seconds),
        }
    };
    let tasks = tasks.iter().filter_map(|id| state.tasks.get(id));
    json!({"protectedTasks": tasks.map(|task| one(task)).collect::<Vec<_>>(), "failures": failures})
}

async fn get(api: &Api, request: GetTaskProtectionRequest) -> Result<Value, ApiError> {
    within(request.tasks.len(), 100, "tasks")?;
    let state = api.read().await?;
    let (tasks, failures) = named(&state, request.cluster.as_deref(), &request.tasks)?;
    Ok(response(&state, &tasks, &failures))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UpdateTaskProtectionRequest {
    cluster: Option<String>,
    tasks: Vec<String>,
    protection_enabled: Option<bool>,
    expires_in_minutes: Option<i32>,
}

async fn update(api: &Api, request: UpdateTaskProtectionRequest) -> Result<Value, ApiError> {
    within(request.tasks.len(), 10, "tasks")?;
    let minutes = request.expires_in_minutes.unwrap_or(USUAL_MINUTES);
    if !(1..=MAX_MINUTES).contains(&minutes) {
        let text = format!("expiresInMinutes must be 1 to {MAX_MINUTES}.");
        return Err(Rejection::invalid(text).into());
    }
    let state = api.read().await?;
    let (mut tasks, mut failures) = named(&state, request.cluster.as_deref(), &request.tasks)?;
    let length = Duration::from_secs(u64::from(minutes.unsigned_abs()) * 60);
    let length = request
        .protection_enabled
        .unwrap_or(false)
        .then_some(length);
    failures.extend(protect(api, &mut tasks, length).await?);
    Ok(response(&api.newest(), &tasks, &failures))
}

/// Protects tasks for `length`, or ends their protection. Removes the blocked tasks from `tasks`, and returns their failures.
pub(crate) async fn protect(
    api: &Api,
    tasks: &mut Vec<TaskId>,
    length: Option<Duration>,
) -> Result<Vec<Failure>, ApiError> {
    let now = clock::now();
    let until = length.map(|length| now.after(length));
    let command = Command::ProtectTasks {
        tasks: tasks.clone(),
        until,
        at: Some(now),
    };
    let state = api.write(command).await?;
    let is_blocked = |id: &mut TaskId| {
        state.blocks_protection(id, now)
            && until.is_some()
            && state.tasks[&*id].protected_until != until
    };
    let failure = |id: TaskId| {
        Failure {
        arn: Some(state.arns().task(&state.tasks[&id].cluster, &id)),
        reason: Some("DEPLOYMENT_BLOCKED".to_owned()),
        detail: Some("the service would have more protected tasks than its desired count; let this task stop, or end another task's protection".to_owned()),
    }
    };
    Ok(tasks.extract_if(.., is_blocked).map(failure).collect())
}
