//! Assigns and releases the addresses of tasks.

use std::net::Ipv4Addr;
use std::sync::Arc;

use crate::id::ContainerInstanceId;
use crate::state::network::ADDRESS_REUSE_DELAY;
use crate::state::task::{NewTask, Task};
use crate::state::task_definition::{NetworkMode, TaskDefinition};
use crate::{ClusterState, Rejection, Timestamp};

impl ClusterState {
    /// Allocates an address for each task that needs one. On failure, allocates none.
    pub(in crate::apply) fn assign_addresses(
        &mut self,
        tasks: &[NewTask],
        definitions: &[Arc<TaskDefinition>],
        at: Timestamp,
    ) -> Result<Vec<Option<Ipv4Addr>>, Rejection> {
        let mut hosts = self.network.hosts.clone();
        let assign = |(task, definition): (&NewTask, &Arc<TaskDefinition>)| {
            let id = &task.container_instance;
            let member = self
                .member(id)
                .filter(|_| definition.content.network_mode == NetworkMode::Awsvpc);
            let Some(member) = member else {
                return Ok(None);
            };
            let address = Arc::make_mut(&mut hosts[id]).assign(member.subnet, at);
            address.map(Some).ok_or_else(|| {
                Rejection::client(format!(
                    "Every address of subnet {} on container instance {id} is in use or held back. An address is free again {} s after its task has stopped.",
                    member.subnet,
                    ADDRESS_REUSE_DELAY.as_secs()
                ))
            })
        };
        let addresses = tasks
            .iter()
            .zip(definitions)
            .map(assign)
            .collect::<Result<_, _>>()?;
        self.network.hosts = hosts;
        Ok(addresses)
    }

    /// Records an address that a task already has.
    pub(in crate::apply) fn claim_address(
        &mut self,
        id: &ContainerInstanceId,
        address: Ipv4Addr,
    ) -> Result<(), Rejection> {
        let is_in_subnet = self
            .member(id)
            .is_some_and(|member| member.subnet.task_addresses().any(|own| own == address));
        let host = self.network.hosts.get_mut(id);
        let host = host.filter(|host| is_in_subnet && host.taken.get(&address) != Some(&None));
        let host =
            host.ok_or_else(|| Rejection::stale(format!("address {address} is not free")))?;
        Arc::make_mut(host).taken.insert(address, None);
        Ok(())
    }

    pub(in crate::apply) fn release_address(&mut self, task: &Task, at: Timestamp) {
        if let Some(address) = task.assigned_address
            && let Some(host) = self.network.hosts.get_mut(&task.container_instance)
        {
            Arc::make_mut(host)
                .taken
                .insert(address, Some(at.after(ADDRESS_REUSE_DELAY)));
        }
    }
}
