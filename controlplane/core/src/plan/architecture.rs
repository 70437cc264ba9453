//! Corrects a placement after an agent has reported that the image does not support its CPU architecture.

use crate::resources::Resources;
use crate::scheduler::{Demand, Ineligible, Scratch};
use crate::state::task::{Task, TaskStateChange};
use crate::{ClusterState, Command, Timestamp};

/// Returns the command to write ahead of an agent's report, if the report shows a mismatch that another host can resolve.
///
/// `unsupported` names the containers whose images do not support the host's architecture.
#[must_use]
pub fn correction(
    state: &ClusterState,
    change: &TaskStateChange,
    unsupported: &[String],
    at: Timestamp,
) -> Option<Command> {
    let task = state.tasks.get(&change.task)?;
    if task.container_instance != change.container_instance {
        return None;
    }
    let definition = state.task_definitions.get(&task.task_definition)?;
    let container = unsupported
        .iter()
        .filter_map(|name| definition.container(name))
        .find(|container| container.essential)?;
    let attempt = |move_to| {
        let command = Command::AvoidArchitecture {
            task: task.id.clone(),
            container: container.name.clone(),
            move_to,
            at,
        };
        let mut after = state.clone();
        after.apply(command.clone()).ok()?;
        (task.service.is_none() || has_candidate(&after, task)).then_some(command)
    };
    if task.service.is_some() {
        return attempt(None);
    }
    let mut hosts = task.settings.fallback_instances.clone();
    hosts.sort_by_cached_key(|host| state.count_live_tasks_on(host));
    hosts.into_iter().map(Some).find_map(attempt)
}

/// Returns whether some host could run the replacement of a task, now or once it has room.
fn has_candidate(state: &ClusterState, task: &Task) -> bool {
    let Some(demand) = Demand::of_task(state, task) else {
        return false;
    };
    match Scratch::without_holds(state).places(&demand).take() {
        Ok(_) => true,
        Err(nowhere) => nowhere.0.iter().any(|(host, ineligible)| {
            let total = &state.container_instances[host].registered;
            *ineligible >= Ineligible::DistinctInstance
                && Resources::default().lack(total, &demand.needed).is_none()
        }),
    }
}
