//! Host port conflicts between a load balancer and tasks on the same host.
//!
//! Every load balancer node serves every listener, so all listener ports are unavailable on an instance that shares its
//! network namespace with one.

use super::super::ClusterState;
use super::super::container_instance::ContainerInstance;
use super::super::task::Task;
use crate::resources::{Protocol, Resources};
use crate::{Exception, Rejection};

impl ClusterState {
    /// Returns the first port in `needed` that a listener uses on the instance's host.
    #[must_use]
    pub(crate) fn port_of_listener(
        &self,
        instance: &ContainerInstance,
        needed: &Resources,
    ) -> Option<u16> {
        let listens = |(transport, port): &&(Protocol, u16)| {
            self.listeners_on(*port)
                .any(|listener| listener.protocol.transports().contains(transport))
        };
        let (_, port) = needed.ports.iter().find(listens)?;
        self.has_load_balancer(instance).then_some(*port)
    }

    /// Rejects a listener port that a task already uses on a load balancer's host.
    pub(crate) fn check_port_is_free(
        &self,
        transport: Protocol,
        port: u16,
    ) -> Result<(), Rejection> {
        for instance in self.instances_with_load_balancer() {
            if let Some(task) = self
                .live_tasks_on(&instance.id)
                .find(|task| has(task, (transport, port)))
            {
                return Err(Rejection::new(
                    Exception::ResourceInUse,
                    format!(
                        "Port {port} is a host port of task {} ({}) on container instance {}, where a load balancer runs; \
                         choose another port, or stop the task first",
                        task.id, task.group, instance.id
                    ),
                ));
            }
        }
        Ok(())
    }

    /// Returns the addresses of container instances whose hosts run a load balancer.
    pub fn load_balancer_addresses(&self) -> impl Iterator<Item = &str> {
        self.instances_with_load_balancer()
            .map(|instance| instance.address.as_str())
    }

    fn instances_with_load_balancer(&self) -> impl Iterator<Item = &ContainerInstance> {
        self.registered_hosts()
            .filter(|instance| self.has_load_balancer(instance))
    }

    fn has_load_balancer(&self, instance: &ContainerInstance) -> bool {
        let namespace = &instance.network_namespace;
        let mut nodes = self.load_balancer_nodes.values();
        !namespace.is_empty() && nodes.any(|node| node.network_namespace == *namespace)
    }
}

fn has(task: &Task, port: (Protocol, u16)) -> bool {
    let mut bindings = task.port_bindings();
    task.reserved.ports.contains(&port)
        || bindings.any(|binding| (binding.protocol, binding.host_port) == port)
}
