//! Volumes: directories that containers share, and that may outlive their task.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::validate::{is_name, refuse};
use super::{ContainerDefinition, EfsVolume, NewTaskDefinition};
use crate::Rejection;
use crate::state::volume::policy::{self, PER_REPLICA};

const MAX_VOLUMES: usize = 100;

/// A volume mount in a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountPoint {
    pub source_volume: String,
    pub container_path: String,
    pub read_only: Option<bool>,
}

/// Mounts all of another container's volumes at the same paths.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeFrom {
    pub source_container: String,
    pub read_only: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub name: String,
    pub source: VolumeSource,
}

/// A volume's backing storage, which determines its lifetime.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeSource {
    /// A directory that is deleted with its task.
    Task,
    /// A path of whichever host the task runs on.
    HostPath(String),
    /// ECS's `dockerVolumeConfiguration`.
    Docker(DockerVolume),
    Efs(EfsVolume),
    /// Like `Task`, but the request that launches the task sets its size. This stands in for Amazon EBS.
    AtLaunch,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DockerVolume {
    /// Whether it outlives its task; absent means that it does not.
    pub shared: Option<bool>,
    pub autoprovision: Option<bool>,
    pub driver: Option<String>,
    pub driver_opts: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
}

/// Returns whether a path on a host can hold an application's data.
#[must_use]
pub fn may_hold_data(host_path: &str) -> bool {
    const SYSTEM_PATHS: [&str; 7] = [
        "/dev",
        "/proc",
        "/sys",
        "/run",
        "/var/run",
        "/etc/localtime",
        "/etc/timezone",
    ];
    let path = Path::new(host_path);
    !SYSTEM_PATHS.iter().any(|system| path.starts_with(system))
}

impl NewTaskDefinition {
    /// Returns the name of the volume that is `configuredAtLaunch`.
    #[must_use]
    pub fn launch_volume(&self) -> Option<&str> {
        let mut volumes = self.volumes.iter();
        let volume = volumes.find(|volume| volume.source == VolumeSource::AtLaunch)?;
        Some(&volume.name)
    }

    /// Returns the names of the volumes that outlive their tasks and live on one host. Excludes remote mounts such as
    /// NFS.
    pub fn shared_volumes(&self) -> impl Iterator<Item = &str> {
        let local = self.efs_volumes().filter(|(_, efs)| efs.is_local);
        let file_systems = BTreeSet::from_iter(local.map(|(_, efs)| efs.file_system_id.as_str()));
        self.single_writer_volumes().chain(file_systems)
    }

    fn docker_volumes(&self) -> impl Iterator<Item = (&str, &DockerVolume)> {
        self.volumes
            .iter()
            .filter_map(|volume| match &volume.source {
                VolumeSource::Docker(docker) => Some((volume.name.as_str(), docker)),
                VolumeSource::Task
                | VolumeSource::AtLaunch
                | VolumeSource::HostPath(_)
                | VolumeSource::Efs(_) => None,
            })
    }

    pub(crate) fn docker_volume(&self, name: &str) -> Option<&DockerVolume> {
        self.docker_volumes()
            .find(|(other, _)| *other == name)
            .map(|(_, docker)| docker)
    }

    pub(crate) fn has_volume_settings(&self) -> bool {
        self.docker_volumes()
            .any(|(_, docker)| !policy::from_labels(&docker.labels).is_empty())
    }

    #[must_use]
    pub fn has_replica_volumes(&self) -> bool {
        self.docker_volumes()
            .any(|(_, docker)| docker.is_per_replica())
    }

    /// Returns the name that a declared volume has for one task.
    #[must_use]
    pub fn volume_name(&self, declared: &str, replica: Option<u32>) -> Option<String> {
        if self
            .docker_volume(declared)
            .is_some_and(DockerVolume::is_per_replica)
        {
            return Some(format!("{declared}-{}", replica?));
        }
        Some(declared.to_owned())
    }

