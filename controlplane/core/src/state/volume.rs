//! Persistent volumes. Each lives on one host, and tasks that use it are placed there, so a database never starts with
//! an empty volume elsewhere.

pub(crate) mod change;
pub(crate) mod dispute;
pub mod host_names;
pub(crate) mod job;
pub(crate) mod outcome;
pub mod policy;
pub(crate) mod repository;
pub(crate) mod trash;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::advice::{FAIL_OVER, LIST_VOLUMES};
use crate::id::{ClusterName, ContainerInstanceId, TaskId, VolumeId};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::task::{DesiredStatus, Task};
use crate::state::task_definition::TaskDefinition;
use crate::state::task_definition::validate::is_name;
use crate::{Detail, Rejection, Timestamp};
pub use change::{Storage, VolumeChange};
pub use dispute::{CopyCheck, HostCopy};
pub use job::{Job, JobKind, Part, Phase};
pub use outcome::{Cause, Fence, Listing, Outcome};
use policy::Protection;
pub use repository::{Repository, RepositoryId, Snapshot, Store};
pub use trash::{DeletedProject, DeletedVolume};

/// The attribute of an agent that runs volume jobs. Its value is [`PEER`] if it has a certificate, with which it can reach other agents.
pub const CAPABILITY: &str = "roadstead.capability.volume-snapshots";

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
        names.map(|name| VolumeId::new(cluster, name)).collect()
    }
}

impl ClusterState {
    pub(crate) fn volumes_on<'a>(
        &'a self,
        host: &'a ContainerInstanceId,
    ) -> impl Iterator<Item = &'a VolumeId> {
        let volumes = self.volumes.iter();
        volumes.filter_map(move |(id, volume)| (volume.container_instance == *host).then_some(id))
    }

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

    /// Returns a standby with a warning, if `replica` has none. That standby may not be replicating, so a stop could block all writes.
    pub(crate) fn doubtful_standby(&self, replica: &Task) -> Option<&Task> {
        let service = self
            .service_of(replica)
            .filter(|_| replica.settings.replica.is_some() && replica.check_warning().is_none())?;
        self.live_tasks_of(&service.id)
            .find_map(|task| task.primary_since())?;
        let mut standbys = self
            .live_tasks_of(&service.id)
            .filter(|task| task.primary_since().is_none());
        Some(standbys.find(|task| task.check_warning().is_some())?)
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
        ))
        .with_detail(Detail::InUse))
    }

    /// Explains how to stop the task that is using the volume.
    fn advice(&self, task: &Task) -> String {
        if !self.is_connected(&task.container_instance) {
            return format!(
                ", and the agent of its host is not connected. If the host is lost, {FAIL_OVER}, or deregister container instance {} by force.",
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
    /// Validates a volume name that did not come from a task definition.
    ///
    /// # Errors
    /// Describes the allowed format.
    pub fn check(&self) -> Result<(), Rejection> {
        if is_name(&self.name) {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "'{}' is not a valid volume name: it must have 1 to 255 letters, digits, hyphens or underscores.",
            self.name
        )))
    }
}

impl Volume {
    pub(crate) fn removed(self, id: &VolumeId) -> VolumeFiles {
        VolumeFiles {
            container_instance: self.container_instance,
            name: id.name.clone(),
            generation: self.generation,
        }
    }
}

pub(crate) fn unknown(id: &VolumeId) -> Rejection {
    Rejection::client(format!(
        "There is no volume {} in cluster {}. {LIST_VOLUMES}",
        id.name, id.cluster
    ))
    .with_detail(Detail::NotFound)
}

impl ClusterState {
    pub(crate) fn check_volume_host(
        &self,
        id: &VolumeId,
        host: &ContainerInstanceId,
    ) -> Result<(), Rejection> {
        let of_cluster = |instance: &Arc<ContainerInstance>| {
            self.may_use_hosts(&id.cluster, &instance.cluster)
                && instance.status != InstanceStatus::Inactive
        };
        if self.container_instances.get(host).is_some_and(of_cluster) {
            return Ok(());
        }
        Err(Rejection::client(format!(
            "Container instance {host} has left cluster {}.",
            id.cluster
        )))
    }
}
