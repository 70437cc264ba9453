//! The addresses of tasks. A task gets its address with its placement, so security groups know it before it sends anything.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use super::{Host, Subnet};
use crate::state::task::{NewTask, Task};
use crate::state::task_definition::{NetworkMode, TaskDefinition};
use crate::{ClusterState, Rejection, Timestamp};

/// No task gets an address for so long after its last task has stopped: longer than clients that ignore a TTL keep an answer, and
/// as long as the kernel tracks a closed connection.
const HELD_BACK: Duration = Duration::from_mins(2);

impl Host {
    /// Addresses go round, so the one that was given back last is given out last.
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
    /// Takes an address for each of these tasks that needs one, or none at all.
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