    /// Returns a declared volume's host path, or else its name.
    pub(crate) fn source_of<'a>(&'a self, declared: &'a str) -> &'a str {
        let volume = self.volumes.iter().find(|volume| volume.name == declared);
        if let Some(VolumeSource::HostPath(path)) = volume.map(|volume| &volume.source) {
            return path;
        }
        declared
    }

    /// Returns the shared volumes except EFS file systems, which are meant for concurrent writers.
    fn single_writer_volumes(&self) -> impl Iterator<Item = &str> {
        self.docker_volumes()
            .filter(|(_, docker)| docker.shared == Some(true) && !docker.is_remote_mount())
            .map(|(name, _)| name)
    }

    /// Returns the name of the volume of each mount point that is not read-only.
    fn writable_mounts(&self) -> impl Iterator<Item = &str> {
        self.containers
            .iter()
            .flat_map(|container| &container.advanced.mount_points)
            .filter(|point| point.read_only != Some(true))
            .map(|point| point.source_volume.as_str())
    }

    /// Returns whether a task may write to a volume shared with another task of the definition.
    #[must_use]
    pub fn writes_to_shared_volume(&self) -> bool {
        if self.has_replica_volumes() {
            return true;
        }
        let shared: BTreeSet<&str> = self.single_writer_volumes().collect();
        self.writable_mounts().any(|name| shared.contains(name))
    }

    /// Returns the names of the shared volumes and the host paths in which a task may store data.
    #[must_use]
    pub fn written_data(&self) -> BTreeSet<&str> {
        let shared: BTreeSet<&str> = self.single_writer_volumes().collect();
        let volumes = self.writable_mounts().filter(|name| shared.contains(name));
        let paths = self
            .writable_host_paths()
            .filter(|path| may_hold_data(path));
        volumes.chain(paths).collect()
    }

    /// Tells whether a task may keep files that a task on another host would not find.
    pub(crate) fn keeps_files_on_host(&self) -> bool {
        self.shared_volumes().next().is_some() || self.writable_host_paths().next().is_some()
    }

    /// Returns a host path in which a task may store data. Sockets, devices and kernel interfaces do not count.
    #[must_use]
    pub fn writable_host_path(&self) -> Option<&str> {
        self.writable_host_paths().find(|path| may_hold_data(path))
    }

    pub fn writable_host_paths(&self) -> impl Iterator<Item = &str> {
        self.writable_mounts().filter_map(|name| {
            let mut volumes = self.volumes.iter();
            match &volumes.find(|volume| volume.name == name)?.source {
                VolumeSource::HostPath(path) => Some(path.as_str()),
                VolumeSource::Task
                | VolumeSource::AtLaunch
                | VolumeSource::Docker(_)
                | VolumeSource::Efs(_) => None,
            }
        })
    }

    pub(super) fn check_volumes(&self) -> Result<(), Rejection> {
        if self.volumes.len() > MAX_VOLUMES {
            return refuse("volumes may have at most 100 volumes.");
        }
        let mut names = BTreeSet::new();
        for volume in &self.volumes {
            let name = &volume.name;
            if !is_name(name) {
                return refuse(format!(
                    "Volume.name '{name}' must have 1 to 255 letters, digits, hyphens or underscores."
                ));
            }
            if !names.insert(name.as_str()) {
                return refuse(format!("Volume.name '{name}' is used twice."));
            }
            match &volume.source {
                VolumeSource::HostPath(path) if !is_path(path) => {
                    return refuse(format!(
                        "Invalid setting for volume '{name}'. 'host.sourcePath' must be an absolute path without '..'."
                    ));
                }
                VolumeSource::AtLaunch if self.launch_volume() != Some(name) => {
                    return refuse("Only one volume can be configuredAtLaunch.");
                }
                VolumeSource::Docker(docker) => docker.check(name)?,
                VolumeSource::Efs(efs) => efs.check(name, self)?,
                VolumeSource::Task | VolumeSource::AtLaunch | VolumeSource::HostPath(_) => {}
            }
        }
        for container in &self.containers {
            self.check_mounts(container, &names)?;
        }
        Ok(())
    }

