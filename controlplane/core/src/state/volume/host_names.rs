//! The host names of containers that have data. A server such as `RabbitMQ` stores its data under its host name, so the name must outlive
//! the task.
//!
//! The names are stored with the volume, and so survive its moves and the deletion of its service. A host path has no record of its own,
//! so its names are stored with the service. A name belongs to one live task at a time.

use serde::{Deserialize, Serialize};

use crate::ClusterState;
use crate::id::{ServiceName, TaskId, VolumeId};
use crate::state::task::Task;
use crate::state::task_definition::{ContainerDefinition, NetworkMode};

/// Lists of these have the most recently assigned name first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostName {
    pub name: String,
    pub service: ServiceName,
    /// The last task that got the name.
    pub task: TaskId,
}

/// The volume that stores a container's name, or `None` for its service.
pub(crate) type Keeper = Option<VolumeId>;

impl ClusterState {
    /// Returns the name that a container has for its data. Any other container is named by its agent.
    #[must_use]
    pub fn lasting_host_name(&self, task: &Task, container: &ContainerDefinition) -> Option<&str> {
        let keepers = self.keepers(task, container);
        let mut names = keepers
            .iter()
            .flat_map(|keeper| self.host_names(task, keeper.as_ref()));
        Some(&names.find(|name| name.task == task.id)?.name)
    }

    pub(crate) fn host_names(&self, task: &Task, volume: Option<&VolumeId>) -> &[HostName] {
        let names = match volume {
            Some(id) => self
                .volumes
                .get(id)
                .map(|volume| &volume.protection.host_names),
            None => self.service_of(task).map(|service| &service.host_names),
        };
        names.map_or(&[], Vec::as_slice)
    }

    /// Returns a keeper for each volume and host path that a container of a service writes to.
    pub(crate) fn keepers(&self, task: &Task, container: &ContainerDefinition) -> Vec<Keeper> {
        let service = self
            .service_of(task)
            .filter(|service| !service.spec.settings.is_daemon());
        let definition = service.and(self.task_definitions.get(&task.task_definition));
        let Some(content) = definition.map(|definition| &definition.content) else {
            return Vec::new();
        };
        if container.advanced.hostname.is_some() || content.network_mode == NetworkMode::Host {
            return Vec::new();
        }

        let written = content.written_data();
        let points = container.advanced.mount_points.iter();
        let keepers = points
            .filter(|point| point.read_only != Some(true))
            .filter_map(|point| {
                let data = content.source_of(&point.source_volume);
                if data.starts_with('/') {
                    return written.contains(data).then_some(None);
                }
                let name = content.volume_name(written.get(data)?, task.settings.replica)?;
                Some(Some(VolumeId::new(&task.cluster, name)))
            });
        keepers.collect()
    }
}
