//! Finds the services that would lose their connection when a release closes a project's network. Before 0.6.0, it was open.

use roadstead_core::ClusterState;
use roadstead_core::state::document::project;
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::state::task_definition::extensions::NetworkAccess;
use roadstead_project::Spec;

use super::super::deployed;

/// It sees only the names in other services' variables and commands.
pub(super) fn concern(state: &ClusterState, id: &ProjectId, spec: &Spec) -> Option<String> {
    let closes = |service: &&Service| {
        let Some(running) = definition(state, service) else {
            return false;
        };
        let planned = spec.task_definitions.iter();
        let planned = planned.filter(|planned| planned.family() == running.family.as_str());
        let mut networks = planned
            .flat_map(|planned| &planned.roadstead)
            .flat_map(|own| &own.networks)
            .peekable();

        running
            .networks()
            .iter()
            .any(|network| network.access == NetworkAccess::Open)
            && networks.peek().is_some()
            && networks.all(|network| network.access() != "open")
    };
    let closing = deployed::services(state, &id.cluster, &id.name).filter(closes);
    let names = Vec::from_iter(
        closing.map(|service| format!("{}.{}.internal", service.id.service, id.cluster)),
    );
    if names.is_empty() {
        return None;
    }

    let is_client = |service: &&Service| {
        let containers = definition(state, service)
            .into_iter()
            .flat_map(|own| &own.containers);
        let mut texts = containers.flat_map(|container| {
            container
                .environment
                .iter()
                .map(|(_, value)| value)
                .chain(&container.command)
        });
        service.status == ServiceStatus::Active
            && project::owner(service) != Some(&id.name)
            && texts.any(|text| names.iter().any(|name| text.contains(name)))
    };
    let clients = state.services.values().map(AsRef::as_ref).filter(is_client);
    let clients = Vec::from_iter(clients.map(|service| service.id.to_string())).join(", ");
    (!clients.is_empty()).then(|| {
        format!("this release closes the project's network, which {clients} may use; share a named network with them, or publish a port")
    })
}

fn definition<'a>(state: &'a ClusterState, service: &Service) -> Option<&'a NewTaskDefinition> {
    Some(
        &state
            .task_definitions
            .get(&service.spec.task_definition)?
            .content,
    )
}
