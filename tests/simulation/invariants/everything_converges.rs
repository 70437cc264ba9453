//! After the faults stop, the cluster converges. Every service runs its desired count and revision, every target is
//! healthy, and no host has leftovers.

use roadstead_core::ClusterState;
use roadstead_core::state::service::{RolloutState, Service, ServiceStatus};
use roadstead_core::state::task::{DesiredStatus, LastStatus, TargetHealth};

use crate::world::World;

/// Describes everything that has not converged yet.
pub(crate) fn flapping(world: &World) -> Vec<String> {
    let state = world.state();
    let mut flapping = Vec::new();
    for (server, (applied, _)) in world.log.states().iter().enumerate() {
        if *applied != world.log.length() {
            flapping.push(format!("server {server} has not applied everything"));
        }
    }
    for instance in state.container_instances.values() {
        if !instance.agent_connected {
            flapping.push(format!(
                "the agent of {} counts as disconnected",
                instance.id
            ));
        }
    }
    if state.load_balancer_nodes.len() != crate::world::BALANCERS {
        flapping.push("not every load balancer is registered".to_owned());
    }
    for service in state.services.values() {
        flapping.extend(unrest_of(&state, service));
        flapping.extend(super::daemons_keep_their_hosts::flapping(&state, service));
    }
    for task in state.tasks.values() {
        if !task.stopped() && task.desired_status == DesiredStatus::Stopped {
            flapping.push(format!("task {} has not stopped", task.id));
        }
    }
    for task in state.storage.fences.keys() {
        flapping.push(format!("task {task} is still fenced"));
    }
    for job in state.volume_jobs() {
        flapping.push(format!(
            "a {} is still in phase {:?}",
            job.kind.name(),
            job.phase
        ));
    }
    for host in &world.hosts {
        flapping.extend(host.leftovers(&state));
    }
    flapping
}

fn unrest_of(state: &ClusterState, service: &Service) -> Option<String> {
    let id = &service.id;
    if service.status != ServiceStatus::Active {
        let gone = service.status == ServiceStatus::Inactive;
        return (!gone).then(|| format!("{id} is still being deleted"));
    }
    let primary = service.primary();
    if !service.steady || primary.rollout_state != RolloutState::Completed {
        let last_event = service.events.front().map(|event| event.message.as_str());
        return Some(format!(
            "{id} is not steady: {:?}, last event {last_event:?}, waits until {:?}",
            primary.rollout_state, service.retry_at
        ));
    }
    let tasks: Vec<_> = state.live_tasks_of(id).collect();
    if tasks.len() != service.spec.desired_count as usize || service.deployments.len() != 1 {
        return Some(format!(
            "{id} has {} tasks, not {}",
            tasks.len(),
            service.spec.desired_count
        ));
    }
    tasks.into_iter().find_map(|task| {
        let healthy = state
            .target_groups_of(task)
            .all(|group| task.target_health.get(group) == Some(&TargetHealth::Healthy));
        let current = task.task_definition == service.spec.task_definition;
        let runs = task.last_status == LastStatus::Running;
        (!healthy || !current || !runs)
            .then(|| format!("task {} of {id} is not as it shall be", task.id))
    })
}
