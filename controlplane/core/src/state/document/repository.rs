//! The settings of an image repository.

use serde::{Deserialize, Serialize};

use crate::state::registry::{check_repository_name, unknown_repository};
use crate::{ClusterState, Rejection, Timestamp, wildcard};

const MUTABILITIES: [&str; 4] = [
    "MUTABLE",
    "IMMUTABLE",
    "MUTABLE_WITH_EXCLUSION",
    "IMMUTABLE_WITH_EXCLUSION",
];

/// ECR's limit.
const MAX_EXCLUSIONS: usize = 5;

/// A stored repository.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Repository {
    pub name: String,
    pub created_at: Timestamp,
    pub mutability: String,
    pub exclusions: Vec<Exclusion>,
    pub scanning: Scanning,
    pub encryption: Encryption,
    pub lifecycle_policy: Option<String>,
    pub policy: Option<String>,
    pub tags: Vec<(String, String)>,
    /// PEM public keys. An image can only start if one of them has signed it.
    pub signing_keys: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Scanning {
    pub scan_on_push: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Encryption {
    pub encryption_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
}

impl Default for Encryption {
    fn default() -> Self {
        Self {
            encryption_type: "AES256".to_owned(),
            kms_key: None,
        }
    }
}

/// Matches tags that are exceptions to the repository's mutability setting.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Exclusion {
    pub filter_type: String,
    pub filter: String,
}

impl Repository {
    /// Returns a repository with ECR's defaults.
    pub fn new(name: &str, created_at: Timestamp) -> Result<Self, Rejection> {
        check_repository_name(name)?;
        Ok(Self {
            name: name.to_owned(),
            created_at,
            mutability: MUTABILITIES[0].to_owned(),
            ..Self::default()
        })
    }

    pub fn find(state: &ClusterState, name: &str) -> Result<Self, Rejection> {
        super::find(state, name)?.ok_or_else(|| unknown_repository(name))
    }

    pub fn set_mutability(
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
            MAX_EXCLUSIONS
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

    /// Returns whether a push may overwrite this tag.
    pub fn may_move(&self, tag: &str) -> bool {
        let is_excluded = self.mutability.ends_with("_WITH_EXCLUSION")
            && self
                .exclusions
                .iter()
                .any(|exclusion| wildcard::matches(&exclusion.filter, tag));
        self.mutability.starts_with("MUTABLE") != is_excluded
    }
}
