//! Invariants of every state and state transition.

use std::collections::BTreeSet;

use roadstead_core::deployment::floor_and_ceiling;
use roadstead_core::fitness::{Fitness, fitness};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::{DesiredStatus, StopCode};
use roadstead_core::{ClusterState, Command, Timestamp};

/// No instance is overcommitted, and its reserved resources equal the sum over its tasks.
pub(crate) fn no_overcommit(state: &ClusterState) {
    for instance in state.container_instances.values() {
        let mut sum = Resources::default();
        let mut ports = BTreeSet::new();
        for task in state
            .tasks
            .values()
            .filter(|task| !task.stopped() && task.container_instance == instance.id)
        {
            sum.cpu_units += task.reserved.cpu_units;
            sum.memory_mib += task.reserved.memory_mib;
            for port in &task.reserved.ports {
                assert!(
                    ports.insert(*port),
                    "port {port:?} is given away twice on {}",
                    instance.id
                );
            }
        }
        assert_eq!(
            sum.cpu_units, instance.reserved.cpu_units,
            "CPU reserved on {}",
            instance.id
        );
        assert_eq!(
            sum.memory_mib, instance.reserved.memory_mib,
            "memory reserved on {}",
            instance.id
        );
        assert_eq!(
            ports, instance.reserved.ports,
            "ports reserved on {}",
            instance.id
        );
        assert!(
            sum.cpu_units <= instance.registered.cpu_units,
            "CPU overcommitted on {}",
            instance.id
        );
        assert!(
            sum.memory_mib <= instance.registered.memory_mib,
            "memory overcommitted on {}",
            instance.id
        );
    }
}

/// No task is where its definition's requirements are not met.
pub(crate) fn requirements_met(state: &ClusterState) {
    for task in state
        .tasks
        .values()
        .filter(|task| !task.stopped() && !task.is_provisioning())
    {
        let instance = &state.container_instances[&task.container_instance];
        for required in state.task_definitions[&task.task_definition].requirements() {
            assert!(
                required.met_by(instance),
                "task {} is on {}, which has no attribute {required}",
                task.id,
                instance.id
            );
        }
    }
}

/// No instance has two tasks of a daemon, and none is kept draining by a daemon that is gone.
pub(crate) fn daemons_keep_to_their_instances(state: &ClusterState) {
    let services = state.services.values();
    for daemon in services.filter(|service| service.spec.settings.is_daemon()) {
        let (id, mut seen) = (&daemon.id, BTreeSet::new());
        for task in state.live_tasks_of(id) {
            let on = &task.container_instance;
            assert!(seen.insert(on), "{id} has two tasks on {on}");
        }
        let drains = state.container_instances.values().any(|instance| {
            instance.status == InstanceStatus::Draining && instance.drained_by.contains(&id.service)
        });
        assert!(
            !drains || daemon.status != ServiceStatus::Inactive,
            "{id} is gone and still drains an instance"
        );
    }
}

/// Starts respect the maximum task count, and scheduler stops respect the minimum. Side-by-side deployments are counted
/// per side.
pub(crate) fn floor_and_ceiling_kept(
    before: &ClusterState,
    command: &Command,
    after: &ClusterState,
) {
    match command {
        Command::StartTasks { tasks, .. } => {
            for task in tasks {
                let Some(id) = after.tasks.get(&task.id).and_then(|task| task.service_id()) else {
                    continue;
                };
                let (_, ceiling) = bounds(after, &id);
                let started = &after.tasks[&task.id];
                let wanted = after
                    .live_tasks_of(&id)
                    .filter(|task| task.is_alternate() == started.is_alternate())
                    .filter(|task| task.desired_status == DesiredStatus::Running)
                    .count();
                assert!(
                    wanted <= ceiling,
                    "{id} has {wanted} tasks over a ceiling of {ceiling}"
                );
            }
        }
        Command::StopTasks {
            code: StopCode::ServiceSchedulerInitiated,
            tasks,
            at,
            ..
        } => {
            let of = |task| before.tasks.get(task).and_then(|task| task.service_id());
            for id in tasks.iter().filter_map(of).collect::<BTreeSet<_>>() {
                let (floor, _) = bounds(after, &id);
                let (had, has) = (healthy(before, &id, *at), healthy(after, &id, *at));
                assert!(
                    has == had || has >= floor,
                    "{id} went from {had} to {has} healthy under a floor of {floor}"
                );
            }
        }
        _ => {}
    }
}

fn bounds(state: &ClusterState, id: &roadstead_core::id::ServiceId) -> (usize, usize) {
    let spec = &state.services[id].spec;
    if spec.settings.is_daemon() {
        // Its count leaves out the tasks on draining and silent instances.
        return (0, usize::MAX);
    }
    floor_and_ceiling(spec.desired_count, spec.deployment_configuration)
}

fn healthy(state: &ClusterState, id: &roadstead_core::id::ServiceId, now: Timestamp) -> usize {
    let service = &state.services[id];
    state
        .live_tasks_of(id)
        .filter(|task| task.is_alternate() == service.serves_from_alternate())
        .filter(|task| fitness(state, service, task, now) == Fitness::Healthy)
        .count()
}

/// Statuses only advance.
pub(crate) fn nothing_moves_backwards(before: &ClusterState, after: &ClusterState) {
    for (id, task) in &before.tasks {
        if let Some(later) = after.tasks.get(id) {
            assert!(
                later.last_status >= task.last_status,
                "task {id} moved backwards"
            );
            let revived = task.desired_status == DesiredStatus::Stopped
                && later.desired_status == DesiredStatus::Running;
            assert!(!revived, "task {id} was revived");
        }
    }
    assert!(after.version >= before.version && after.routing_version >= before.routing_version);
}

/// The agent is told to stop a task only when no load balancer may still have a request there.
pub(crate) fn drained_before_stopped(state: &ClusterState) {
    for task in state
        .tasks
        .values()
        .filter(|task| task.draining_until.is_some())
    {
        assert_eq!(
            task.instruction(),
            DesiredStatus::Running,
            "task {} is stopped while it drains",
            task.id
        );
    }
}
