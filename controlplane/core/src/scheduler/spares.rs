//! Chooses the images that a host pulls in advance, so that a failover or a scale-out to it needs no pull.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::{Demand, capacity};
use crate::ClusterState;
use crate::arn::name_hash;
use crate::state::container_instance::ContainerInstance;
use crate::state::keys::ServiceKey;
use crate::state::placement::Constraint;
use crate::state::placement::query::groups_on;
use crate::state::service::{RolloutState, Service};

/// A larger control plane gives each service about this many spare hosts, so that a release does not make thousands of them pull.
const MAX_SPARE_HOSTS: u64 = 16;
/// The same for an image from another registry, which may limit the pulls from one address.
const MAX_EXTERNAL_SPARE_HOSTS: u64 = 3;

/// Returns the current images of the services that could get a task on `host`, by digest, and those of higher priority first.
#[must_use]
pub fn images(state: &ClusterState, host: &ContainerInstance) -> Vec<String> {
    let services = state.services.find(ServiceKey::WantsTasks);
    let mut services = Vec::from_iter(services.filter(|service| is_spare(state, service, host)));
    services.sort_by_cached_key(|service| Reverse(state.service_priority(service)));

    let mut images = Vec::new();
    for service in services {
        let deployment = service.primary();
        let definition = state.task_definitions.get(&deployment.task_definition);
        let containers = definition.iter().flat_map(|own| &own.content.containers);
        // Repository credentials are sent only to a task's own host.
        let open = containers.filter(|own| own.advanced.repository_credentials.is_none());
        let pinned = open.map(|container| deployment.image_on(host, container));
        images.extend(pinned.filter(|image| {
            let is_served = || state.registry.settings.served_image(image).is_some();
            image.contains('@')
                && (lot(state, service, host) < MAX_EXTERNAL_SPARE_HOSTS || is_served())
        }));
    }

    let mut seen = BTreeSet::new();
    images.retain(|image| seen.insert(image.clone()));
    images
}

/// Ignores the host's free resources and the place of the service's volumes, because a failover changes both.
fn is_spare(state: &ClusterState, service: &Service, host: &ContainerInstance) -> bool {
    let deployment = service.primary();
    let is_current = deployment.rollout_state == RolloutState::Completed
        && !service.spec.settings.is_daemon()
        && host.takes_tasks()
        && state.may_use_hosts(&service.id.cluster, &host.cluster);
    if !is_current || lot(state, service, host) >= MAX_SPARE_HOSTS {
        return false;
    }
    let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
        return false;
    };

    let demand = Demand::of_service(state, service, deployment.id, definition);
    let holds = |constraint: &&Constraint| match constraint {
        Constraint::DistinctInstance => true,
        // The service stays with its files.
        Constraint::SameInstance => false,
        Constraint::MemberOf(query) => query.matches_with(host, &|| groups_on(state, host)),
    };
    (demand.capacity.is_empty() || capacity::position(&demand.capacity, host).is_some())
        && demand.required.iter().all(|needed| needed.met_by(host))
        && demand.constraints.iter().all(holds)
}

/// Gives a host a pseudo-random rank for a service, below the number of hosts.
fn lot(state: &ClusterState, service: &Service, host: &ContainerInstance) -> u64 {
    let hash = name_hash(service.id.service.as_str()) ^ name_hash(host.id.as_str());
    hash % state.container_instances.len() as u64
}
