//! Applies changes to the task network.

mod address;
mod subnet;

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::network::{NetworkChange, pair};
use crate::{Event, Rejection};

impl ClusterState {
    pub(super) fn change_network(
        &mut self,
        change: NetworkChange,
    ) -> Result<Vec<Event>, Rejection> {
        let network = &mut self.network;
        match change {
            NetworkChange::Configure { before, after } => {
                if before != network.settings {
                    return Err(Rejection::stale(
                        "the network's settings have changed meanwhile",
                    ));
                }
                network.configure(after)?;
            }
            NetworkChange::ReportHost { id, facts } => {
                if !self.container_instances.contains_key(&id) {
                    return Err(Rejection::stale(format!("container instance {id} is gone")));
                }
                Arc::make_mut(network.hosts.entry(id).or_default()).facts = facts;
            }
            NetworkChange::LocateNode { id, location } => {
                let Some(node) = self.load_balancer_nodes.get_mut(&id) else {
                    return Err(Rejection::stale(format!("load balancer node {id} is gone")));
                };
                Arc::make_mut(node).location = location;
                network.former_nodes.remove(&id);
            }
            NetworkChange::ForgetFormerNode(id) => drop(network.former_nodes.remove(&id)),
            NetworkChange::SetLink {
                hosts: (one, other),
                link,
                settings,
            } => {
                let are_known = [&one, &other]
                    .into_iter()
                    .all(|id| network.hosts.contains_key(id));
                if !are_known || settings != network.settings {
                    return Err(Rejection::stale(
                        "the network has changed since it was probed",
                    ));
                }
                network.links.insert(pair(&one, &other), link);
            }
        }
        self.assign_subnets();
        // Load balancers reach a task at its address or by a host port, as the links allow.
        self.note_routes_changed();
        Ok(vec![Event::NetworkChanged])
    }
}
