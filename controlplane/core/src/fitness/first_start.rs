//! Protects the first start of a database from its own health check.
//!
//! Database images import their dump only into an empty directory, and accept no connections meanwhile. A replacement would skip the
//! import, and become healthy with a part of the data.

use std::time::Duration;

use crate::state::document::project;
use crate::state::service::Service;
use crate::state::task::{DesiredStatus, Task};
use crate::{ClusterState, Timestamp};

const MAX_DURATION: Duration = Duration::from_hours(24);

/// Returns when the protection of a task ends, if the task may be initializing its data.
#[must_use]
pub fn deadline(state: &ClusterState, service: &Service, task: &Task) -> Option<Timestamp> {
    if task.was_healthy
        || task.desired_status != DesiredStatus::Running
        || !service.is_primary(task)
    {
        return None;
    }
    let spec = &service.spec;
    let definition = &state.task_definitions.get(&task.task_definition)?.content;

    let is_only_writer = (spec.desired_count == 1 || definition.has_replica_volumes())
        && !spec.settings.is_daemon()
        && !definition.written_data().is_empty();
    // A Compose file cannot set the grace period.
    let has_explicit_grace =
        spec.health_check_grace_period_seconds > 0 && definition.compose_project().is_none();
    if !is_only_writer || has_explicit_grace {
        return None;
    }

    // Outside a project, only failed tasks make a service return to the revision that worked.
    let has_new_volume = project::owner(service).is_some()
        && state.volumes_of(task).iter().any(|id| {
            state
                .volumes
                .get(id)
                .is_some_and(|volume| volume.created_at == task.created_at)
        });
    let since = task
        .running_since
        .filter(|_| service.completed.is_empty() || has_new_volume)?;
    Some(since.after(MAX_DURATION))
}

/// Returns whether a task of this service may be initializing its data, and fails its checks so far.
#[must_use]
pub fn is_under_way(state: &ClusterState, service: &Service) -> bool {
    let mut tasks = state.live_tasks_of(&service.id);
    tasks.any(|task| {
        deadline(state, service, task).is_some() && !super::passes_checks(state, service, task)
    })
}
