//! Finds the services that would lose their connection when a release closes a project's network. Before 0.6.0, it was open.

use roadstead_core::ClusterState;
use roadstead_core::state::document::project;
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::service::Service;
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::state::task_definition::extensions::NetworkAccess;
use roadstead_project::Spec;

use super::super::{deployed, sealed};
use crate::api::Api;
use crate::error::ApiError;
use crate::launch::{resolve, scheduled};

/// It sees only the names in the variables and commands of other services and schedules.
pub(super) async fn concern(
    api: &Api,
    id: &ProjectId,
    spec: &Spec,
) -> Result<Option<String>, ApiError> {
    let state = &*api.newest();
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
        return Ok(None);
    }

    let services = state
        .active_services()
        .filter(|service| project::owner(service) != Some(&id.name));
    let services =
        services.filter_map(|service| Some((service.id.to_string(), definition(state, service)?)));
    let schedules = state.schedules.iter().filter_map(|(schedule, stored)| {
        let request = scheduled::read(&stored.request).ok()?;
        let revision = &state.task_definitions
            [&resolve(state, request.task_definition.as_deref()).ok()?]
            .content;
        let is_own = spec
            .task_definitions
            .iter()
            .any(|own| own.family() == revision.family.as_str());
        (!is_own).then(|| (format!("schedule {}", schedule.name), revision))
    });

    let mut clients = Vec::new();
    for (client, definition) in Vec::from_iter(services.chain(schedules)) {
        let texts = texts(api, definition).await?;
        if texts
            .iter()
            .any(|text| names.iter().any(|name| text.contains(name)))
        {
            clients.push(client);
        }
    }
    let clients = clients.join(", ");
    Ok((!clients.is_empty()).then(|| {
        format!("this release closes the project's network, which {clients} may use; share a named network with them, or publish a port")
    }))
}

async fn texts(api: &Api, definition: &NewTaskDefinition) -> Result<Vec<String>, ApiError> {
    let mut texts = Vec::new();
    for container in &definition.containers {
        let plain = container.environment.iter().map(|(_, value)| value);
        let templates = container
            .advanced
            .extensions
            .iter()
            .flat_map(|own| own.secret_templates.values());
        texts.extend(plain.chain(templates).chain(&container.command).cloned());

        for secret in &container.advanced.secrets {
            if let Some((owner, hash)) =
                project::uploader(&secret.value_from).zip(project::sealed_hash(&secret.value_from))
            {
                texts.extend(sealed::read(api, owner, vec![hash]).await?.into_values());
            }
        }
    }
    Ok(texts)
}

fn definition<'a>(state: &'a ClusterState, service: &Service) -> Option<&'a NewTaskDefinition> {
    Some(
        &state
            .task_definitions
            .get(&service.spec.task_definition)?
            .content,
    )
}
