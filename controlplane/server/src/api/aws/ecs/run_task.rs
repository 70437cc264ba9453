//! RunTask: places standalone tasks and starts them.

pub(in crate::api) mod chosen;

use roadstead_core::state::placement::check_constraints;
use roadstead_core::{Command, Exception, Rejection};
use roadstead_proto::ecs::{RunTaskRequest, RunTaskResponse};

use crate::api::Api;
use crate::clock;
use crate::convert::task as convert;
use crate::error::ApiError;
use crate::launch::{TaskLaunchRequest, check_instances, resolve, resolve_in};

/// Maximum placement attempts when concurrent writes invalidate a placement.
const TRIES: usize = 5;

pub(super) async fn run(
    api: &Api,
    mut request: RunTaskRequest,
) -> Result<RunTaskResponse, ApiError> {
    if api.context.dialect.enables_exec() {
        request.enable_execute_command.get_or_insert(true);
    }
    carry_out(api, TaskLaunchRequest::read(request)?).await
}

async fn carry_out(api: &Api, mut wanted: TaskLaunchRequest) -> Result<RunTaskResponse, ApiError> {
    for _ in 0..TRIES {
        if let Some(response) = attempt(&mut wanted, api).await? {
            return Ok(response);
        }
    }
    let text = "Other requests took the resources while this one was being placed. Try again.";
    Err(Rejection::client(text).into())
}

/// Returns `None` if another request has taken the resources first.
async fn attempt(
    wanted: &mut TaskLaunchRequest,
    api: &Api,
) -> Result<Option<RunTaskResponse>, ApiError> {
    let mut state = api.read().await?;
    let has_volumes = |id| !state.task_definitions[&id].content.volumes.is_empty();
    if state.awaits_copies() && resolve(&state, wanted.definition.as_deref()).is_ok_and(has_volumes)
    {
        state = api.read_with_volumes().await?;
    }
    state.active_cluster(&wanted.cluster)?;
    if let Some(response) = wanted.repeated(&state)? {
        return Ok(Some(response));
    }
    let id = resolve_in(&state, &wanted.cluster, wanted.definition.as_deref())?;
    // A retry places the same revision.
    wanted.definition = Some(id.to_string());
    let definition = &state.task_definitions[&id];
    wanted.check(&state, definition)?;
    check_constraints(
        &wanted.constraints,
        &definition.content.placement_constraints,
    )?;
    check_instances(&state, &wanted.cluster)?;
    let (tasks, failures) = wanted.place(&state, definition);
    if tasks.is_empty() {
        return Ok(Some(RunTaskResponse {
            tasks: Vec::new(),
            failures,
        }));
    }
    let ids: Vec<_> = tasks.iter().map(|task| task.id.clone()).collect();
    let at = clock::now();
    let state = match api.write(Command::StartTasks { tasks, at }).await {
        Err(ApiError::Rejected(rejection)) if rejection.exception == Exception::Stale => {
            return Ok(None);
        }
        written => written?,
    };
    let started = ids.iter().filter_map(|id| state.tasks.get(id));
    let tasks = started
        .map(|task| convert::to_proto(&state, task))
        .collect();
    Ok(Some(RunTaskResponse { tasks, failures }))
}
