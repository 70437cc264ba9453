//! Assigns subnets to hosts.

use std::net::Ipv4Addr;
use std::sync::Arc;

use crate::ClusterState;
use crate::state::network::MESH_HOSTS;

impl ClusterState {
    /// Assigns a subnet to each host that lacks one, until subnets run out.
    pub(in crate::apply) fn assign_subnets(&mut self) {
        let waiting = self
            .network
            .hosts
            .iter()
            .filter(|(_, host)| host.subnet.is_none() && host.facts.is_some());
        let waiting: Vec<_> = waiting.map(|(id, _)| id.clone()).collect();
        for id in waiting {
            let mesh = self
                .network
                .hosts
                .values()
                .filter(|host| host.subnet.is_some() && !host.tunnel_only);
            let tunnel_only = mesh.count() >= MESH_HOSTS;
            // A server before format 13 gives such a host no subnet.
            if tunnel_only && !self.settings.enforces_limits {
                return;
            }
            let Some(subnet) = self.network.free_subnet(self.host_addresses()) else {
                return;
            };
            let host = Arc::make_mut(&mut self.network.hosts[&id]);
            (host.subnet, host.tunnel_only) = (Some(subnet), tunnel_only);
        }
    }

    /// Returns the addresses of all hosts of any role. A host may reach them by its default route, which it does not report.
    fn host_addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        let servers = self
            .servers
            .values()
            .flat_map(|server| server.endpoint.split(['/', ':']));
        let instances = self
            .container_instances
            .values()
            .map(|instance| instance.address.as_str());
        let nodes = self
            .load_balancer_nodes
            .values()
            .flat_map(|node| node.location.addresses.iter().copied());
        servers
            .chain(instances)
            .filter_map(|text| text.parse().ok())
            .chain(nodes)
    }
}
