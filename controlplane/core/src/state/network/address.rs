//! Task address allocation. Addresses are assigned at placement, so security groups know them before tasks send
//! traffic.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use super::{Host, Subnet};
use crate::state::task::{NewTask, Task};
use crate::state::task_definition::{NetworkMode, TaskDefinition};
use crate::{ClusterState, Rejection, Timestamp};

/// Delay before a stopped task's address is reused. It outlasts the DNS caches of clients that ignore TTLs, and matches
/// how long the kernel tracks a closed connection.
const HELD_BACK: Duration = Duration::from_mins(2);

impl Host {
    /// Allocates addresses round-robin to delay reuse.
    fn assign(&mut self, subnet: Subnet, at: Timestamp) -> Option<Ipv4Addr> {
        let over = self
            .taken
            .iter()
            .filter(|(_, until)| until.is_some_and(|until| until <= at));
        for address in over.map(|(address, _)| *address).collect::<Vec<_>>() {
            self.taken.remove(&address);
        }
        let later = subnet
            .task_addresses()
            .filter(|one| Some(*one) > self.last_assigned);
        let address = later
            .chain(subnet.task_addresses())
            .find(|one| !self.taken.contains_key(one))?;
        self.taken.insert(address, None);
        self.last_assigned = Some(address);
        Some(address)
    }
}

impl ClusterState {
    /// Allocates an address for each task that needs one. On failure, allocates none.
    pub(in crate::state) fn assign_addresses(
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
                    HELD_BACK.as_secs()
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

    pub(in crate::state) fn release_address(&mut self, task: &Task, at: Timestamp) {
        if let Some(address) = task.assigned_address
            && let Some(host) = self.network.hosts.get_mut(&task.container_instance)
        {
            Arc::make_mut(host)
                .taken
                .insert(address, Some(at.after(HELD_BACK)));
        }
    }
}
