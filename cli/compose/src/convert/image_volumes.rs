//! Keeps the `VOLUME` paths of images across deployments, as Compose does. ECS deletes them with their task.
//!
//! This runs after the conversion, because an image may have to be built first.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use roadstead_client::proto::ecs::{
    ContainerDefinition, CreateServiceRequest, FileArchive, MountPoint, Tmpfs, Volume,
};
use roadstead_core::state::document::project::slug;
use roadstead_core::state::task_definition::may_hold_data;

use super::storage::{anonymous_name, shared};
use super::{Notes, Problem};
use crate::project::Project;

/// The `VOLUME` paths of each container's image, by container name.
pub type DeclaredVolumes = BTreeMap<String, Vec<String>>;

pub fn keep(project: &mut Project, declared: &DeclaredVolumes) -> Notes {
    let mut notes = Notes::default();
    let is_inherited = |owner: &str| {
        project
            .container_storage
            .values()
            .any(|storage| storage.volumes_from.contains_key(owner))
    };
    // An inherited volume takes precedence over a container's own image.
    let (inherited, others): (Vec<_>, Vec<_>) =
        declared.keys().partition(|owner| is_inherited(owner));
    for owner in inherited.iter().chain(&others) {
        // Sorted, so that a volume also holds the paths below it.
        for path in BTreeSet::from_iter(
            declared[*owner]
                .iter()
                .map(|path| format!("/{}", path.trim_matches('/'))),
        ) {
            if !is_data(&path)
                || !project.containers().any(|container| {
                    container.name() == *owner && is_free(project, container, &path)
                })
            {
                continue;
            }
            let note = |message| Problem::new(format!("services.{owner}"), message);
            let is_single = service_of(project, owner).map(|service| {
                service.scheduling_strategy.is_none() && service.desired_count() <= 1
            });
            if is_single == Some(true) || inherited.contains(owner) {
                let name = anonymous_name(&slug(project.record.project.name()), owner, &path);
                if !project.record.names("volume").any(|known| known == name) {
                    notes.remarks.push(note(format!("{path} gets a new volume because the image declares one, so the service stays on one host and stops during updates")));
                }
                mount(project, owner, &name, &path);
            } else if is_single == Some(false) {
                notes.left_out.push(note(format!("with several replicas, the image's volume {path} lasts only as long as its task")));
            }
        }
    }
    notes
}

/// Returns the paths at which a deployed container has anonymous volumes.
pub fn mounted_paths(project: &Project, container: &ContainerDefinition) -> Vec<String> {
    let prefix = slug(project.record.project.name());
    let points = container.mount_points.iter().filter(|point| {
        point.source_volume() == anonymous_name(&prefix, container.name(), point.container_path())
    });
    points
        .map(|point| point.container_path().to_owned())
        .collect()
}

fn is_data(path: &str) -> bool {
    may_hold_data(path) && !["/", "/tmp", "/var/tmp"].contains(&path)
}

fn is_free(project: &Project, container: &ContainerDefinition, path: &str) -> bool {
    let tmpfs = container
        .linux_parameters
        .iter()
        .flat_map(|linux| &linux.tmpfs)
        .map(Tmpfs::container_path);
    let uploads = container
        .roadstead
        .iter()
        .flat_map(|extensions| &extensions.archives)
        .map(FileArchive::container_path);
    let code = project.container_storage[container.name()]
        .source_code_paths
        .iter()
        .map(String::as_str);
    let mut mounted = container
        .mount_points
        .iter()
        .map(MountPoint::container_path)
        .chain(tmpfs)
        .chain(uploads)
        .chain(code);
    !mounted.any(|mounted| Path::new(path).starts_with(mounted))
}

fn service_of<'a>(project: &'a Project, container: &str) -> Option<&'a CreateServiceRequest> {
    let mut definitions = project.task_definitions.iter().filter(|definition| {
        definition
            .container_definitions
            .iter()
            .any(|other| other.name() == container)
    });
    definitions.find_map(|definition| {
        project
            .services
            .iter()
            .find(|service| service.task_definition == definition.family)
    })
}

/// Mounts a volume in its owner, in the owner's release step, and in the containers that inherit it.
fn mount(project: &mut Project, owner: &str, name: &str, path: &str) {
    let free = project
        .containers()
        .filter(|container| is_free(project, container, path))
        .map(ContainerDefinition::name);
    let users = BTreeMap::from_iter(free.filter_map(|user| {
        let read_only = project.container_storage[user]
            .volumes_from
            .get(owner)
            .copied()
            .or((user == owner).then_some(false))?;
        Some((user.to_owned(), read_only))
    }));
    let volume = Volume {
        name: Some(name.to_owned()),
        docker_volume_configuration: Some(shared()),
        ..Volume::default()
    };
    for definition in &mut project.task_definitions {
        for container in &mut definition.container_definitions {
            let Some(&read_only) = users.get(container.name()) else {
                continue;
            };
            container.mount_points.push(MountPoint {
                source_volume: volume.name.clone(),
                container_path: Some(path.to_owned()),
                read_only: read_only.then_some(true),
            });
            if !definition.volumes.contains(&volume) {
                definition.volumes.push(volume.clone());
            }
            // Two tasks must not write to it at once, unless the file sets the order.
            for service in project
                .services
                .iter_mut()
                .filter(|service| !read_only && service.task_definition == definition.family)
            {
                let configuration = service.deployment_configuration.get_or_insert_default();
                configuration.minimum_healthy_percent.get_or_insert(0);
                configuration.maximum_percent.get_or_insert(100);
            }
        }
    }
}
