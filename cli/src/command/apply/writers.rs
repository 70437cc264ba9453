//! Tells the control plane which services of a project write to the same data on purpose. See [`roadstead_core::volumes::writers`].

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::console::ProjectWriters;
use roadstead_client::proto::ecs::RegisterTaskDefinitionRequest as Definition;
use roadstead_core::document::project::Writers;
use roadstead_core::volumes::writers::are_exclusive;

use super::colocation::{shared_volumes, written_host_paths};
use super::project::Project;

/// Returns the names of the volumes and the host paths that a task writes to.
fn written_data(definition: &Definition) -> impl Iterator<Item = &str> {
    let is_written = |volume: &&str| {
        let containers = definition.container_definitions.iter();
        let mut points = containers.flat_map(|container| &container.mount_points);
        points.any(|point| point.source_volume() == *volume && !point.read_only())
    };
    let paths = written_host_paths(definition).filter_map(std::path::Path::to_str);
    shared_volumes(definition).filter(is_written).chain(paths)
}

/// Returns the file's groups of writers, in the order in which the control plane returns them.
pub(super) fn declared(project: &Project) -> Vec<ProjectWriters> {
    let mut groups = BTreeMap::<&str, BTreeSet<&str>>::new();
    for service in &project.services {
        let definitions = project.task_definitions.iter();
        let own = definitions.filter(|definition| definition.family == service.task_definition);
        for data in own.flat_map(written_data) {
            groups
                .entry(data)
                .or_default()
                .insert(service.service_name());
        }
    }
    let group = |(data, services): (&str, BTreeSet<&str>)| ProjectWriters {
        data: Some(data.to_owned()),
        services: services.into_iter().map(str::to_owned).collect(),
    };
    groups.into_iter().map(group).collect()
}

/// Returns the services of the file that cannot start until this service, which the file no longer has, has stopped.
pub(super) fn successors(project: &Project, removed: &str) -> BTreeSet<String> {
    let convert = |group: &ProjectWriters| Writers {
        data: group.data().to_owned(),
        services: group.services.iter().cloned().collect(),
    };
    let declared = Vec::from_iter(declared(project).iter().map(convert));
    let known = Vec::from_iter(project.record.project.known_writers.iter().map(convert));
    let groups = Vec::from_iter(declared.iter().chain(&known));
    let mut successors = BTreeSet::new();
    for Writers { data, services } in &declared {
        let waits = |service: &&String| are_exclusive(&groups, data, [service, removed]);
        successors.extend(services.iter().filter(waits).cloned());
    }
    successors
}
