//! Descriptions of EC2 instances to launch. They are stored so that Terraform projects apply, and launch nothing.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::TagPairs;
use crate::Timestamp;
use crate::id::RoleName;

/// Settings as a client sent them, under their names in AWS's API.
pub type Settings = Map<String, Value>;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyPair {
    pub id: String,
    pub tags: TagPairs,
    pub name: String,
    /// In OpenSSH's format.
    pub public_key: String,
    pub fingerprint: String,
    pub created_at: Timestamp,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LaunchTemplate {
    pub id: String,
    pub tags: TagPairs,
    pub name: String,
    pub default_version: u32,
    /// Oldest first.
    pub versions: Vec<TemplateVersion>,
    pub created_at: Timestamp,
}

impl LaunchTemplate {
    #[must_use]
    pub fn latest_version(&self) -> u32 {
        self.versions.last().map_or(0, |version| version.number)
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TemplateVersion {
    pub number: u32,
    pub description: Option<String>,
    pub data: Settings,
    /// The idempotency token of the request that created it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_token: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LaunchConfiguration {
    pub name: String,
    pub settings: Settings,
    pub created_at: Timestamp,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AutoScalingGroup {
    pub name: String,
    pub min_size: u32,
    pub max_size: u32,
    pub desired_capacity: u32,
    pub tags: Vec<GroupTag>,
    pub settings: Settings,
    pub created_at: Timestamp,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupTag {
    pub key: String,
    pub value: String,
    pub propagate: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InstanceProfile {
    pub name: String,
    pub path: String,
    pub role: Option<RoleName>,
    pub tags: TagPairs,
    pub created_at: Timestamp,
}
