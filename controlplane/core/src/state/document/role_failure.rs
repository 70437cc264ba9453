//! The latest failure to assume a task role in AWS. It is replicated so that every server can report it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Timestamp;

const LIFETIME: Duration = Duration::from_mins(15);

/// Stored under its subject, which names a cluster and a task definition family.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleFailure {
    pub subject: String,
    pub role: String,
    pub error: String,
    pub at: Timestamp,
}

impl RoleFailure {
    #[must_use]
    pub fn is_expired(&self, now: Timestamp) -> bool {
        now.since(self.at) >= LIFETIME
    }
}
