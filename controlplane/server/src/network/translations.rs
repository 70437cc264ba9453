//! The destination address translations that each host applies.
//!
//! | original destination | new destination | reason |
//! |---|---|---|
//! | the host's listener address | the nearest load balancer | every host serves every listener |
//! | a task on a host without a link | its host port | host ports need no link |
//! | the port of a Service Connect alias | the container port | the ports may differ |
//! | the host port of a task on a linked host | the task | security groups must see the client, not its host |

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use roadstead_core::ClusterState;
use roadstead_core::id::NodeId;
use roadstead_core::network::Member;
use roadstead_core::network::nodes::Nodes;
use roadstead_core::resources::Protocol;
use roadstead_proto::agent::Translation;

pub(super) struct Translations<'a> {
    state: &'a ClusterState,
    nodes: Nodes<'a>,
    ports: Vec<(Member<'a>, Vec<Port>)>,
}

/// A mapped port of a task that has an address.
struct Port {
    protocol: Protocol,
    own: (Ipv4Addr, u16),
    host_port: u16,
    /// Other ports on the task that redirect to this one.
    aliases: Vec<u16>,
}

impl<'a> Translations<'a> {
    pub(super) fn from_state(state: &'a ClusterState, silent: &'a BTreeSet<NodeId>) -> Self {
        let ports = state
            .members()
            .map(|host| (host, ports_on(state, &host)))
            .filter(|(_, ports)| !ports.is_empty())
            .collect();
        Self {
            state,
            nodes: Nodes::from_state(state, silent),
            ports,
        }
    }

    pub(super) fn for_host(&self, host: &Member) -> Vec<Translation> {
        let state = self.state;
        let mut all = Vec::new();
        if let Some(node) = self.nodes.nearest(host) {
            for listener in state.distinct_listeners() {
                let from = (host.subnet.listeners(), listener.port);
                let to = (node, listener.port);
                all.extend(
                    listener
                        .protocol
                        .transports()
                        .iter()
                        .map(|transport| translation(*transport, from, to)),
                );
            }
        }
        for (other, ports) in &self.ports {
            let is_direct = state.reaches_directly(host, other);
            let address = other.address().filter(|_| !host.shares_host_with(other));
            for port in ports {
                let published = address.map(|address| (address, port.host_port));
                let (from, to) = match published {
                    Some(published) if !is_direct => (Some(port.own), published),
                    Some(_) | None => (published, port.own),
                };
                let aliases = port.aliases.iter().map(|alias| (port.own.0, *alias));
                all.extend(
                    aliases
                        .chain(from)
                        .map(|from| translation(port.protocol, from, to)),
                );
            }
        }
        all
    }
}

fn ports_on(state: &ClusterState, host: &Member) -> Vec<Port> {
    let mut ports = Vec::new();
    for task in state.live_tasks_on(&host.instance.id) {
        let Some(address) = task.assigned_address else {
            continue;
        };
        let definition = state.task_definitions.get(&task.task_definition);
        let aliases = state
            .service_of(task)
            .into_iter()
            .filter_map(|service| service.service_connect_of(task))
            .flat_map(|connect| &connect.aliases);
        let aliases = aliases.filter_map(|alias| alias.ports(definition?));
        ports.extend(task.port_bindings().map(|binding| {
            Port {
                protocol: binding.protocol,
                own: (address, binding.container_port),
                host_port: binding.host_port,
                aliases: aliases
                    .clone()
                    .filter(|(port, own)| port != own && *own == binding.container_port)
                    .map(|(port, _)| port)
                    .collect(),
            }
        }));
    }
    ports
}

fn translation(protocol: Protocol, from: (Ipv4Addr, u16), to: (Ipv4Addr, u16)) -> Translation {
    Translation {
        udp: protocol == Protocol::Udp,
        address: from.0.into(),
        port: from.1.into(),
        to_address: to.0.into(),
        to_port: to.1.into(),
    }
}
