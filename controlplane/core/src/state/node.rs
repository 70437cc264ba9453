//! Load balancer nodes: the processes that balance load. A drain waits for each of them.

use std::net::Ipv4Addr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::id::NodeId;
use crate::{Event, Rejection, Timestamp};

/// One process that balances load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadBalancerNode {
    pub id: NodeId,
    pub registered_at: Timestamp,
    /// Who has the same one shares the listeners' ports; empty when the node does not tell.
    #[serde(default)]
    pub network_namespace: String,
    #[serde(default)]
    pub location: Location,
}

/// Where a load balancer node is, as it says itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// The addresses of its host. Its requests to host ports come from one of them.
    pub addresses: Vec<Ipv4Addr>,
    /// The only address that its listeners bind.
    pub bind: Option<Ipv4Addr>,
    /// Its availability zone; empty when it has none.
    pub zone: String,
}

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
                // Alias records resolve to the addresses of the nodes.
                if self
                    .documents_of(super::document::DocumentKind::HostedZone)
                    .next()
                    .is_some()
                {
                    self.routing_version = self.version;
                }
                Ok(vec![Event::LoadBalancerNodeForgotten(id.clone())])
            }
            None => Err(Rejection::stale(format!("load balancer node {id} is gone"))),
        }
    }
}
