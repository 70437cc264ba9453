//! Secrets, modelled on Secrets Manager. Each secret has versions, and stages that point to them.

mod reference;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::id::SecretName;
use crate::{Exception, Rejection, Timestamp};
pub use reference::{Source, ValueSourceError, secret_behind_parameter};

/// The stage used by default.
pub const CURRENT: &str = "AWSCURRENT";
/// The version that was current before.
pub const PREVIOUS: &str = "AWSPREVIOUS";
/// Above this limit, the oldest version without a stage is dropped.
const MAX_VERSIONS: usize = 20;
/// Lower than the version limit, so there is always room for a new version.
const MAX_STAGES: usize = 10;
const MAX_STAGE_LENGTH: usize = 256;

/// One value of a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretVersion {
    /// Chosen by the client, which makes retries idempotent.
    pub id: String,
    pub value: Sealed,
    pub binary: bool,
    pub created_at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    pub name: SecretName,
    pub description: Option<String>,
    pub created_at: Timestamp,
    pub changed_at: Timestamp,
    /// The oldest first.
    pub versions: Vec<SecretVersion>,
    /// The id of the version that each stage points to.
    pub stages: BTreeMap<String, String>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
    /// The scheduled time of permanent deletion. While this is set, the secret cannot be read.
    #[serde(default)]
    pub delete_at: Option<Timestamp>,
    /// The key for new versions, as the user named it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_key_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretProtection {
    Policy(Option<String>),
    Key {
        kms_key_id: Option<String>,
        /// Values that are encrypted with the new key, by version ID.
        reencrypted: BTreeMap<String, Sealed>,
    },
}

impl Secret {
    /// Returns the version with this id.
    #[must_use]
    pub fn version(&self, id: &str) -> Option<&SecretVersion> {
        self.versions.iter().find(|version| version.id == id)
    }

    /// Returns the version that a stage points to.
    #[must_use]
    pub fn staged(&self, stage: &str) -> Option<&SecretVersion> {
        self.version(self.stages.get(stage)?)
    }

    pub fn staged_versions(&self) -> impl Iterator<Item = &SecretVersion> {
        self.versions
            .iter()
            .filter(|version| self.stages.values().any(|id| *id == version.id))
    }

    /// Returns the stages that point to a version.
    #[must_use]
    pub fn stages_of(&self, version: &str) -> Vec<String> {
        let of = self.stages.iter().filter(|(_, id)| *id == version);
        of.map(|(stage, _)| stage.clone()).collect()
    }

    /// Rejects use of a secret that is scheduled for deletion.
    ///
    /// # Errors
    /// `InvalidRequestException`, with the message that AWS clients match on.
    pub fn check_not_pending_deletion(&self) -> Result<(), Rejection> {
        self.reject_if_pending_deletion(
            "You can't perform this operation on the secret because it was marked for deletion",
        )
    }

    /// Rejects reusing the name of a secret that is scheduled for deletion.
    ///
    /// # Errors
    /// `InvalidRequestException`, with the message that AWS clients match on.
    pub fn check_name_is_free(&self) -> Result<(), Rejection> {
        self.reject_if_pending_deletion(
            "You can't create this secret because a secret with this name is already scheduled for deletion",
        )
    }

    fn reject_if_pending_deletion(&self, words: &str) -> Result<(), Rejection> {
        if self.delete_at.is_none() {
            return Ok(());
        }
        let text = format!(
            "{words}: {}. RestoreSecret or {} recovers it.",
            self.name,
            crate::advice::secret("restore", self.name.as_str())
        );
        Err(Rejection::new(Exception::InvalidRequestException, text))
    }

    pub(crate) fn add(
        &mut self,
        version: SecretVersion,
        stages: Vec<String>,
    ) -> Result<(), Rejection> {
        if self.version(&version.id).is_some() {
            return Err(Rejection::new(
                Exception::ResourceExistsException,
                format!(
                    "Secret {} has a version {} already; ClientRequestToken must be new.",
                    self.name, version.id
                ),
            ));
        }
        let id = version.id.clone();
        self.changed_at = version.created_at;
        self.versions.push(version);
        for stage in stages {
            self.point(stage, &id)?;
        }
        if self.versions.len() > MAX_VERSIONS {
            let stages = &self.stages;
            let unused = |version: &SecretVersion| stages.values().all(|id| *id != version.id);
            if let Some(oldest) = self.versions.iter().position(unused) {
                self.versions.remove(oldest);
            }
        }
        Ok(())
    }

    /// Points a stage to a version. Moving `AWSCURRENT` labels the old version `AWSPREVIOUS`.
    pub(crate) fn point(&mut self, stage: String, version: &str) -> Result<(), Rejection> {
        check("VersionStage", &stage, MAX_STAGE_LENGTH, "/_+=.@-")?;
        let is_current = stage == CURRENT;
        let before = self.stages.insert(stage, version.to_owned());
        if is_current
            && let Some(before) = before
            && before != version
        {
            self.stages.insert(PREVIOUS.to_owned(), before);
        }
        if self.stages.len() > MAX_STAGES {
            return Err(Rejection::limit_exceeded(format!(
                "Secret {} may have at most {MAX_STAGES} stages; remove one.",
                self.name
            )));
        }
        Ok(())
    }
}

impl ClusterState {
    /// Returns the secret.
    ///
    /// # Errors
    /// `ResourceNotFoundException`.
    pub fn secret(&self, name: &SecretName) -> Result<&Arc<Secret>, Rejection> {
        self.secrets.get(name).ok_or_else(|| {
            Rejection::new(
                Exception::ResourceNotFoundException,
                format!("There is no secret {name}."),
            )
        })
    }
}

/// Validates a field's length and characters.
pub(crate) fn check(
    field: &str,
    text: &str,
    max: usize,
    punctuation: &str,
) -> Result<(), Rejection> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || punctuation.contains(letter);
    if (1..=max).contains(&text.len()) && text.chars().all(is_allowed) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "{field} must have 1 to {max} of letters, digits and {punctuation}."
    )))
}

impl Secret {
    /// Returns whether it holds a part of a project's uploaded files.
    #[must_use]
    pub fn is_upload(&self) -> bool {
        super::document::project::uploader(self.name.as_str()).is_some()
    }

    /// Returns the stored bytes of all its versions.
    #[must_use]
    pub fn size(&self) -> usize {
        let values = self.versions.iter().map(|version| &version.value);
        values.map(|value| value.bytes.len()).sum()
    }
}

impl ClusterState {
    /// Returns the names of the secrets that begin with `prefix`.
    pub fn secrets_under<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a SecretName> {
        let names = self
            .secrets
            .range(SecretName::new(prefix)..)
            .map(|(name, _)| name);
        names.take_while(move |name| name.as_str().starts_with(prefix))
    }
}

#[cfg(test)]
mod tests;
