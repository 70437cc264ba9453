//! The result of a volume job, as its agent reports it.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use super::repository::Snapshot;
use crate::id::ContainerInstanceId;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A snapshot or a prune has one listing for each part.
    Succeeded {
        listings: Vec<Listing>,
        warnings: Vec<String>,
    },
    Failed {
        message: String,
        cause: Cause,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    pub snapshots: Vec<Snapshot>,
    /// The snapshot that the job took. There is none if the volume has no directory.
    pub created: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    Damage,
    DiskFull,
    UnreachablePeer,
    Cancelled,
    Other,
}

/// A task that may still run on a lost host, with files that are no longer its volume. Other hosts block it until its agent has killed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub host: ContainerInstanceId,
    pub address: Option<Ipv4Addr>,
    pub host_ports: Vec<u16>,
}
