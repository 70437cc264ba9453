//! Creates, updates and deletes secrets and their versions.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::id::SecretName;
use crate::state::ClusterState;
use crate::state::keys::ListenerKey;
use crate::state::secret::{CURRENT, Secret, SecretProtection, SecretVersion, check};
use crate::{Event, Exception, Rejection, Timestamp};

const MAX_NAME_LENGTH: usize = 512;
const MAX_DESCRIPTION_LENGTH: usize = 2048;

impl ClusterState {
    pub(super) fn create_secret(
        &mut self,
        name: SecretName,
        description: Option<String>,
        version: Option<SecretVersion>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check("Name", name.as_str(), MAX_NAME_LENGTH, "/_+=.@-")?;
        check_description(description.as_deref(), MAX_DESCRIPTION_LENGTH)?;
        if let Some(secret) = self.secrets.get(&name) {
            secret.check_name_is_free()?;
            return Err(Rejection::new(
                Exception::ResourceExistsException,
                format!("There is a secret {name} already; PutSecretValue gives it a new value."),
            ));
        }
        self.check_secret_limit(&name)?;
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
            self.check_room_for_version(&name, &version.value)?;
            secret.add(version, vec![CURRENT.to_owned()])?;
        }
        self.secrets.insert(name.clone(), Arc::new(secret));
        Ok(self.secret_changed(name))
    }

    pub(super) fn put_secret_value(
        &mut self,
        name: &SecretName,
        version: SecretVersion,
        stages: Vec<String>,
    ) -> Result<Vec<Event>, Rejection> {
        self.check_room_for_version(name, &version.value)?;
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
        Ok(self.secret_changed(name))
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
        Ok(self.secret_changed(name.clone()))
    }

    pub(super) fn describe_secret(
        &mut self,
        name: &SecretName,
        description: Option<String>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check_description(description.as_deref(), MAX_DESCRIPTION_LENGTH)?;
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

    /// Load balancers get the digests of the secrets that their rules match.
    fn secret_changed(&mut self, name: SecretName) -> Vec<Event> {
        if self.listeners.has(ListenerKey::Secret(name.to_string())) {
            self.note_routes_changed();
        }
        vec![Event::SecretChanged(name)]
    }

    fn change_secret(
        &mut self,
        name: &SecretName,
        change: impl FnOnce(&mut Secret) -> Result<(), Rejection>,
    ) -> Result<Vec<Event>, Rejection> {
        // Work on a copy, so a change that fails partway leaves the state untouched.
        let mut secret = Secret::clone(self.secret(name)?);
        secret.check_not_pending_deletion()?;
        change(&mut secret)?;
        self.secrets.insert(name.clone(), Arc::new(secret));
        Ok(self.secret_changed(name.clone()))
    }
}

pub(super) fn check_description(text: Option<&str>, max: usize) -> Result<(), Rejection> {
    if text.is_none_or(|text| text.len() <= max) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "Description may have at most {max} bytes."
    )))
}
