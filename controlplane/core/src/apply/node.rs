//! Registers and removes load balancer nodes.

use std::sync::Arc;

use crate::id::NodeId;
use crate::state::ClusterState;
use crate::state::document::host_patch::HostPatch;
use crate::state::node::{LoadBalancerNode, Location};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn register_node(
        &mut self,
        id: NodeId,
        network_namespace: String,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if let Some(known) = self.load_balancer_nodes.get_mut(&id) {
            if known.network_namespace != network_namespace {
                Arc::make_mut(known).network_namespace = network_namespace;
            }
            return Ok(Vec::new());
        }
        let node = LoadBalancerNode {
            id: id.clone(),
            registered_at: at,
            location: Location::default(),
            network_namespace,
        };
        self.load_balancer_nodes.insert(id.clone(), Arc::new(node));
        Ok(vec![Event::LoadBalancerNodeRegistered(id)])
    }

    pub(super) fn forget_node(&mut self, id: &NodeId) -> Result<Vec<Event>, Rejection> {
        match self.load_balancer_nodes.remove(id) {
            Some(node) => {
                if node.location != Location::default() {
                    self.network.former_nodes.insert(id.clone(), node);
                }
                // Alias records resolve to the addresses of the nodes, and the last node is never withdrawn.
                if self
                    .documents_of(crate::state::document::DocumentKind::HostedZone)
                    .next()
                    .is_some()
                    || HostPatch::is_running(self)
                {
                    self.note_routes_changed();
                }
                Ok(vec![Event::LoadBalancerNodeForgotten(id.clone())])
            }
            None => Err(Rejection::stale(format!("load balancer node {id} is gone"))),
        }
    }
}
