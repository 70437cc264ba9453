//! Streams one container's log: its recent lines from its host, and the rest from the servers.

use std::sync::Arc;

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, Rejection};
use roadstead_logs::LogStream;
use roadstead_proto::agent::OpenLogs;
use roadstead_proto::console::{LogChunk, TaskLogsRequest};
use roadstead_proto::rpc::Messages;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::api::Api;
use crate::api::aws::ecs::task;
use crate::container_logs::{Lines, LogReadOptions};
use crate::convert::{self, name};
use crate::error::ApiError;

/// Without a tail or a start time, a follower gets about as much history as a host stores.
const FOLLOWED_BYTES: u64 = 20 << 20;

/// Opens the requested log.
pub(super) async fn open(
    api: &Api,
    request: TaskLogsRequest,
) -> Result<Messages<LogChunk>, Status> {
    let leader_term = &api.services.leader_terms.current()?;
    let state = &*api.read().await?;
    let (cluster, named) = (request.cluster.as_deref(), request.task.as_deref());
    let task = match task::find(state, cluster, named) {
        Ok(task) => task,
        Err(unknown) => {
            let kept = forgotten(api, state, &request).await?;
            let kept = kept.ok_or_else(|| ApiError::from(unknown))?;
            return Ok(Box::pin(joined(None, kept)));
        }
    };
    let container = container_of(state, task, request.container.clone()).map_err(ApiError::from)?;
    let follow = request.follow.unwrap_or(false);
    let wanted = wanted(&request, task.id.clone(), container.clone());
    let open = OpenLogs {
        task_id: task.id.to_string(),
        container,
        follow,
        tail: wanted.tail,
        since: wanted.since,
        ..OpenLogs::default()
    };
    let delivery = api
        .services
        .log_relay
        .open(leader_term, &task.container_instance, open)
        .await;
    let logs = Arc::clone(&api.services.logs);
    let (is_stopped, is_disconnected) = (task.stopped(), delivery.is_err());
    let answered = async move {
        let away = match delivery {
            Err(away) => away,
            Ok(mut host) => match host.hello.await {
                Ok(hello) if hello.error.is_empty() => {
                    let has_history = hello.history_end > 0 && wanted.max_bytes == u64::MAX;
                    let history = LogReadOptions {
                        end: hello.history_end,
                        tail: hello.history_lines,
                        ..wanted
                    };
                    return Ok(joined(
                        if has_history {
                            logs.open(history).await?
                        } else {
                            None
                        },
                        host.lines,
                    ));
                }
                // The host no longer knows the task, or has failed and this has not been detected yet.
                Ok(_) | Err(_) => host
                    .lines
                    .recv()
                    .await
                    .and_then(Result::err)
                    .unwrap_or_else(|| Status::unavailable("the agent did not send the log")),
            },
        };
        let goes_on = (follow && !is_stopped).then(|| away.clone());
        Ok::<_, Status>(joined(
            None,
            logs.open(LogReadOptions { goes_on, ..wanted })
                .await?
                .ok_or(away)?,
        ))
    };
    Ok(if is_stopped || is_disconnected {
        Box::pin(answered.await?)
    } else {
        // Respond without waiting for the first line, which may take a long time.
        Box::pin(stream::once(answered).try_flatten())
    })
}

/// Opens the log of a task that is no longer in the state.
async fn forgotten(
    api: &Api,
    state: &ClusterState,
    request: &TaskLogsRequest,
) -> Result<Option<Lines>, Status> {
    let cluster = name::cluster(request.cluster.as_deref());
    let task = name::task(request.task.as_deref()).map_err(ApiError::from)?;
    let Some(container) = api
        .services
        .logs
        .container_of(state, &cluster, &task, request.container.as_deref())
        .await?
    else {
        return Ok(None);
    };
    api.services
        .logs
        .open(wanted(request, task, container))
        .await
}

fn wanted(request: &TaskLogsRequest, task: TaskId, container: String) -> LogReadOptions {
    let (tail, since) = (request.tail().try_into().unwrap_or(0), since(request));
    let max_bytes = if request.follow() && tail == 0 && since == 0 {
        FOLLOWED_BYTES
    } else {
        u64::MAX
    };
    LogReadOptions {
        task,
        container,
        tail,
        since,
        end: u64::MAX,
        max_bytes,
        goes_on: None,
    }
}

/// Returns the status of a log's container, which shows whether more lines may follow. Returns `None` if the task is no
/// longer in the state.
pub(super) fn last_status(state: &ClusterState, stream: &LogStream) -> Option<String> {
    let task = state.tasks.get(&TaskId::new(stream.task.clone()))?;
    let mut containers = task.containers.iter();
    let container = containers.find(|container| container.name == stream.container);
    let status = container.map_or(task.last_status, |container| container.last_status);
    Some(convert::task::last_status(status).to_owned())
}

/// Returns the requested start time, in milliseconds since the epoch.
#[expect(
    clippy::cast_possible_truncation,
    reason = "a conversion that saturates, far from any time that a log holds"
)]
fn since(request: &TaskLogsRequest) -> i64 {
    let since = request.since.unwrap_or_default();
    (since * 1000.0).floor() as i64
}

type Line = Result<LogChunk, Status>;

fn joined(history: Option<Lines>, rest: Lines) -> impl Stream<Item = Line> + Send {
    stream::iter(history.into_iter().chain([rest])).flat_map(ReceiverStream::new)
}

pub(in crate::api) fn container_of(
    state: &ClusterState,
    task: &Task,
    named: Option<String>,
) -> Result<String, Rejection> {
    let definition = state.task_definitions.get(&task.task_definition);
    let containers = definition
        .map(|definition| definition.content.containers.as_slice())
        .unwrap_or_default();
    let names: Vec<&str> = containers
        .iter()
        .map(|container| container.name.as_str())
        .collect();
    match (named, names.as_slice()) {
        (Some(named), _) if names.contains(&named.as_str()) => Ok(named),
        (None, [only]) => Ok((*only).to_owned()),
        (Some(named), _) => Err(Rejection::invalid(format!(
            "container '{named}' is not in the task; it has {}.",
            names.join(", ")
        ))),
        (None, _) => Err(Rejection::invalid(format!(
            "container must name one of {}.",
            names.join(", ")
        ))),
    }
}
