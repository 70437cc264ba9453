//! Places new volumes on the host of their first task.

mod change;
mod dispute;
mod files;
mod job;
mod outcome;
mod repository;
mod trash;

use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::document::file_system::FileSystem;
use crate::state::task::NewTask;
use crate::state::task_definition::TaskDefinition;
use crate::state::volume::policy;
use crate::state::{ClusterState, document};
use crate::{Rejection, Timestamp, advice};

impl ClusterState {
    /// Names the volumes that would leave the cluster with a host, and says how to keep them.
    pub(super) fn stranded_volumes(&self, host: &ContainerInstanceId) -> Option<String> {
        let names = Vec::from_iter(self.volumes_on(host).map(|id| id.name.as_str())).join(", ");
        let command = advice::evacuate(self.is_connected(host));
        (!names.is_empty()).then(|| format!("The instance has volumes that outlive their tasks: {names}. Run {command} for them first, or deregister with force."))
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
            .filter(|service| service.status == crate::state::service::ServiceStatus::Active);
        let Some(old) =
            running.and_then(|service| self.task_definitions.get(&service.spec.task_definition))
        else {
            return Ok(());
        };
        let exists = |name: &String| {
            self.volumes
                .contains_key(&VolumeId::new(&service.cluster, name.clone()))
        };
        for declared in new.content.shared_volumes() {
            if let [Some(before), Some(after)] =
                [&old.content, &new.content].map(|content| content.volume_name(declared, Some(0)))
                && exists(&before)
                && !exists(&after)
            {
                return Err(Rejection::client(format!(
                    "Changing the label roadstead.per-replica replaces volume {before} with {after}, which would be empty. Stop the service, and run \
                     {}. To start empty, rename the volume.",
                    advice::copy_volume(&before, &after)
                )));
            }
        }
        Ok(())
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
            let id = VolumeId::new(&task.cluster, name);
            let docker = definition.content.docker_volume(declared);
            // A second cluster must not get an empty copy of a local file system. Its task fails instead.
            let is_taken = document::is_stored::<FileSystem>(self, &id.name)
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
}
