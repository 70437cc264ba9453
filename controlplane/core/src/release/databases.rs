//! Compares the states before and after a release, and finds the changes that would harm a database.

use std::collections::BTreeSet;

use crate::fitness::first_start;
use crate::id::{ServiceId, VolumeId};
use crate::state::document::project;
use crate::state::service::{Service, ServiceStatus};
use crate::{ClusterState, advice};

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
        .active_services()
        .filter(|_| current.is_none())
        .find(|other| {
            !other.completed.is_empty() && !replica_volumes(before, other).is_disjoint(&members)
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

/// Returns why a service would find an empty directory at the path of its data, as after a volume was renamed.
#[must_use]
pub fn emptied_volume(
    before: &ClusterState,
    after: &ClusterState,
    id: &ServiceId,
) -> Option<String> {
    let service = active(after, id)?;
    let new = mounts(after, service);
    let volume = |name: &str| VolumeId::new(&id.cluster, name);
    let exists = |name: &str| before.volumes.contains_key(&volume(name));
    // The service itself or a job of the release can copy the files.
    let is_mounted = |name: &str| {
        new.iter().any(|mount| mount.source == name)
            || after
                .tasks_with_volume(&volume(name))
                .any(|task| !before.tasks.contains_key(task))
    };

    // A renamed service has no past of its own, so it is compared with the deleted services that ran the same program.
    let current = active(before, id);
    let deleted = project::services(before, &id.cluster, project::owner(service)?).filter(|old| {
        current.is_none() && old.status == ServiceStatus::Active && active(after, &old.id).is_none()
    });
    let is_taken_over = |name: &str| {
        let services = project::services(
            after,
            &id.cluster,
            project::owner(service).unwrap_or_default(),
        );
        let mut added =
            services.filter(|other| current.is_none() && active(before, &other.id).is_none());
        added.any(|other| {
            mounts(after, other)
                .iter()
                .any(|mount| mount.source == name)
        })
    };
    let old = current
        .map(|current| mounts(before, current))
        .into_iter()
        .chain(deleted.map(|old| mounts(before, old)));

    old.flatten().filter(|old| old.is_written && exists(&old.source) && !is_mounted(&old.source) && !is_taken_over(&old.source)).find_map(|old| {
        let (path, from) = (old.path, &old.source);
        let discard = format!(
            "To start without them, mount that volume at another path for one release, or stop the service and run `ctl volume delete {from}`."
        );
        let Some(replacement) = new.iter().find(|new| new.path == path && (current.is_some() || new.program == old.program)) else {
            // The volume that an image declares is kept only for a single replica.
            return (current?.spec.desired_count <= 1 && service.spec.desired_count > 1).then(|| format!(
                "Its files at {path} are in volume {from}, and several replicas would start without them. To keep them, run one replica. {discard}"
            ));
        };
        let to = &replacement.source;
        let remedy = if to.starts_with('/') {
            format!("mount a volume with `name: {from}` there")
        } else {
            format!("mount a volume with `name: {from}` there, or stop the service and run {}", advice::copy_volume(from, to))
        };
        (!exists(to)).then(|| format!(
            "Its files at {path} are in volume {from}, and it would start without them in {to}. To keep them, {remedy}. {discard}"
        ))
    })
}

struct Mount<'a> {
    path: &'a str,
    /// A host path, or the volume of the first replica.
    source: String,
    is_written: bool,
    /// The container's image without its version.
    program: &'a str,
}

fn mounts<'a>(state: &'a ClusterState, service: &Service) -> Vec<Mount<'a>> {
    let Some(definition) = state.task_definitions.get(&service.spec.task_definition) else {
        return Vec::new();
    };
    let content = &definition.content;
    let mounts = content.containers.iter().flat_map(|container| {
        container
            .advanced
            .mount_points
            .iter()
            .filter_map(move |point| {
                let image = container.image.rsplit('/').next()?;
                Some(Mount {
                    path: &point.container_path,
                    source: content
                        .volume_name(content.source_of(&point.source_volume), Some(0))?,
                    is_written: point.read_only != Some(true),
                    program: image.split([':', '@']).next()?,
                })
            })
    });
    mounts.collect()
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
