//! Lets a cluster borrow hosts, and moves a host to another cluster.

use std::sync::Arc;

use crate::id::{ClusterName, ContainerInstanceId};
use crate::state::ClusterState;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::{Event, Rejection, advice};

impl ClusterState {
    pub(super) fn set_borrows_hosts(
        &mut self,
        cluster: ClusterName,
        borrows: bool,
    ) -> Result<Vec<Event>, Rejection> {
        if self.active_cluster(&cluster)?.borrows_hosts == borrows {
            return Ok(Vec::new());
        }
        Arc::make_mut(&mut self.clusters[&cluster]).borrows_hosts = borrows;
        Ok(vec![Event::ClusterChanged(cluster)])
    }

    pub(super) fn move_container_instance(
        &mut self,
        id: &ContainerInstanceId,
        to: ClusterName,
    ) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(&to)?;
        let instance = self.usable_instance(id)?.clone();
        if instance.cluster == to {
            return Ok(Vec::new());
        }
        self.check_move(&instance, &to)?;
        let version = self.version;
        let instance = self.usable_instance(id)?;
        let from = std::mem::replace(&mut instance.cluster, to);
        instance.configured_cluster.get_or_insert(from);
        // The daemons that drained it belong to the old cluster.
        if !std::mem::take(&mut instance.drained_by).is_empty() {
            instance.status = InstanceStatus::Active;
        }
        instance.desired_version = version;
        Ok(vec![Event::ContainerInstanceChanged(id.clone())])
    }

    /// Rejects a move that would strand a task or data. The old cluster's daemons stop by themselves.
    fn check_move(&self, instance: &ContainerInstance, to: &ClusterName) -> Result<(), Rejection> {
        let (id, host) = (&instance.id, &instance.host_name);
        let is_stranded = |cluster: &ClusterName| !self.may_use_hosts(cluster, to);
        let mut volumes = self.volumes.iter();
        if let Some((volume, _)) = volumes
            .find(|(name, volume)| volume.container_instance == *id && is_stranded(&name.cluster))
        {
            return Err(Rejection::client(format!(
                "Host {host} has volume {} of cluster {}. Restore the volume to another host, or delete it, before you move the host.",
                volume.name, volume.cluster
            )));
        }
        if let Some(service) = self.active_services().find(|service| {
            service.pinned_to.as_ref() == Some(id) && is_stranded(&service.id.cluster)
        }) {
            return Err(Rejection::client(format!(
                "Service {} is tied to host {host} by its sameInstance constraint. Remove the constraint before you move the host.",
                service.id
            )));
        }
        let mut tasks = self.live_tasks_on(id);
        let stranded = tasks.find(|task| is_stranded(&task.cluster) && !self.is_daemon_task(task));
        stranded.map_or(Ok(()), |task| {
            Err(Rejection::client(format!(
                "Host {host} runs task {} ({}) of cluster {}. Run {drain}, and stop its standalone tasks, before \
                 you move the host.",
                task.id, task.group, task.cluster,
                drain = advice::drain(host)
            )))
        })
    }
}
