//! Persistent volumes. Each lives on one host, and tasks that use it are placed there, so a database never starts with
//! an empty volume elsewhere.

mod change;
mod dispute;
mod files;
mod job;
mod outcome;
pub mod policy;
mod repository;
mod trash;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::document::{self, file_system::FileSystem};
use crate::id::{ClusterName, ContainerInstanceId, TaskId, VolumeId};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::task::{DesiredStatus, NewTask, Task};
use crate::state::task_definition::TaskDefinition;
use crate::state::task_definition::validate::is_name;
use crate::{Rejection, Timestamp};
pub use change::{Storage, VolumeChange};
pub use dispute::{CopyCheck, HostCopy};
pub use job::{Job, JobKind, Part, Phase};
pub use outcome::{Cause, Fence, Listing, Outcome};
use policy::Protection;
pub use repository::{Repository, RepositoryId, Snapshot, Store};
pub use trash::DeletedVolume;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub container_instance: ContainerInstanceId,
    /// Distinguishes it from earlier volumes with the same name.
    pub generation: u64,
    pub created_at: Timestamp,
    #[serde(default, skip_serializing_if = "Protection::is_default")]
    pub protection: Arc<Protection>,
}

/// Identifies a current, former or pending copy of a volume on a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VolumeFiles {
    pub container_instance: ContainerInstanceId,
    pub name: String,
    pub generation: u64,
}

impl TaskDefinition {
    /// Returns the volumes that outlive a task of this definition. Per-replica volumes are left out unless `replica` is given.
    #[must_use]
    pub fn shared_volumes(&self, cluster: &ClusterName, replica: Option<u32>) -> Vec<VolumeId> {
        let names = self
            .content
            .shared_volumes()
            .filter_map(|name| self.content.volume_name(name, replica));
        names
            .map(|name| VolumeId {
                cluster: cluster.clone(),
                name,
            })
            .collect()
    }
}

impl ClusterState {
    #[must_use]
    pub fn volumes_of(&self, task: &Task) -> Vec<VolumeId> {
        self.task_definitions
            .get(&task.task_definition)
            .map_or_else(Vec::new, |definition| {
                definition.shared_volumes(&task.cluster, task.settings.replica)
            })
    }

    #[must_use]
    pub fn files_of(&self, id: &VolumeId) -> Option<VolumeFiles> {
        Some(self.volumes.get(id)?.clone().removed(id))
    }

    /// Returns whether a drain has failed to move these volumes off a host. Their tasks may then run there although it is draining.
    pub(crate) fn is_stuck_on(&self, volumes: &[VolumeId], host: &ContainerInstance) -> bool {
        let mut volumes = volumes.iter().filter_map(|id| self.volumes.get(id));
        host.status == InstanceStatus::Draining
            && host.agent_connected
            && volumes.any(|volume| {
                volume.container_instance == host.id
                    && volume.protection.move_failure.is_some()
                    && volume.protection.policy().moves_on_drain
            })
    }

    /// Names the volumes that would leave the cluster with a host, and says how to keep them.
    pub(super) fn stranded_volumes(&self, host: &ContainerInstanceId) -> Option<String> {
        let volumes = self
            .volumes
            .iter()
            .filter(|(_, volume)| volume.container_instance == *host);
        let names = Vec::from_iter(volumes.map(|(id, _)| id.name.as_str())).join(", ");
        let command = if self.is_connected(host) {
            "move"
        } else {
            "failover"
        };
        (!names.is_empty()).then(|| format!("The instance has volumes that outlive their tasks: {names}. Run `ctl volume {command}` for them first, or deregister with force."))
    }

    pub(super) fn forget_move_failures(&mut self, host: &ContainerInstanceId) {
        for (id, volume) in &self.volumes.clone() {
            if volume.container_instance == *host && volume.protection.move_failure.is_some() {
                self.change_protection(id, |protection| protection.move_failure = None);
            }
        }
    }

    /// Rejects a change of the label `roadstead.per-replica` after which a service would start with an empty volume.
    pub(super) fn check_replica_label(
        &self,
        service: &crate::id::ServiceId,
        new: &TaskDefinition,
    ) -> Result<(), Rejection> {
        let running = self
            .services
            .get(service)
            .filter(|service| service.status == super::service::ServiceStatus::Active);
        let Some(old) =
            running.and_then(|service| self.task_definitions.get(&service.spec.task_definition))
        else {
            return Ok(());
        };
        let exists = |name: &String| {
            self.volumes.contains_key(&VolumeId {
                cluster: service.cluster.clone(),
                name: name.clone(),
            })
        };
        for declared in new.content.shared_volumes() {
            if let [Some(before), Some(after)] =
                [&old.content, &new.content].map(|content| content.volume_name(declared, Some(0)))
                && exists(&before)
                && !exists(&after)
            {
                return Err(Rejection::client(format!(
                    "Changing the label roadstead.per-replica replaces volume {before} with {after}, which would be empty. Stop the service, and run \
                     `ctl volume snapshot {before}` and `ctl volume restore {before} --snapshot latest --as {after}`. To start empty, rename the volume."
                )));
            }
        }
        Ok(())
    }

