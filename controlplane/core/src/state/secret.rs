//! Secrets, modelled on Secrets Manager. Each secret has versions, and stages that point to them.

mod reference;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::id::SecretName;
use crate::{Event, Exception, Rejection, Timestamp};

pub use reference::{Missing, Source};

/// The stage used by default.
pub const CURRENT: &str = "AWSCURRENT";
/// The version that was current before.
const PREVIOUS: &str = "AWSPREVIOUS";

const MOST_SECRETS: usize = 5_000;
/// Above this limit, the oldest version without a stage is dropped.
const MOST_VERSIONS: usize = 20;
/// Lower than the version limit, so there is always room for a new version.
const MOST_STAGES: usize = 10;
const LONGEST_NAME: usize = 512;
const LONGEST_STAGE: usize = 256;
const LONGEST_DESCRIPTION: usize = 2048;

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
    pub fn check_is_there(&self) -> Result<(), Rejection> {
        self.check_stays(
            "You can't perform this operation on the secret because it was marked for deletion",
        )
    }

    /// Rejects reusing the name of a secret that is scheduled for deletion.
    ///
    /// # Errors
    /// `InvalidRequestException`, with the message that AWS clients match on.
    pub fn check_name_is_free(&self) -> Result<(), Rejection> {
        self.check_stays(
            "You can't create this secret because a secret with this name is already scheduled for deletion",
        )
    }

    fn check_stays(&self, words: &str) -> Result<(), Rejection> {
        if self.delete_at.is_none() {
            return Ok(());
        }
        let text = format!("{words}: {}. RestoreSecret brings it back.", self.name);
        Err(Rejection::new(Exception::InvalidRequestException, text))
    }

    fn add(&mut self, version: SecretVersion, stages: Vec<String>) -> Result<(), Rejection> {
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
        if self.versions.len() > MOST_VERSIONS {
            let stages = &self.stages;
            let unused = |one: &SecretVersion| stages.values().all(|id| *id != one.id);
            if let Some(oldest) = self.versions.iter().position(unused) {
                self.versions.remove(oldest);
            }
        }
        Ok(())
    }

    /// Points a stage to a version. Moving `AWSCURRENT` labels the old version `AWSPREVIOUS`.
    fn point(&mut self, stage: String, version: &str) -> Result<(), Rejection> {
        check(
            "VersionStage",
            &stage,
            1..=LONGEST_STAGE,
            "letters, digits and /_+=.@-",
            |byte| byte.is_ascii_alphanumeric() || b"/_+=.@-".contains(&byte),
        )?;
        let is_current = stage == CURRENT;
        let before = self.stages.insert(stage, version.to_owned());
        if is_current
            && let Some(before) = before
            && before != version
        {
            self.stages.insert(PREVIOUS.to_owned(), before);
        }
        if self.stages.len() > MOST_STAGES {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!(
                    "Secret {} may have {MOST_STAGES} stages; remove one.",
                    self.name
                ),
            ));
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

    pub(super) fn create_secret(
        &mut self,
        name: SecretName,
        description: Option<String>,
        version: Option<SecretVersion>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check(
            "Name",
            name.as_str(),
            1..=LONGEST_NAME,
            "letters, digits and /_+=.@-",
            |byte| byte.is_ascii_alphanumeric() || b"/_+=.@-".contains(&byte),
        )?;
        check_description(description.as_deref(), LONGEST_DESCRIPTION)?;
        if let Some(secret) = self.secrets.get(&name) {
            secret.check_name_is_free()?;
            return Err(Rejection::new(
                Exception::ResourceExistsException,
                format!("There is a secret {name} already; PutSecretValue gives it a new value."),
            ));
        }
        if self.secrets.len() >= MOST_SECRETS {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!("There are {MOST_SECRETS} secrets, which is the most; delete some."),
            ));
        }
        let mut secret = Secret {
            name: name.clone(),
            description,
            created_at: at,
            changed_at: at,
            versions: Vec::new(),
            stages: BTreeMap::new(),
            tags: Vec::new(),
            delete_at: None,
            kms_key_id: None,
            policy: None,
        };
        if let Some(version) = version {
            self.check_room_for(&version.value, None)?;
            secret.add(version, vec![CURRENT.to_owned()])?;
        }
        self.secrets.insert(name.clone(), Arc::new(secret));
        Ok(vec![Event::SecretChanged(name)])
    }

    pub(super) fn put_secret_value(
        &mut self,
        name: &SecretName,
        version: SecretVersion,
        stages: Vec<String>,
    ) -> Result<Vec<Event>, Rejection> {
        self.check_room_for(&version.value, None)?;
        self.change_secret(name, |secret| secret.add(version, stages))
    }

    pub(super) fn update_secret_version_stage(
        &mut self,
        name: &SecretName,
        stage: String,
        remove_from: Option<&str>,
        move_to: Option<String>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.change_secret(name, |secret| {
            if let Some(now) = secret.stages.get(&stage).map(String::as_str)
                && ![remove_from, move_to.as_deref()].contains(&Some(now))
            {
                return Err(Rejection::invalid(format!(
                    "Stage {stage} of secret {name} points to version {now}; RemoveFromVersionId must name it."
                )));
            }
            secret.changed_at = at;
            match move_to {
                Some(id) if secret.version(&id).is_none() => Err(Rejection::new(
                    Exception::ResourceNotFoundException,
                    format!("Secret {name} has no version {id}."),
                )),
                Some(id) => secret.point(stage, &id),
                None if stage == CURRENT => Err(Rejection::invalid(format!(
                    "Stage {CURRENT} can only move: name the version in MoveToVersionId."
                ))),
                None => {
                    secret.stages.remove(&stage);
                    Ok(())
                }
            }
        })
    }

    pub(super) fn delete_secret(
        &mut self,
        name: SecretName,
        due: Option<Timestamp>,
    ) -> Result<Vec<Event>, Rejection> {
        let secret = self.secret(&name)?;
        if due.is_some() && secret.delete_at != due {
            return Err(Rejection::stale(format!(
                "secret {name} has been restored meanwhile"
            )));
        }
        self.secrets.remove(&name);
        Ok(vec![Event::SecretChanged(name)])
    }

    /// Schedules permanent deletion of a secret. `None` restores it.
    pub(super) fn schedule_secret_deletion(
        &mut self,
        name: &SecretName,
        delete_at: Option<Timestamp>,
    ) -> Result<Vec<Event>, Rejection> {
        let mut secret = Secret::clone(self.secret(name)?);
        if secret.delete_at == delete_at {
            return Ok(Vec::new());
        }
        secret.delete_at = delete_at;
        self.secrets.insert(name.clone(), Arc::new(secret));
        Ok(vec![Event::SecretChanged(name.clone())])
    }

    pub(super) fn describe_secret(
        &mut self,
        name: &SecretName,
        description: Option<String>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check_description(description.as_deref(), LONGEST_DESCRIPTION)?;
        self.change_secret(name, |secret| {
            secret.description = description;
            secret.changed_at = at;
            Ok(())
        })
    }

    pub(super) fn protect_secret(
        &mut self,
        name: &SecretName,
        protection: SecretProtection,
    ) -> Result<Vec<Event>, Rejection> {
        self.change_secret(name, |secret| {
            match protection {
                SecretProtection::Policy(policy) => secret.policy = policy,
                SecretProtection::Key {
                    kms_key_id,
                    mut reencrypted,
                } => {
                    secret.kms_key_id = kms_key_id;
                    for version in &mut secret.versions {
                        if let Some(value) = reencrypted.remove(&version.id) {
                            version.value = value;
                        }
                    }
                }
            }
            Ok(())
        })
    }

    fn change_secret(
        &mut self,
        name: &SecretName,
        change: impl FnOnce(&mut Secret) -> Result<(), Rejection>,
    ) -> Result<Vec<Event>, Rejection> {
        // Work on a copy, so a change that fails partway leaves the state untouched.
        let mut secret = Secret::clone(self.secret(name)?);
        secret.check_is_there()?;
        change(&mut secret)?;
        self.secrets.insert(name.clone(), Arc::new(secret));
        Ok(vec![Event::SecretChanged(name.clone())])
    }
}

/// Validates a field's length and characters.
pub(super) fn check(
    field: &str,
    text: &str,
    length: std::ops::RangeInclusive<usize>,
    letters: &str,
    is_letter: impl Fn(u8) -> bool,
) -> Result<(), Rejection> {
    if length.contains(&text.len()) && text.bytes().all(is_letter) {
        return Ok(());
    }
    let (least, most) = (length.start(), length.end());
    Err(Rejection::invalid(format!(
        "{field} must have {least} to {most} of {letters}."
    )))
}

pub(super) fn check_description(text: Option<&str>, most: usize) -> Result<(), Rejection> {
    if text.is_none_or(|text| text.len() <= most) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "Description may have at most {most} bytes."
    )))
}

#[cfg(test)]
mod tests;
