//! Simulated agents, load balancers and hooks for plans. Operations succeed instantly, and anything already unhealthy
//! stays unhealthy.

use imbl::ordmap::DiffItem;

use crate::id::ContainerInstanceId;
use crate::state::service::{Activity, DeploymentChange, HookStatus, Service};
use crate::state::task::{DesiredStatus, HealthStatus, LastStatus, TargetHealth, Task};
use crate::{ClusterState, Command, Timestamp};

/// Returns the next report for each task that has changed since the `answered` state.
pub(super) fn reports(
    answered: &ClusterState,
    state: &ClusterState,
    at: Timestamp,
) -> Vec<Command> {
    let changed = answered
        .tasks
        .diff(&state.tasks)
        .filter_map(|item| match item {
            DiffItem::Add(_, task) | DiffItem::Update { new: (_, task), .. } => {
                report(state, task, at)
            }
            DiffItem::Remove(..) => None,
        });
    changed.collect()
}

fn report(state: &ClusterState, task: &Task, at: Timestamp) -> Option<Command> {
    if task.draining_until.is_some() {
        return Some(Command::FinishDrain {
            task: task.id.clone(),
        });
    }
    if task.stopped() || !is_reached(state, task) {
        return None;
    }
    if task.desired_status == DesiredStatus::Stopped || task.last_status > LastStatus::Running {
        return Some(observed(task, LastStatus::Stopped, at));
    }
    let definition = state.task_definitions.get(&task.task_definition)?;
    if task.last_status == LastStatus::Pending
        || (task.health == HealthStatus::Unknown && definition.is_checked())
    {
        return Some(observed(task, LastStatus::Running, at));
    }
    let mut groups = state.target_groups_of(task);
    let unchecked = groups.find(|group| {
        matches!(
            task.target_health.get(*group),
            None | Some(TargetHealth::Initial { .. })
        )
    })?;
    Some(Command::SetTargetHealth {
        task: task.id.clone(),
        target_group: unchecked.clone(),
        health: TargetHealth::Healthy,
        at,
    })
}

fn observed(task: &Task, last_status: LastStatus, at: Timestamp) -> Command {
    let changes = vec![task.report(last_status, HealthStatus::Healthy)];
    Command::SubmitTaskStateChanges { changes, at }
}

/// Returns the confirmation that a deployment is waiting for: its hook succeeded, or the load balancers applied its
/// weights.
pub(super) fn consent(service: &Service, at: Timestamp) -> Option<Command> {
    let deployment = service.deployment_in_progress()?;
    let step = deployment.progress.step;
    let change = match deployment.progress.activity()? {
        Activity::Hook(_) if deployment.progress.awaited_hook().is_some() => {
            DeploymentChange::EndHook {
                step,
                status: HookStatus::Succeeded,
                reason: None,
            }
        }
        Activity::ShiftTest | Activity::Shift { .. } => DeploymentChange::FinishStep { step },
        Activity::Hook(_) | Activity::ScaleUp | Activity::Bake { .. } => return None,
    };
    Some(service.change_deployment(deployment.id, change, at))
}

/// Simulates losing a host: its agent disconnects and its targets time out.
pub(super) fn loss(state: &ClusterState, id: &ContainerInstanceId, at: Timestamp) -> Vec<Command> {
    let mut commands = vec![Command::SetAgentConnected {
        id: id.clone(),
        connected: false,
        at,
    }];
    for task in state.live_tasks_on(id) {
        commands.extend(
            state
                .target_groups_of(task)
                .map(|group| Command::SetTargetHealth {
                    task: task.id.clone(),
                    target_group: group.clone(),
                    health: TargetHealth::Unhealthy {
                        reason: "Target.Timeout".to_owned(),
                        description: "Request timed out".to_owned(),
                    },
                    at,
                }),
        );
    }
    commands
}

pub(super) fn is_reached(state: &ClusterState, task: &Task) -> bool {
    state.is_connected(&task.container_instance)
}