    /// Returns the first of those volumes that is on another host.
    #[must_use]
    pub fn volume_elsewhere<'a>(
        &self,
        volumes: &'a [VolumeId],
        instance: &ContainerInstanceId,
    ) -> Option<&'a VolumeId> {
        let elsewhere = |id: &&VolumeId| {
            let volume = self.volumes.get(*id);
            volume.is_some_and(|volume| volume.container_instance != *instance)
        };
        volumes.iter().find(elsewhere)
    }

    /// Returns the live tasks that use a volume.
    pub fn tasks_with_volume(&self, id: &VolumeId) -> impl Iterator<Item = &TaskId> {
        let volume = self.volumes.get(id);
        let tasks = volume.map(|volume| self.live_tasks_on(&volume.container_instance));
        let has = move |task: &&Arc<super::Task>| self.volumes_of(task).contains(id);
        tasks.into_iter().flatten().filter(has).map(|task| &task.id)
    }

    /// Creates the volumes of a starting task on its host, and applies their labels.
    pub(super) fn place_volumes(
        &mut self,
        task: &NewTask,
        definition: &TaskDefinition,
        at: Timestamp,
    ) {
        for declared in definition.content.shared_volumes() {
            let Some(name) = definition
                .content
                .volume_name(declared, task.settings.replica)
            else {
                continue;
            };
            let (id, docker) = (
                VolumeId {
                    cluster: task.cluster.clone(),
                    name,
                },
                definition.content.docker_volume(declared),
            );
            // A second cluster must not get an empty copy of a local file system. Its task fails instead.
            let is_taken = document::is_there::<FileSystem>(self, &id.name)
                && self.volumes.keys().any(|other| other.name == id.name);
            if !is_taken && !self.volumes.contains_key(&id) {
                self.replace_files(&id, task.container_instance.clone(), self.version, at);
            }
            let Some(docker) = docker else { continue };
            let (family, settings) = (&definition.id.family, policy::from_labels(&docker.labels));
            self.change_protection(&id, |protection| {
                protection.is_on_by_default &= !docker.driver_opts.contains_key("device");
                match &mut protection.labels {
                    // A task of another family, such as a migration, need not repeat the labels.
                    Some((owner, labels)) if owner != family => labels.extend(settings),
                    labels => *labels = (!settings.is_empty()).then(|| (family.clone(), settings)),
                }
            });
        }
    }

    /// Checks that no task is using the volume.
    ///
    /// # Errors
    /// Names the task that is using it.
    pub fn unused(&self, id: &VolumeId) -> Result<(), Rejection> {
        let Some(task) = self.tasks_with_volume(id).next() else {
            return Ok(());
        };
        let advice = self.tasks.get(task).map(|task| self.advice(task));
        Err(Rejection::client(format!(
            "Volume {} is in use by task {task}{}",
            id.name,
            advice.unwrap_or_default()
        )))
    }

    /// Explains how to stop the task that is using the volume.
    fn advice(&self, task: &Task) -> String {
        let instance = self.container_instances.get(&task.container_instance);
        if !instance.is_some_and(|instance| instance.agent_connected) {
            return format!(
                ", and the agent of its host is not connected. If the host is lost, run `ctl volume failover`, or deregister container instance {} by force.",
                task.container_instance
            );
        }
        match &task.service {
            _ if task.desired_status == DesiredStatus::Stopped => {
                ", which is still stopping.".to_owned()
            }
            Some(service) => format!(
                " of service {0}. Set the desired count of {0} to 0 first.",
                service.name
            ),
            None => ". Stop it first.".to_owned(),
        }
    }

    /// Returns a volume.
    ///
    /// # Errors
    /// Fails if the volume does not exist.
    pub fn volume(&self, id: &VolumeId) -> Result<&Volume, Rejection> {
        self.volumes.get(id).ok_or_else(|| unknown(id))
    }
}

impl VolumeId {
    /// Returns the `ctl` flag that selects the volume's cluster, if one is needed.
    pub(crate) fn cluster_flag(&self) -> String {
        match self.cluster.as_str() {
            "default" => String::new(),
            cluster => format!(" --cluster {cluster}"),
        }
    }

    /// Validates a volume name that did not come from a task definition.
    ///
    /// # Errors
    /// Describes the allowed format.
    pub fn check(&self) -> Result<(), Rejection> {
        if is_name(&self.name) {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "'{}' is no name of a volume: it has 1 to 255 letters, digits, hyphens or underscores.",
            self.name
        )))
    }
}

impl Volume {
    fn removed(self, id: &VolumeId) -> VolumeFiles {
        VolumeFiles {
            container_instance: self.container_instance,
            name: id.name.clone(),
            generation: self.generation,
        }
    }
}

fn unknown(id: &VolumeId) -> Rejection {
    Rejection::client(format!(
        "There is no volume {} in cluster {}. See `ctl volume list`.",
        id.name, id.cluster
    ))
}
