//! Where a container's log is read: on its host while that answers, else from what the servers keep.

use std::sync::Arc;

use futures_util::{TryStreamExt as _, stream};
use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::agent::OpenLogs;
use roadstead_proto::console::{LogChunk, TaskLogsRequest};
use roadstead_proto::rpc::Messages;
use roadstead_store::LogStream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::Status;

use crate::api::Api;
use crate::api::aws::ecs::task;
use crate::container_logs::{Lines, Wanted};
use crate::convert::{self, name};
use crate::error::Refusal;

/// Opens the log that a request means.
pub(super) async fn open(
    api: &Api,
    request: TaskLogsRequest,
) -> Result<Messages<LogChunk>, Status> {
    let reign = &api.services.reigns.current()?;
    let state = &*api.read().await?;
    let tail = request.tail.and_then(|tail| u32::try_from(tail).ok());
    let tail = tail.unwrap_or(0);
    let since = since(&request);
    let (cluster, named) = (request.cluster.as_deref(), request.task.as_deref());
    let task = match task::find(state, cluster, named) {
        Ok(task) => task,
        Err(unknown) => {
            let kept = forgotten(api, state, &request, tail).await?;
            let kept = kept.ok_or_else(|| Refusal::from(unknown))?;
            return Ok(Box::pin(begun(None, kept)));
        }
    };
    let container = container_of(state, task, request.container).map_err(Refusal::from)?;
    let follow = request.follow.unwrap_or(false);
    let open = OpenLogs {
        request_id: String::new(),
        task_id: task.id.to_string(),
        container: container.clone(),
        follow,
        tail,
        since,
        ..OpenLogs::default()
    };
    let asked = api
        .services
        .log_relay
        .open(reign, &task.container_instance, open)
        .await;
    let logs = Arc::clone(&api.services.logs);
    let (id, is_stopped) = (task.id.clone(), task.stopped());
    let kept = async move |away: Status| {
        let wanted = Wanted {
            task: id,
            container,
            tail,
            since,
            goes_on: (follow && !is_stopped).then(|| away.clone()),
        };
        let kept = logs.open(wanted).await?;
        Ok::<_, Status>(begun(None, kept.ok_or(away)?))
    };
    let mut lines = match asked {
        Ok(lines) => lines,
        Err(away) => return Ok(Box::pin(kept(away).await?)),
    };
    // A host may have forgotten the task by now, or be gone before anybody has noticed.
    let answered = async move {
        match lines.recv().await {
            Some(Err(away)) => kept(away).await,
            first => Ok(begun(first, lines)),
        }
    };
    Ok(if is_stopped {
        Box::pin(answered.await?)
    } else {
        // Its first line may be long in coming.
        Box::pin(stream::once(answered).try_flatten())
    })
}

/// Opens the log of a task that the state does not have any more.
async fn forgotten(
    api: &Api,
    state: &ClusterState,
    request: &TaskLogsRequest,
    tail: u32,
) -> Result<Option<Lines>, Status> {
    let cluster = name::cluster(request.cluster.as_deref());
    let task = name::task(request.task.as_deref()).map_err(Refusal::from)?;
    let container = match &request.container {
        Some(named) => named.clone(),
        None => match api
            .services
            .logs
            .container_of(state, &cluster, &task)
            .await?
        {
            Some(only) => only,
            None => return Ok(None),
        },
    };
    let wanted = Wanted {
        task,
        container,
        tail,
        since: since(request),
        goes_on: None,
    };
    api.services.logs.open(wanted).await
}

/// Returns whether more may come of a log, as the status of its container; `None` when the task is forgotten.
pub(super) fn last_status(state: &ClusterState, stream: &LogStream) -> Option<String> {
    let task = state.tasks.get(&TaskId::new(stream.task.clone()))?;
    let mut containers = task.containers.iter();
    let container = containers.find(|container| container.name == stream.container);
    let status = container.map_or(task.last_status, |container| container.last_status);
    Some(convert::task::last_status(status).to_owned())
}

/// Returns from when on lines are wanted, in milliseconds since the epoch.
#[expect(
    clippy::cast_possible_truncation,
    reason = "a conversion that saturates, far from any time that a log holds"
)]
fn since(request: &TaskLogsRequest) -> i64 {
    let since = request.since.unwrap_or_default();
    (since * 1000.0).floor() as i64
}

type Line = Result<LogChunk, Status>;

fn begun(first: Option<Line>, rest: Lines) -> impl Stream<Item = Line> + Send {
    tokio_stream::iter(first).chain(ReceiverStream::new(rest))
}

pub(in crate::api) fn container_of(
    state: &ClusterState,
    task: &Task,
    named: Option<String>,
) -> Result<String, Rejection> {
    let definition = state.task_definitions.get(&task.task_definition);
    let containers = definition
        .map(|one| one.content.containers.as_slice())
        .unwrap_or_default();
    let names: Vec<&str> = containers.iter().map(|one| one.name.as_str()).collect();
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
