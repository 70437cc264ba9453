//! The state of a project that outlasts its releases: the fields that its file declares, and its deletion.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::configuration::Configuration;
use super::{DeclaredFields, Kind};
use crate::Timestamp;
use crate::id::ClusterName;
use crate::state::author::Author;
use crate::state::document::project::{self, Resource};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProjectId {
    pub cluster: ClusterName,
    pub name: String,
}

impl ProjectId {
    #[must_use]
    pub fn new(cluster: &ClusterName, name: &str) -> Self {
        Self {
            cluster: cluster.clone(),
            name: name.to_owned(),
        }
    }

    /// The inverse of [`Self::key`].
    #[must_use]
    pub fn from_key(key: &str) -> Option<Self> {
        let (cluster, name) = key.split_once(':')?;
        Some(Self::new(&ClusterName::new(cluster), name))
    }

    /// Returns the name of the project's record.
    #[must_use]
    pub fn key(&self) -> String {
        project::key(&self.cluster, &self.name)
    }
}

/// What a project's files have declared, as far as their releases have applied it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declarations {
    /// By resource. A resource that only versions before 0.5.0 have deployed has no entry.
    pub fields: OrdMap<(Kind, String), DeclaredFields>,
    /// By service or job: the services and jobs that it needs.
    pub depends_on: OrdMap<String, BTreeSet<String>>,
    /// A new one replaces it as a whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<Arc<Configuration>>,
}

/// The deletion of a project. [`crate::removal`] decides how it proceeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// Every resource is deleted with this user's current permissions.
    pub author: Author,
    pub request_id: Option<String>,
    pub deletes_volumes: bool,
    /// When it began, or last deleted a resource.
    pub updated_at: Timestamp,
    /// The deleted resources that no client has been told about.
    pub unreported: Vec<Resource>,
    /// Set at the end: the resources that remain, each with its reason.
    pub kept: Option<Vec<String>>,
    /// Why it cannot continue, or was cancelled.
    pub failure: Option<String>,
}
