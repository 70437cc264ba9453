//! The volumes of a definition.

use roadstead_core::Rejection;
use roadstead_core::state::task_definition::{
    DockerVolume, EfsAuthorization, EfsVolume, Volume, VolumeSource,
};
use roadstead_proto::ecs;

use super::{choice, given};

pub(super) fn from_proto(volume: ecs::Volume) -> Result<Volume, Rejection> {
    let ecs::Volume {
        name,
        host,
        docker_volume_configuration,
        efs_volume_configuration,
        configured_at_launch,
    } = volume;
    let name = name.unwrap_or_default();
    let path = host.and_then(|host| given(host.source_path));
    let is_at_launch = configured_at_launch == Some(true);
    let has_driver = docker_volume_configuration.is_some() || efs_volume_configuration.is_some();
    if is_at_launch && (path.is_some() || has_driver) {
        return Err(Rejection::client(format!(
            "Volume '{name}' is configuredAtLaunch, so it cannot have a host path or another configuration."
        )));
    }
    if let Some(efs) = efs_volume_configuration {
        if path.is_some() || docker_volume_configuration.is_some() {
            return Err(Rejection::client(format!(
                "Volume '{name}' cannot combine 'efsVolumeConfiguration' with 'host' or 'dockerVolumeConfiguration'."
            )));
        }
        let source = VolumeSource::Efs(efs_from_proto(efs)?);
        return Ok(Volume { name, source });
    }
    let source = match (path, docker_volume_configuration) {
        (None, None) if is_at_launch => VolumeSource::AtLaunch,
        (None, None) => VolumeSource::Task,
        (Some(path), None) => VolumeSource::HostPath(path),
        (None, Some(docker)) => {
            let docker = docker_from_proto(docker)?;
            docker.check_labels(&name)?;
            VolumeSource::Docker(docker)
        }
        (Some(_), Some(_)) => {
            return Err(Rejection::client(format!(
                "Volume '{name}' has both 'host' and 'dockerVolumeConfiguration'; leave one out."
            )));
        }
    };
    Ok(Volume { name, source })
}

fn docker_from_proto(docker: ecs::DockerVolumeConfiguration) -> Result<DockerVolume, Rejection> {
    let scopes = [("task", false), ("shared", true)];
    Ok(DockerVolume {
        shared: choice("dockerVolumeConfiguration.scope", scopes, docker.scope)?,
        autoprovision: docker.autoprovision,
        driver: given(docker.driver),
        driver_opts: docker.driver_opts,
        labels: docker.labels,
    })
}

/// Describes a volume as it was registered, for clients and agents.
pub(crate) fn to_proto(volume: &Volume) -> ecs::Volume {
    let host = |source_path| Some(ecs::HostVolumeProperties { source_path });
    let mut message = ecs::Volume {
        name: Some(volume.name.clone()),
        ..ecs::Volume::default()
    };
    match &volume.source {
        VolumeSource::AtLaunch => message.configured_at_launch = Some(true),
        VolumeSource::Task => message.host = host(None),
        VolumeSource::HostPath(path) => message.host = host(Some(path.clone())),
        VolumeSource::Docker(docker) => {
            message.docker_volume_configuration = Some(docker_to_proto(docker));
        }
        VolumeSource::Efs(efs) => message.efs_volume_configuration = Some(efs_to_proto(efs)),
    }
    message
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

fn efs_from_proto(efs: ecs::EfsVolumeConfiguration) -> Result<EfsVolume, Rejection> {
    let flag = |field: &str, value: Option<String>| match given(value).as_deref() {
        None => Ok(None),
        Some("ENABLED") => Ok(Some(true)),
        Some("DISABLED") => Ok(Some(false)),
        Some(_) => Err(Rejection::client(format!(
            "efsVolumeConfiguration.{field} must be ENABLED or DISABLED."
        ))),
    };
    let authorization = match efs.authorization_config {
        Some(config) => Some(EfsAuthorization {
            access_point_id: given(config.access_point_id),
            iam: flag("authorizationConfig.iam", config.iam)?,
        }),
        None => None,
    };
    Ok(EfsVolume {
        file_system_id: efs.file_system_id.unwrap_or_default(),
        root_directory: given(efs.root_directory),
        transit_encryption: flag("transitEncryption", efs.transit_encryption)?,
        transit_encryption_port: efs.transit_encryption_port,
        authorization,
        is_local: false,
    })
}

fn efs_to_proto(efs: &EfsVolume) -> ecs::EfsVolumeConfiguration {
    let flag = |enabled: bool| String::from(if enabled { "ENABLED" } else { "DISABLED" });
    ecs::EfsVolumeConfiguration {
        file_system_id: Some(efs.file_system_id.clone()),
        root_directory: efs.root_directory.clone(),
        transit_encryption: efs.transit_encryption.map(flag),
        transit_encryption_port: efs.transit_encryption_port,
        authorization_config: efs.authorization.as_ref().map(|config| {
            ecs::EfsAuthorizationConfig {
                access_point_id: config.access_point_id.clone(),
                iam: config.iam.map(flag),
            }
        }),
    }
}
