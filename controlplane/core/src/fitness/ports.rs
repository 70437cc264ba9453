//! Chooses the ports that a task without a health check must open before it is ready. Its agent does the waiting.

use crate::ClusterState;
use crate::id::TaskDefinitionId;
use crate::resources::Protocol;
use crate::state::service::Service;
use crate::state::task::Task;
use crate::state::task::ports::{MAX_PORTS, Ports};

#[derive(Debug, PartialEq, Eq)]
pub struct ExpectedPorts {
    /// The ports that earlier tasks listened on.
    pub served: Ports,
    /// The ports in the task definition, except those that earlier tasks never opened.
    pub declared: Ports,
    /// ECS counts a task as healthy whether it listens or not, so only safe defaults can block a deployment.
    pub is_strict: bool,
}

/// Returns a task's service, if the task's ports decide whether it is ready.
#[must_use]
pub fn unchecked_service<'a>(state: &'a ClusterState, task: &Task) -> Option<&'a Service> {
    let service = state.service_of(task)?;
    let mut containers = state
        .task_definitions
        .get(&task.task_definition)?
        .content
        .containers
        .iter();
    let has_check =
        containers.any(|container| container.essential && container.health_check.is_some());
    (!has_check && service.balancers_of(task).is_empty()).then_some(service)
}

#[must_use]
pub fn expected(state: &ClusterState, task: &Task) -> Option<ExpectedPorts> {
    let service = unchecked_service(state, task)?;
    let mut expected = ExpectedPorts {
        served: Ports::new(),
        declared: declared(state, &task.task_definition),
        is_strict: service.spec.has_safe_defaults(),
    };

    // A revision that has completed a deployment is its own reference, as in a rollback or a scale-out.
    let own = service
        .completed
        .iter()
        .find(|revision| **revision == task.task_definition);
    let oldest = service
        .deployments
        .back()
        .map(|deployment| &deployment.task_definition);
    let reference = own.or(service.completed.first()).or(oldest)?;

    if let Some(served) = service.served_ports.get(reference) {
        let declared_before = declared(state, reference);
        let removed = &declared_before - &expected.declared;
        expected.served = served - &removed;
        expected.declared = &expected.declared - &(&declared_before - served);
    }
    Some(expected)
}

fn declared(state: &ClusterState, revision: &TaskDefinitionId) -> Ports {
    let Some(definition) = state.task_definitions.get(revision) else {
        return Ports::new();
    };
    let content = &definition.content;

    let essential = content
        .containers
        .iter()
        .filter(|container| container.essential);
    let mapped = essential
        .flat_map(|container| &container.port_mappings)
        .map(|mapping| (mapping.protocol, mapping.container_port));
    let published = content
        .host_ports()
        .map(|port| (port.protocol(), port.container_port));
    let exposed = content
        .exposed_ports()
        .iter()
        .map(|port| (Protocol::Tcp, *port));
    mapped
        .chain(exposed)
        .chain(published)
        .take(MAX_PORTS)
        .collect()
}
