//! Chooses the host that stores a volume's snapshots, and the host that a volume moves to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::group::Group;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::scheduler::{Demand, Scratch};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::service::Service;
use crate::state::task::LastStatus;
use crate::state::volume::{CAPABILITY, Store};
use crate::{ClusterState, Rejection};

const PEER: &str = "peer";
const ZONE: &str = "ecs.availability-zone";
/// After this many failed snapshots, other hosts are tried in turn.
const FAILURES_BEFORE_SWITCH: usize = 3;

/// Returns the other hosts that a volume's data may be sent to.
pub(super) fn peers<'a>(
    state: &'a ClusterState,
    id: &'a VolumeId,
) -> impl Iterator<Item = &'a ContainerInstance> {
    let own = state
        .volumes
        .get(id)
        .and_then(|volume| state.container_instances.get(&volume.container_instance));
    let is_peer = |host: &ContainerInstance| host.attribute(CAPABILITY) == Some(PEER);
    let cluster = state.host_cluster(&id.cluster);
    state.registered_hosts().filter(move |host| {
        // The replacement of a lost host may have its address.
        let is_other = own.is_none_or(|own| {
            own.id != host.id
                && (!own.agent_connected || is_peer(own) && own.address != host.address)
        });
        host.cluster == *cluster && is_peer(host) && is_other
    })
}

/// Returns where a volume's next snapshot goes, unless that would be its own host.
#[must_use]
pub fn off_host_store(state: &ClusterState, id: &VolumeId) -> Option<Store> {
    if let Some(bucket) = &state.storage.bucket {
        return Some(Store::Bucket(bucket.clone()));
    }
    let volume = state.volumes.get(id)?;
    let zone = state
        .container_instances
        .get(&volume.container_instance)
        .and_then(|host| host.attribute(ZONE));
    let current = state
        .newest_off_host_snapshot(id)
        .map(|(repository, _)| repository)
        .or_else(|| state.repositories_of(id).next())
        .and_then(|repository| repository.store.host());
    let mut hosts =
        Vec::from_iter(peers(state, id).filter(|host| host.agent_connected && !host.disk_pressure));
    let mut repositories = BTreeMap::<_, usize>::new();
    for repository in state.storage.repositories.values() {
        *repositories.entry(repository.store.host()).or_default() += 1;
    }
    // A host that has a volume is never scaled in, so snapshots there keep no additional host alive.
    let with_volumes = BTreeSet::from_iter(
        state
            .volumes
            .values()
            .map(|volume| &volume.container_instance),
    );
    hosts.sort_by_cached_key(|host| {
        let stored = repositories.get(&Some(&host.id)).copied();
        let has_volume = with_volumes.contains(&host.id);
        (
            host.status != InstanceStatus::Active,
            current != Some(&host.id),
            host.attribute(ZONE) == zone,
            !has_volume,
            stored,
            host.registered_at,
        )
    });
    let failures = volume.protection.store_failures as usize;
    Some(Store::Host(
        hosts[(failures / FAILURES_BEFORE_SWITCH).checked_rem(hosts.len())?]
            .id
            .clone(),
    ))
}

/// Returns a host on which all of a group's tasks can run.
pub(super) fn destination(
    state: &ClusterState,
    group: &Group<'_>,
    wanted: Option<&ContainerInstanceId>,
) -> Result<ContainerInstanceId, Rejection> {
    let id = &group.volumes[0];
    let architecture = state
        .container_instances
        .get(&state.volume(id)?.container_instance)
        .and_then(|host| host.architecture());
    let store = state
        .newest_off_host_snapshot(id)
        .and_then(|(repository, _)| repository.store.host());
    let mut hosts = Vec::from_iter(
        peers(state, id).filter(|host| wanted.is_none_or(|wanted| host.id == *wanted)),
    );
    // The registry may have been lost with the volume's host, and an imported image is in no registry.
    let is_urgent = !state.is_connected(&state.volume(id)?.container_instance);
    hosts.sort_by_cached_key(|host| {
        let services = group.users.iter().filter_map(|user| user.service);
        let has_sibling = services
            .flat_map(|service| state.live_tasks_of(&service.id))
            .any(|task| task.container_instance == host.id);
        // On the host of its snapshots, the volume would be unprotected until the next one.
        (
            !host.takes_tasks(),
            host.architecture() != architecture,
            has_sibling,
            is_urgent && !has_images(state, group, host),
            state
                .volume_jobs()
                .any(|job| job.destination() == Some(&host.id)),
            store == Some(&host.id),
            host.reserved.memory_mib,
        )
    });
    let mut first_obstacle = None;
    let attempts = [false, true]
        .into_iter()
        .flat_map(|displaces| hosts.iter().map(move |host| (host, displaces)));
    for (host, displaces) in attempts {
        match obstacle(state, group, host, displaces) {
            None => return Ok(host.id.clone()),
            Some(obstacle) => {
                first_obstacle.get_or_insert(format!("host {} {obstacle}", host.host_name))
            }
        };
    }
    let reason = first_obstacle.unwrap_or_else(|| "the destination must be another host of its cluster, and both hosts must have joined with a token".to_owned());
    Err(Rejection::client(format!(
        "Volume {} cannot go to another host: {reason}.",
        id.name
    )))
}

/// Returns whether a host's tasks use all images of a group.
fn has_images(state: &ClusterState, group: &Group<'_>, host: &ContainerInstance) -> bool {
    let running = state
        .live_tasks_on(&host.id)
        .filter(|task| task.last_status == LastStatus::Running);
    let definitions = running.filter_map(|task| state.task_definitions.get(&task.task_definition));
    let containers = definitions.flat_map(|definition| &definition.content.containers);
    let images = BTreeSet::from_iter(containers.map(|container| &container.image));

    let mut needed = group
        .users
        .iter()
        .flat_map(|user| &user.definition.content.containers);
    needed.all(|container| images.contains(&container.image))
}

/// Asks the scheduler to place the group's tasks in a state in which the volumes have moved. With `displaces`, the room of tasks with a
/// lower priority counts as free.
fn obstacle(
    state: &ClusterState,
    group: &Group<'_>,
    host: &ContainerInstance,
    displaces: bool,
) -> Option<String> {
    let conditions = [
        (!host.agent_connected, "is disconnected"),
        (!host.takes_tasks(), "is draining"),
        (host.disk_pressure, "is low on disk space"),
    ];
    if let Some((_, condition)) = conditions.into_iter().find(|(holds, _)| *holds) {
        return Some(condition.to_owned());
    }
    let mut moved = state.clone();
    for id in &group.volumes {
        moved.replace_files(id, host.id.clone(), 0, crate::Timestamp::default());
    }
    for service in group
        .users
        .iter()
        .filter_map(|user| user.service)
        .filter(|service| service.pinned_to.is_some())
    {
        let unpinned = Service {
            pinned_to: None,
            ..Service::clone(service)
        };
        moved
            .services
            .insert(service.id.clone(), Arc::new(unpinned));
    }
    let mut scratch = Scratch::new(&moved);
    group.users.iter().find_map(|user| {
        let service = user.service?;
        let demand = Demand {
            volumes: user.volumes.clone(),
            instance: Some(&host.id),
            ..Demand::of_service(state, service, service.primary().id, user.definition)
        };
        let mut places = scratch.places(&demand);
        let nowhere = (0..user.count).find_map(|_| {
            let nowhere = places.take().err()?;
            (!displaces || places.displace(true, crate::Timestamp::default()).is_none())
                .then_some(nowhere)
        })?;
        Some(format!(
            "{} (service {})",
            nowhere.0.first()?.1,
            service.id.service
        ))
    })
}
