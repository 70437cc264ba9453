//! Load balancer nodes. Draining a target waits for every node.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::id::NodeId;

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
