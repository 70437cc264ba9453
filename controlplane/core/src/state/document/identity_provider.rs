//! OpenID Connect issuers whose tokens may assume IAM roles.

use serde::{Deserialize, Serialize};

use crate::Timestamp;

/// A stored issuer, keyed by its URL without `https://`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Provider {
    pub url: String,
    /// Accepted token audiences (client IDs).
    pub clients: Vec<String>,
    pub thumbprints: Vec<String>,
    pub created_at: Timestamp,
    pub tags: Vec<(String, String)>,
}
