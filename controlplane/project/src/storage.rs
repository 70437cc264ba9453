//! Finds the data that a project's services write to, and the services that share it on purpose. See [`roadstead_core::volumes::writers`].

use std::path::Path;

use roadstead_core::state::task_definition::may_hold_data;
use roadstead_proto::ecs::RegisterTaskDefinitionRequest as Definition;

/// Returns the names of the volumes that outlive a task and are stored on its host.
pub fn shared_volumes(definition: &Definition) -> impl Iterator<Item = &str> {
    let volumes = definition.volumes.iter().filter(|volume| {
        volume
            .docker_volume_configuration
            .as_ref()
            .is_some_and(|docker| {
                let is_bind = docker
                    .driver_opts
                    .get("o")
                    .is_some_and(|options| options.contains("bind"));
                docker.scope() == "shared"
                    && (is_bind || !docker.driver_opts.contains_key("device"))
            })
    });
    volumes.map(roadstead_proto::ecs::Volume::name)
}

/// Returns the bind mounts that can hold data, and whether each is writable.
pub fn host_paths(definition: &Definition) -> impl Iterator<Item = (&Path, bool)> {
    let points = definition
        .container_definitions
        .iter()
        .flat_map(|container| &container.mount_points);
    points.filter_map(|point| {
        let path = definition
            .volumes
            .iter()
            .find(|volume| volume.name == point.source_volume)?
            .host
            .as_ref()?
            .source_path
            .as_deref()?;
        may_hold_data(path).then(|| (Path::new(path), !point.read_only()))
    })
}

pub fn written_host_paths(definition: &Definition) -> impl Iterator<Item = &Path> {
    host_paths(definition).filter_map(|(path, is_writable)| is_writable.then_some(path))
}

/// Returns the names of the volumes and the host paths that a task writes to.
pub(crate) fn written_data(definition: &Definition) -> impl Iterator<Item = &str> {
    let is_written = |volume: &&str| {
        let containers = definition.container_definitions.iter();
        let mut points = containers.flat_map(|container| &container.mount_points);
        points.any(|point| point.source_volume() == *volume && !point.read_only())
    };
    let paths = written_host_paths(definition).filter_map(Path::to_str);
    shared_volumes(definition).filter(is_written).chain(paths)
}
