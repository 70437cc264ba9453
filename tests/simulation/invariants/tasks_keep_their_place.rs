//! Guarantee 10. Only a lower priority is displaced, and no task takes the room that the database needs to return to its volume.

use roadstead_core::state::priority::Priority;
use roadstead_core::state::task::StopCode;
use roadstead_core::{ClusterState, Command};

use super::Name::TasksKeepTheirPlace;
use crate::host::volumes::volume_id;
use crate::world::World;

pub(crate) fn check(world: &World, before: &ClusterState, command: &Command, after: &ClusterState) {
    if let Command::StopTasks {
        tasks,
        code: StopCode::Displaced,
        ..
    } = command
        && let Some(task) = tasks
            .iter()
            .filter_map(|id| before.tasks.get(id))
            .find(|task| before.task_priority(task) != Priority::Low)
    {
        world.violated(
            TasksKeepTheirPlace,
            format!("{} of {} was displaced", task.id, task.group),
        );
    }

    if world.plan.full
        && matches!(command, Command::StartTasks { .. })
        && (can_return(before), can_return(after)) == (Some(true), Some(false))
    {
        world.violated(
            TasksKeepTheirPlace,
            "a new task has taken the database's room".to_owned(),
        );
    }
}

/// Returns `None` unless the database is down and stays on its host.
fn can_return(state: &ClusterState) -> Option<bool> {
    let id = volume_id();
    let host = state
        .container_instances
        .get(&state.files_of(&id)?.container_instance)?;
    let last = state
        .tasks
        .values()
        .find(|task| task.group == "service:db")?;
    let moves = state
        .job_of(&id)
        .and_then(|job| job.destination())
        .is_some_and(|to| *to != host.id);

    (!moves && state.tasks_with_volume(&id).next().is_none()).then(|| {
        host.reserved
            .lack(&host.registered, &last.reserved)
            .is_none()
    })
}
