//! IAM policies that users have created.

use serde::{Deserialize, Serialize};

use crate::{ClusterState, Timestamp};

/// A stored policy. Only the latest version is kept.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ManagedPolicy {
    pub name: String,
    pub id: String,
    pub path: String,
    pub description: Option<String>,
    pub document: String,
    pub version: u32,
    pub created_at: Timestamp,
    pub changed_at: Timestamp,
    pub tags: Vec<(String, String)>,
}

/// Returns the policy name in an ARN. Names are unique across paths.
pub fn short(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or_default()
}

pub fn arn_of(state: &ClusterState, policy: &ManagedPolicy) -> String {
    let account = &state.identity.account;
    format!(
        "arn:aws:iam::{account}:policy{}{}",
        policy.path, policy.name
    )
}
