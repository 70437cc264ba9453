//! The settings of a repository: a document in the state.

use roadstead_core::registry::check_repository_name;
use roadstead_core::registry::lifecycle::LifecyclePolicy;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::registry::unknown_repository;
use roadstead_core::{ClusterState, Rejection, Timestamp, wildcard};
use roadstead_wire::{json, request};
use serde::{Deserialize, Serialize};

use crate::api::document::{self, Document};
use crate::clock;

const MUTABILITIES: [&str; 4] = [
    "MUTABLE",
    "IMMUTABLE",
    "MUTABLE_WITH_EXCLUSION",
    "IMMUTABLE_WITH_EXCLUSION",
];
/// ECR's.
const MOST_EXCLUSIONS: usize = 5;

/// A repository as it is kept.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Repository {
    pub(crate) name: String,
    pub(crate) created_at: Timestamp,
    pub(crate) mutability: String,
    pub(crate) exclusions: Vec<Exclusion>,
    pub(crate) scanning: Scanning,
    pub(crate) encryption: Encryption,
    pub(crate) lifecycle_policy: Option<String>,
    pub(crate) policy: Option<String>,
    pub(crate) tags: Vec<(String, String)>,
    /// Public keys in PEM. Only an image that one of them has signed starts.
    pub(crate) signing_keys: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Scanning {
    pub(crate) scan_on_push: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Encryption {
    encryption_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    kms_key: Option<String>,
}

impl Default for Encryption {
    fn default() -> Self {
        Self {
            encryption_type: "AES256".to_owned(),
            kms_key: None,
        }
    }
}

/// Tags for which the opposite of the repository's mutability holds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Exclusion {
    pub(crate) filter_type: String,
    pub(crate) filter: String,
}

impl Document for Repository {
    const KIND: DocumentKind = DocumentKind::Repository;
}

impl Repository {
    /// Returns a repository with ECR's defaults.
    pub(crate) fn new(name: &str) -> Result<Self, Rejection> {
        check_repository_name(name)?;
        Ok(Self {
            name: name.to_owned(),
            created_at: clock::now(),
            mutability: MUTABILITIES[0].to_owned(),
            ..Self::default()
        })
    }

    pub(crate) fn find(state: &ClusterState, name: &str) -> Result<Self, Rejection> {
        document::find(state, name)?.ok_or_else(|| unknown_repository(name))
    }

    pub(crate) fn set_mutability(
        &mut self,
        mutability: Option<&str>,
        exclusions: &[Exclusion],
    ) -> Result<(), Rejection> {
        let mutability = mutability.unwrap_or(MUTABILITIES[0]);
        if !MUTABILITIES.contains(&mutability) {
            return Err(Rejection::invalid(format!(
                "imageTagMutability must be one of {}, not {mutability}",
                MUTABILITIES.join(", ")
            )));
        }
        let allowed = if mutability.ends_with("_WITH_EXCLUSION") {
            MOST_EXCLUSIONS
        } else {
            0
        };
        if exclusions.len() > allowed {
            return Err(Rejection::invalid(format!(
                "A repository that is {mutability} may have {allowed} exclusion filters."
            )));
        }
        (self.mutability, self.exclusions) = (mutability.to_owned(), exclusions.to_vec());
        Ok(())
    }

    /// Returns whether a push may take a tag from another image.
    pub(super) fn may_move(&self, tag: &str) -> bool {
        let is_excluded = self.mutability.ends_with("_WITH_EXCLUSION")
            && self
                .exclusions
                .iter()
                .any(|one| wildcard::matches(&one.filter, tag));
        self.mutability.starts_with("MUTABLE") != is_excluded
    }
}

/// Reads a lifecycle policy.
pub(crate) fn lifecycle_policy(text: &str) -> Result<LifecyclePolicy, Rejection> {
    let read = || {
        let policy: LifecyclePolicy = request::read(&json::parse(
            text.trim_start_matches('\u{feff}'),
        )?)
        .map_err(|problems| {
            problems
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; ")
        })?;
        policy.check().map(|()| policy)
    };
    read().map_err(|why: String| {
        Rejection::invalid(format!("The lifecycle policy is not valid: {why}"))
    })
}
