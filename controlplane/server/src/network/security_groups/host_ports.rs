//! Closes the host ports that exist only so that load balancers and other tasks can reach a task.
//!
//! Such a port would otherwise bypass its listener's allow list and security groups. The view lists the ports that stay open, so a new
//! port is closed until the control plane has heard of it.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::network::Member;
use roadstead_core::resources::Protocol;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::NetworkMode;
use roadstead_proto::agent::security_group_rule::Peer;
use roadstead_proto::agent::{HostPortAccess, SecurityGroupRule};

use super::{SecurityGroups, transports};

impl SecurityGroups {
    pub(in crate::network) fn host_ports(
        &self,
        state: &ClusterState,
        host: &Member,
    ) -> HostPortAccess {
        let tasks = state.live_tasks_on(&host.instance.id);
        let open: BTreeSet<_> = tasks.flat_map(|task| open_ports(state, task)).collect();
        let ports = |protocol| {
            let matching = open.iter().filter(|(own, _)| *own == protocol);
            matching.map(|(_, port)| u32::from(*port)).collect()
        };
        let admits_range =
            |rule: &&SecurityGroupRule| !rule.egress && matches!(rule.peer, Some(Peer::Range(_)));
        let rules = self.rules.get(&self.default).into_iter().flatten();
        HostPortAccess {
            clients: self
                .hosts
                .union(&self.load_balancers)
                .map(|address| address.to_bits())
                .collect(),
            rules: rules.filter(admits_range).cloned().collect(),
            open_tcp_ports: ports(Protocol::Tcp),
            open_udp_ports: ports(Protocol::Udp),
        }
    }
}

/// Returns the host ports that the user asked for: fixed ones, and dynamic ones in `bridge` mode that no load balancer routes to.
fn open_ports(state: &ClusterState, task: &Task) -> Vec<(Protocol, u16)> {
    let definition = state.task_definitions.get(&task.task_definition);
    let Some(definition) =
        definition.filter(|definition| definition.content.network_mode == NetworkMode::Bridge)
    else {
        let published = BTreeSet::from_iter(
            definition
                .iter()
                .flat_map(|definition| definition.content.host_ports())
                .map(|port| (port.protocol(), port.container_port)),
        );
        let bindings = task.port_bindings();
        return bindings
            .filter(|binding| published.contains(&(binding.protocol, binding.container_port)))
            .map(|binding| (binding.protocol, binding.host_port))
            .collect();
    };
    let mappings = definition
        .content
        .containers
        .iter()
        .flat_map(|container| &container.port_mappings);
    let fixed = mappings
        .filter(|mapping| mapping.host_port != 0)
        .map(|mapping| (mapping.protocol, mapping.host_port));
    let balancers = state
        .service_of(task)
        .map_or(&[][..], |service| service.balancers_of(task));
    let unrouted = task.containers.iter().flat_map(|container| {
        let bindings = container.port_bindings.iter().filter(|binding| {
            let mut targets = balancers
                .iter()
                .filter(|balancer| balancer.container_name == container.name);
            !targets.any(|balancer| {
                balancer.container_port == binding.container_port
                    && transports(state, balancer).contains(&binding.protocol)
            })
        });
        bindings.map(|binding| (binding.protocol, binding.host_port))
    });
    fixed.chain(unrouted).collect()
}
