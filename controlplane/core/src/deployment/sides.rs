//! The two sides of a service during a blue/green, canary or linear deployment: the new tasks and the old tasks.
//!
//! A separate pass keeps each side at the desired count, with its own floor and ceiling, so both are scaled, drained
//! and healed like any service. A task on neither side gets no requests and is stopped.

use std::collections::VecDeque;
use std::sync::Arc;

use super::incumbent;
use crate::id::TaskId;
use crate::state::service::{Deployment, Progress, RolloutState, Service, ServiceStatus};
use crate::state::task::{DesiredStatus, Task};
use crate::{ClusterState, Timestamp};

/// Returns the old side while it is kept: the service as it would be without the deployment.
pub(super) fn old_side(state: &ClusterState, service: &Service) -> Option<Service> {
    if !service.primary().progress.keeps_old_tasks() {
        return None;
    }
    let old = Deployment {
        progress: Progress::default(),
        ..incumbent(state, service)?.clone()
    };
    Some(Service {
        deployments: VecDeque::from([old]),
        failed_starts: service.older_starts.failed,
        retry_at: service.older_starts.retry_at,
        ..service.clone()
    })
}

/// Returns whether a task is on the side of the primary deployment.
pub(super) fn is_member(service: &Service, task: &Task) -> bool {
    let primary = service.primary();
    if primary.progress.keeps_old_tasks() {
        service.is_primary(task) && primary.rollout_state != RolloutState::Failed
    } else {
        task.is_alternate() == primary.alternate
    }
}

/// Returns the tasks on neither side: old tasks after the last step, and tasks of an aborted deployment.
pub(super) fn abandoned(state: &ClusterState, service: &Service, now: Timestamp) -> Vec<TaskId> {
    let is_needed = |task: &Task| {
        // A protected task may stay, unless it would share a target group with the new tasks.
        let is_protected =
            task.protection(now).is_some() && task.is_alternate() != service.primary().alternate;
        service.status == ServiceStatus::Active
            && (task.is_alternate() == service.serves_from_alternate() || is_protected)
    };
    let is_abandoned = |task: &&Arc<Task>| {
        task.desired_status == DesiredStatus::Running
            && !is_member(service, task)
            && !is_needed(task)
    };
    state
        .live_tasks_of(&service.id)
        .filter(is_abandoned)
        .map(|task| task.id.clone())
        .collect()
}
