//! Records that an EC2 instance has joined with its identity document, to prevent replay.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::ContainerInstanceId;
use crate::{ClusterState, Timestamp};

/// An identity document never expires, so it is accepted only this long after the instance has started.
pub const JOIN_WINDOW: Duration = Duration::from_hours(1);
/// An agent that missed the response can ask again for this long.
const RETRY_WINDOW: Duration = Duration::from_mins(5);

/// Stored under the instance's ID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ec2Join {
    pub instance_id: String,
    pub container_instance: ContainerInstanceId,
    pub joined_at: Timestamp,
}

impl Ec2Join {
    /// Until an agent registers, only its own host knows its random ID.
    #[must_use]
    pub fn is_retry_of(&self, first: &Self) -> bool {
        self.container_instance == first.container_instance
            && self.joined_at.since(first.joined_at) < RETRY_WINDOW
    }

    /// Returns whether the agent is gone and its document is too old to be accepted, with a margin for clock differences.
    #[must_use]
    pub fn is_obsolete(&self, state: &ClusterState, now: Timestamp) -> bool {
        now.since(self.joined_at) > 2 * JOIN_WINDOW
            && !state
                .container_instances
                .contains_key(&self.container_instance)
    }
}
