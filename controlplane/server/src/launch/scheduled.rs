//! A schedule's `RunTask` request: validated when it is stored, and placed each time the schedule is due.

use std::collections::BTreeSet;

use roadstead_core::id::ClusterName;
use roadstead_core::state::task::NewTask;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs::{Failure, RunTaskRequest};

use super::{TaskLaunchRequest, check_instances, resolve};
use crate::convert::name;

/// Validates a request as `RunTask` would, and serializes it for storage.
pub(crate) fn write(state: &ClusterState, request: &RunTaskRequest) -> Result<String, Rejection> {
    if request.client_token.is_some() {
        return Err(Rejection::invalid(
            "A clientToken would let a schedule run only once; leave it out.",
        ));
    }
    checked(state, request.clone())?;
    serde_json::to_string(request).map_err(|error| Rejection::invalid(error.to_string()))
}

pub(crate) fn read(text: &str) -> Result<RunTaskRequest, Rejection> {
    serde_json::from_str(text).map_err(|error| {
        Rejection::client(format!(
            "The request of the schedule cannot be read: {error}."
        ))
    })
}

/// Places or queues all tasks of a request, or none.
pub(crate) fn place(state: &ClusterState, text: &str) -> Result<Vec<NewTask>, Rejection> {
    let (wanted, definition) = checked(state, read(text)?)?;
    check_instances(state, &wanted.cluster)?;
    let (tasks, failures) = wanted.place(state, definition);
    if i32::try_from(tasks.len()) == Ok(wanted.count) {
        return Ok(tasks);
    }
    let reasons: BTreeSet<_> = failures.iter().map(Failure::reason).collect();
    let reasons = Vec::from_iter(reasons).join(", ");
    Err(Rejection::client(format!(
        "no container instance fits ({reasons})"
    )))
}

/// Finds the revision that runs now. A family alone means its newest revision, except those from operators of other clusters.
pub(crate) fn revision<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    reference: Option<&str>,
) -> Result<&'a TaskDefinition, Rejection> {
    let newest = &state.task_definitions[&resolve(state, reference)?];
    let (family, None) = name::revision(state, reference)? else {
        return Ok(newest);
    };
    let mut revisions = state.revisions(&family).rev();
    let followed = revisions.find(|revision| revision.active() && revision.is_followed_in(cluster));
    followed.map(AsRef::as_ref).ok_or_else(|| {
        Rejection::client(format!(
            "Every revision of {family} was registered by a user without a role in cluster {cluster}. To run one, name it, as in {}.",
            newest.id
        ))
    })
}

fn checked(
    state: &ClusterState,
    request: RunTaskRequest,
) -> Result<(TaskLaunchRequest, &TaskDefinition), Rejection> {
    let wanted = TaskLaunchRequest {
        is_scheduled: true,
        ..TaskLaunchRequest::read(request)?
    };
    state.active_cluster(&wanted.cluster)?;
    let definition = revision(state, &wanted.cluster, wanted.definition.as_deref())?;
    wanted.check(state, definition)?;
    Ok((wanted, definition))
}
