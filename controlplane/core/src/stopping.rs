//! How long a service's task may take to stop. See docs/design/0043.
//!
//! ```text
//! leave names and load balancers ─► finish requests ─► pre-stop commands ─► stop signal ─► SIGKILL
//! └──────────────── drain limit ─────────────────┘     └─ stop timeout ─┘   └ stop timeout ┘
//! ```

use std::time::Duration;

use crate::state::service::Service;
use crate::state::task::{HealthStatus, StopCode, TargetHealth, Task};
use crate::state::task_definition::NetworkMode;
use crate::targets::{DRAIN_SECONDS, serves_while_stopping};
use crate::{ClusterState, Timestamp};

pub(crate) const DRAIN_CAPABILITY: &str = "roadstead.capability.drain";
/// The agents' default.
const DEFAULT_STOP_SECONDS: u32 = 30;

/// Returns how much longer the agent waits for a task's requests before it signals the task. `None` skips the wait.
#[must_use]
pub fn remaining_drain(state: &ClusterState, task: &Task, now: Timestamp) -> Option<Duration> {
    let began = task.stopping_at?;
    let service = state
        .service_of(task)
        .filter(|service| service.spec.desired_count > 0)?;

    // A broken task answers nothing, and replicas of a database hand over by themselves.
    let fails_everywhere = task
        .target_health
        .values()
        .map(|health| matches!(health, TargetHealth::Unhealthy { .. }))
        .min();
    let is_unhealthy = task.health == HealthStatus::Unhealthy || fails_everywhere == Some(true);
    let content = &state.task_definitions.get(&task.task_definition)?.content;
    let hands_over = task.settings.replica.is_some() || content.has_primary_check();
    // A volume's job waits for this stop. That prolongs the downtime, unless the task keeps getting new connections meanwhile.
    let keeps_serving = service.spec.has_safe_defaults()
        && state.moves_with_volume(task)
        && service
            .target_groups_of(task)
            .all(|group| serves_while_stopping(state, service, group));
    let is_urgent = task.stop_code == Some(StopCode::UserInitiated)
        && content.writes_to_shared_volume()
        && !keeps_serving;

    (!is_unhealthy && !hands_over && !is_urgent)
        .then(|| drain_limit(state, service, task).saturating_sub(now.distance(began)))
}

/// Returns whether the task's agent can and will wait for its requests.
pub(crate) fn agent_drains(state: &ClusterState, task: &Task, now: Timestamp) -> bool {
    let host = state.container_instances.get(&task.container_instance);
    let definition = state.task_definitions.get(&task.task_definition);
    host.is_some_and(|host| host.attribute(DRAIN_CAPABILITY).is_some())
        && definition.is_some_and(|definition| definition.content.network_mode != NetworkMode::Host)
        && remaining_drain(state, task, now).is_some()
}

/// Returns whether a task is stopping, and has not used up the time that it is allowed.
#[must_use]
pub fn is_within_grace(
    state: &ClusterState,
    service: &Service,
    task: &Task,
    now: Timestamp,
) -> bool {
    task.stopping_at.is_some_and(|began| {
        // Containers that depend on each other stop in turn.
        let timeouts: Duration = stop_timeouts(state, task).sum();
        state.can_report_stop(task)
            && now.distance(began) < drain_limit(state, service, task) + 2 * timeouts
    })
}

fn drain_limit(state: &ClusterState, service: &Service, task: &Task) -> Duration {
    let groups = service
        .target_groups_of(task)
        .filter_map(|name| state.target_groups.get(name));
    let delay = groups.map(|group| group.deregistration_delay()).max();
    delay.unwrap_or_else(|| {
        stop_timeouts(state, task).fold(Duration::from_secs(DRAIN_SECONDS.into()), Duration::max)
    })
}

pub(crate) fn stop_timeouts(state: &ClusterState, task: &Task) -> impl Iterator<Item = Duration> {
    let definition = state.task_definitions.get(&task.task_definition);
    let containers = definition
        .into_iter()
        .flat_map(|definition| &definition.content.containers);
    containers.map(|container| {
        Duration::from_secs(
            container
                .stop_timeout
                .unwrap_or(DEFAULT_STOP_SECONDS)
                .into(),
        )
    })
}
