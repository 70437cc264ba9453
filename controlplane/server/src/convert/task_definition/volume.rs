//! The volumes of a definition.

use roadstead_core::Rejection;
use roadstead_core::state::task_definition::{DockerVolume, Volume, VolumeSource};
use roadstead_proto::ecs;

use super::given;

pub(super) fn from_proto(volume: ecs::Volume) -> Result<Volume, Rejection> {
    let ecs::Volume {
        name,
        host,
        docker_volume_configuration,
    } = volume;
    let name = name.unwrap_or_default();
    let path = host.and_then(|host| given(host.source_path));
    let source = match (path, docker_volume_configuration) {
        (None, None) => VolumeSource::Task,
        (Some(path), None) => VolumeSource::HostPath(path),
        (None, Some(docker)) => VolumeSource::Docker(docker_from_proto(docker)?),
        (Some(_), Some(_)) => {
            return Err(Rejection::client(format!(
                "Volume '{name}' has both 'host' and 'dockerVolumeConfiguration'; leave one out."
            )));
        }
    };
    Ok(Volume { name, source })
}

fn docker_from_proto(docker: ecs::DockerVolumeConfiguration) -> Result<DockerVolume, Rejection> {
    let shared = match given(docker.scope).as_deref() {
        None => None,
        Some("task") => Some(false),
        Some("shared") => Some(true),
        Some(other) => {
            return Err(Rejection::client(format!(
                "dockerVolumeConfiguration.scope '{other}' is unknown; use task or shared."
            )));
        }
    };
    Ok(DockerVolume {
        shared,
        autoprovision: docker.autoprovision,
        driver: given(docker.driver),
        driver_opts: docker.driver_opts,
        labels: docker.labels,
    })
}

/// Describes a volume as it was registered, for clients and agents.
pub(crate) fn to_proto(volume: &Volume) -> ecs::Volume {
    let host = |source_path| Some(ecs::HostVolumeProperties { source_path });
    let (host, docker) = match &volume.source {
        VolumeSource::Task => (host(None), None),
        VolumeSource::HostPath(path) => (host(Some(path.clone())), None),
        VolumeSource::Docker(docker) => (None, Some(docker_to_proto(docker))),
    };
    ecs::Volume {
        name: Some(volume.name.clone()),
        host,
        docker_volume_configuration: docker,
    }
}

fn docker_to_proto(docker: &DockerVolume) -> ecs::DockerVolumeConfiguration {
    let scope = docker.shared.map(|shared| match shared {
        true => "shared".to_owned(),
        false => "task".to_owned(),
    });
    ecs::DockerVolumeConfiguration {
        scope,
        autoprovision: docker.autoprovision,
        driver: docker.driver.clone(),
        driver_opts: docker.driver_opts.clone(),
        labels: docker.labels.clone(),
    }
}
