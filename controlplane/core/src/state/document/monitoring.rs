//! Logging and dashboard resources that clients declare.

use serde::{Deserialize, Serialize};

use super::Document;
use crate::Timestamp;

/// A stream that `CreateLogStream` created. The streams of containers need no document.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LogStream {
    pub created_at: Timestamp,
}

impl LogStream {
    /// Returns the document's name. A stream name has no colon.
    #[must_use]
    pub fn key(group: &str, stream: &str) -> String {
        format!("{group}:{stream}")
    }

    /// Returns the names of a group's declared streams.
    pub fn names<'a>(
        state: &'a crate::ClusterState,
        group: &'a str,
    ) -> impl Iterator<Item = &'a str> {
        let keys = state
            .documents_of(Self::KIND)
            .filter_map(|(key, _)| key.rsplit_once(':'));
        keys.filter_map(move |(owner, stream)| (owner == group).then_some(stream))
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Dashboard {
    pub name: String,
    pub body: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tags: super::TagPairs,
}

/// A cluster's `configuration`, stored under the cluster's name.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ExecLogging {
    pub cluster: String,
    /// `NONE`, `DEFAULT` or `OVERRIDE`.
    pub logging: Option<String>,
    pub log_group: Option<String>,
    pub bucket: Option<String>,
    pub key_prefix: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage_key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ephemeral_storage_key: Option<String>,
    /// The configuration has no `executeCommandConfiguration`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_storage: bool,
}