    fn check_mounts(
        &self,
        container: &ContainerDefinition,
        volumes: &BTreeSet<&str>,
    ) -> Result<(), Rejection> {
        let name = &container.name;
        let invalid =
            |what: String| refuse(format!("Invalid setting for container '{name}'. {what}"));
        let mut paths = BTreeSet::new();
        for point in &container.advanced.mount_points {
            if !volumes.contains(point.source_volume.as_str()) {
                return invalid(format!("Unknown volume '{}'.", point.source_volume));
            }
            let path = point.container_path.as_str();
            if !is_path(path) || path == "/" {
                return invalid(format!(
                    "'mountPoints.containerPath' '{path}' must be an absolute path below / without '..'."
                ));
            }
            if !paths.insert(path.trim_end_matches('/')) {
                return invalid(format!("Duplicate mount point: {path}."));
            }
        }
        for from in &container.advanced.volumes_from {
            let source = &from.source_container;
            let known = self.containers.iter().any(|other| other.name == *source);
            if !known || source == name {
                return invalid(format!(
                    "'volumesFrom' must name another container, not '{source}'."
                ));
            }
        }
        Ok(())
    }
}

impl DockerVolume {
    fn is_per_replica(&self) -> bool {
        self.shared == Some(true) && !self.is_remote_mount() && policy::is_per_replica(&self.labels)
    }

    /// Validates Roadstead's own labels. `apply` does not call this, because older versions accepted any label.
    pub fn check_labels(&self, name: &str) -> Result<(), Rejection> {
        let mut settings = policy::from_labels(&self.labels);
        if !settings.is_empty()
            && (self.shared != Some(true) || self.driver_opts.contains_key("device"))
        {
            return refuse(format!(
                "The roadstead labels of volume '{name}' need the scope shared, and no device in driverOpts."
            ));
        }
        if settings.remove(PER_REPLICA).is_some_and(|value| {
            value.to_ascii_lowercase().parse::<bool>().is_err() || name.len() > 240
        }) {
            return refuse(format!(
                "The label roadstead.per-replica of volume '{name}' must be true or false, and the volume's name can have at most 240 characters."
            ));
        }
        settings
            .iter()
            .try_for_each(|(setting, value)| policy::check(setting, value))?;
        policy::Protection {
            is_on_by_default: true,
            overrides: settings,
            ..Default::default()
        }
        .policy()
        .check()
    }

    /// Returns whether this is a remote volume that every host can mount.
    fn is_remote_mount(&self) -> bool {
        let options = self.driver_opts.get("o").map_or("", String::as_str);
        let mut options = options.split(',');
        let bound = options.any(|option| option == "bind" || option == "rbind");
        self.driver_opts.contains_key("device") && !bound
    }

    fn check(&self, name: &str) -> Result<(), Rejection> {
        let invalid = |what: &str| refuse(format!("Invalid setting for volume '{name}'. {what}"));
        if self
            .driver
            .as_deref()
            .is_some_and(|driver| driver != "local")
        {
            return invalid(
                "'dockerVolumeConfiguration.driver' must be local; its driverOpts type, device and o mount NFS and others.",
            );
        }
        let known = ["type", "device", "o", "size"];
        let mut options = self.driver_opts.keys();
        if let Some(other) = options.find(|option| !known.contains(&option.as_str())) {
            return invalid(&format!(
                "'dockerVolumeConfiguration.driverOpts' has '{other}'; the local driver supports type, device, o and size."
            ));
        }
        if self.shared != Some(true) && self.autoprovision.is_some() {
            return invalid("'autoprovision' needs the scope shared.");
        }
        Ok(())
    }
}

pub(super) fn is_path(path: &str) -> bool {
    path.starts_with('/') && !path.contains('\0') && path.split('/').all(|part| part != "..")
}
