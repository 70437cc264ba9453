//! KMS keys and their aliases. They encrypt secrets and parameters.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::TagPairs;
use crate::state::sealed::Sealed;
use crate::{ClusterState, Timestamp};

/// Stored under its ID.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KmsKey {
    pub id: String,
    pub description: String,
    pub policy: String,
    pub state: KeyState,
    /// `None` turns rotation off.
    pub rotation_days: Option<u32>,
    pub created_at: Timestamp,
    /// The last one encrypts. The others still decrypt.
    pub materials: Vec<KeyMaterial>,
    pub tags: TagPairs,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyState {
    #[default]
    Enabled,
    Disabled,
    PendingDeletion(Timestamp),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeyMaterial {
    pub fingerprint: String,
    /// Encrypted with the control plane's key.
    pub key: Sealed,
    pub created_at: Timestamp,
}

/// Stored under its name, which starts with `alias/`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KmsAlias {
    pub name: String,
    pub key_id: String,
}

/// Returns `key/ID` or `alias/NAME` for an ARN, and any other text unchanged.
#[must_use]
pub fn resource(reference: &str) -> &str {
    reference.splitn(6, ':').nth(5).unwrap_or(reference)
}

/// AWS-managed keys, such as `alias/aws/ssm`, stand for the control plane's key.
#[must_use]
pub fn is_aws_managed(reference: &str) -> bool {
    resource(reference)
        .trim_start_matches("alias/")
        .starts_with("aws/")
}

#[must_use]
pub fn key_arn(state: &ClusterState, id: &str) -> String {
    state.arns().of("kms", &format!("key/{id}"))
}

impl KmsKey {
    /// Finds a key by its ID, an alias, or the ARN of either.
    #[must_use]
    pub fn find(state: &ClusterState, reference: &str) -> Option<Self> {
        let name = resource(reference);
        let alias = super::find::<KmsAlias>(state, name).ok()?;
        let id = alias
            .as_ref()
            .map_or(name.trim_start_matches("key/"), |alias| &alias.key_id);
        super::find(state, id).ok()?
    }

    #[must_use]
    pub fn needs_new_material(&self, now: Timestamp) -> bool {
        self.materials.last().is_none_or(|newest| {
            self.rotation_days
                .is_some_and(|days| now.since(newest.created_at) >= Duration::from_hours(24) * days)
        })
    }
}

/// Returns the commands that delete the keys whose waiting period is over, with their aliases.
#[must_use]
pub fn due_deletions(state: &ClusterState, now: Timestamp) -> Vec<crate::Command> {
    let mut commands = Vec::new();
    for key in super::readable::<KmsKey>(state) {
        if matches!(key.state, KeyState::PendingDeletion(at) if at <= now) {
            let aliases = super::readable::<KmsAlias>(state)
                .into_iter()
                .filter(|alias| alias.key_id == key.id);
            commands.extend(aliases.map(|alias| super::removal::<KmsAlias>(state, &alias.name)));
            commands.push(super::removal::<KmsKey>(state, &key.id));
        }
    }
    commands
}
