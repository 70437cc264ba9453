//! Places or times out the standalone tasks that wait in PROVISIONING, and updates the waiting tasks of services.

use std::time::Duration;

use crate::deployment::{PassInputs, provisioning};
use crate::id::ContainerInstanceId;
use crate::scheduler::{Demand, Scratch, architecture};
use crate::state::document::DocumentKind;
use crate::state::task::{NewTask, StopCode, Task, TaskSettings};
use crate::{ClusterState, Command, Timestamp};

const TIMEOUT_MINUTES: u64 = 30;

pub fn decide(state: &ClusterState, now: Timestamp, outside: &mut impl PassInputs) -> Vec<Command> {
    let waiting = state.provisioning_tasks();
    if waiting.is_empty() && state.documents_of(DocumentKind::HostGroup).next().is_none() {
        return Vec::new();
    }
    let mut scratch = Scratch::new(state);
    let mut commands = Vec::new();
    // Placement visits every host, so a failure is not repeated for similar tasks.
    let mut unplaceable: Vec<&Task> = Vec::new();
    for task in waiting.into_iter().filter(|task| task.service.is_none()) {
        if now.since(task.created_at) >= Duration::from_mins(TIMEOUT_MINUTES) {
            commands.push(Command::StopTasks {
                tasks: vec![task.id.clone()],
                code: StopCode::TaskFailedToStart,
                reason: format!("No host had room for the task within {TIMEOUT_MINUTES} minutes"),
                at: now,
            });
        } else if !unplaceable.iter().any(|other| have_same_needs(task, other))
            && let Some(demand) = Demand::of_task(state, task)
        {
            match scratch.places(&demand).take() {
                Ok(host) => {
                    let fallbacks = architecture::fallbacks(state, &demand, &host);
                    commands.push(Command::StartTasks {
                        tasks: vec![placed(task, host, fallbacks)],
                        at: now,
                    });
                }
                Err(_) => unplaceable.push(task),
            }
        }
    }
    commands.extend(provisioning::reconcile(state, &mut scratch, now, outside));
    commands
}

pub(super) fn have_same_needs(a: &Task, b: &Task) -> bool {
    (&a.cluster, &a.group, &a.task_definition, &a.reserved)
        == (&b.cluster, &b.group, &b.task_definition, &b.reserved)
        && (&a.settings.placement, &a.settings.subnets)
            == (&b.settings.placement, &b.settings.subnets)
}

fn placed(
    task: &Task,
    container_instance: ContainerInstanceId,
    fallback_instances: Vec<ContainerInstanceId>,
) -> NewTask {
    NewTask {
        id: task.id.clone(),
        cluster: task.cluster.clone(),
        task_definition: task.task_definition.clone(),
        container_instance,
        service: None,
        group: Some(task.group.clone()),
        started_by: task.started_by.clone(),
        overrides: task.overrides.clone(),
        settings: TaskSettings {
            placement: None,
            fallback_instances,
            ..task.settings.clone()
        },
    }
}
