//! Compares the states before and after a release, and finds the changes that would harm a database.

use std::collections::BTreeSet;

use crate::ClusterState;
use crate::fitness::first_start;
use crate::id::{ServiceId, VolumeId};
use crate::state::service::{Service, ServiceStatus};

/// Returns why the replicas of a service could not elect a primary after the release.
///
/// The direct commands stay available, because only the operator knows how to reconfigure the replicas.
#[must_use]
pub fn lost_majority(
    before: &ClusterState,
    after: &ClusterState,
    id: &ServiceId,
) -> Option<String> {
    let service = active(after, id)?;
    let members = replica_volumes(after, service);
    if members.is_empty() {
        return None;
    }

    let (name, current) = (&id.service, active(before, id));
    let predecessor = before
        .services
        .values()
        .filter(|_| current.is_none())
        .find(|other| {
            other.status == ServiceStatus::Active
                && !other.completed.is_empty()
                && !replica_volumes(before, other).is_disjoint(&members)
        });
    if let Some(old) = predecessor.map(|other| &other.id.service) {
        return Some(format!(
            "It would take over the volumes of {old}, whose replicas know each other by name and could not elect a primary. Keep the \
             name. If they support a new one, run `ctl service delete {old} --force` first."
        ));
    }

    // Volumes of surplus replicas remain after a service has shrunk, and no longer count.
    let (desired, count) = (service.spec.desired_count, members.last()?.0 + 1);
    let running = current
        .map(|current| current.spec.desired_count)
        .filter(|count| *count > 0);
    let count = running.map_or(count, |running| running.min(count));
    let remedy = match current {
        Some(_) => format!("run `ctl service update {name} --desired-count {desired} --no-wait`"),
        None => "delete the volumes of the other replicas".to_owned(),
    };
    (desired > 0 && desired <= count / 2).then(|| {
        format!(
            "Its {count} replicas elect a primary, and {desired} of them would have no majority. Check that the file is current. To \
             shrink on purpose, {remedy} first, and reconfigure the remaining replicas."
        )
    })
}

/// Returns a warning if the release stops a task that may be initializing its data.
#[must_use]
pub fn interrupted_import(
    before: &ClusterState,
    after: &ClusterState,
    id: &ServiceId,
) -> Option<String> {
    let (old, new) = (active(before, id)?, active(after, id)?);
    (old.primary().id != new.primary().id && first_start::is_under_way(before, old)).then(|| {
        format!(
            "warning: {} is replaced before its first start has passed a health check; if it was importing data, delete its volume \
             and deploy again",
            id.service
        )
    })
}

fn active<'a>(state: &'a ClusterState, id: &ServiceId) -> Option<&'a Service> {
    let service = state.services.get(id)?;
    (service.status == ServiceStatus::Active).then_some(service)
}

/// Returns the existing volumes of a service's replicas with their numbers, if the replicas elect a primary.
fn replica_volumes(state: &ClusterState, service: &Service) -> BTreeSet<(u32, VolumeId)> {
    let definition = state.task_definitions.get(&service.spec.task_definition);
    let Some(definition) = definition.filter(|found| found.content.has_primary_check()) else {
        return BTreeSet::new();
    };

    let volumes = |replica| definition.shared_volumes(&service.id.cluster, replica);
    let numbered = state.volumes.keys().filter_map(|id| {
        let replica = id.name.rsplit_once('-')?.1.parse::<u16>().ok()?.into();
        (volumes(Some(replica)).contains(id) && !volumes(None).contains(id))
            .then(|| (replica, id.clone()))
    });
    numbered.collect()
}
