//! Load balancer nodes. Draining a target waits for every node.

use std::net::Ipv4Addr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::id::NodeId;
use crate::{Event, Rejection, Timestamp};

/// A load balancer process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadBalancerNode {
    pub id: NodeId,
    pub registered_at: Timestamp,
    /// Nodes in the same namespace share listener ports. Empty if not reported.
    #[serde(default)]
    pub network_namespace: String,
    #[serde(default)]
    pub location: Location,
}

/// A load balancer node's self-reported location.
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
