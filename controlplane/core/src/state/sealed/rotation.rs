//! Rotation of the sealing key: switch to a new key, re-encrypt the stored values in batches, and finish when none is left.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Sealed;
use crate::{ClusterState, Event, Rejection, Timestamp};

const NONCE_BYTES: usize = 12;

/// The latest rotation, and the keys that all rotations have retired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRotation {
    pub started_at: Timestamp,
    pub finished_at: Option<Timestamp>,
    pub resealed: u32,
    /// The values that were left after the last batch.
    pub remaining: u32,
    /// The retired keys by fingerprint, sealed with the current key. Older volume snapshots need them.
    pub retired_keys: BTreeMap<String, Sealed>,
    /// The key of each volume job that was running at the start. The hosts of a job must derive the same token.
    pub volume_job_keys: BTreeMap<u64, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RotationStep {
    /// Switches to a key that a majority of the servers have on disk.
    Start {
        fingerprint: String,
        replaces: String,
        /// The replaced key and all earlier ones.
        retired_keys: BTreeMap<String, Sealed>,
        at: Timestamp,
    },
    Reseal {
        values: Vec<Replacement>,
        remaining: u32,
    },
    Finish {
        at: Timestamp,
    },
}

/// Replaces all copies of one value at once, so that equal values stay equal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// Identifies the old value without writing its ciphertext to the log again.
    pub nonce: Vec<u8>,
    pub value: Sealed,
}

impl Sealed {
    #[must_use]
    pub fn nonce(&self) -> &[u8] {
        &self.bytes[..self.bytes.len().min(NONCE_BYTES)]
    }
}

impl ClusterState {
    #[must_use]
    pub fn is_rotating_key(&self) -> bool {
        let rotation = self.key_rotation.as_ref();
        rotation.is_some_and(|rotation| rotation.finished_at.is_none())
    }

    /// Returns a retired key, sealed with the current one.
    #[must_use]
    pub fn retired_key(&self, fingerprint: &str) -> Option<&Sealed> {
        self.key_rotation.as_ref()?.retired_keys.get(fingerprint)
    }

    /// Returns the retired key that a volume job uses, if the job started before a rotation.
    #[must_use]
    pub fn volume_job_key(&self, job: u64) -> Option<&str> {
        let keys = &self.key_rotation.as_ref()?.volume_job_keys;
        keys.get(&job).map(String::as_str)
    }

    /// Returns the distinct values that a retired key encrypts. This encodes the whole state.
    pub fn values_to_reseal(&self) -> Result<Vec<Sealed>, Rejection> {
        let mut values = BTreeMap::new();
        self.with_sealed_replaced(&mut |value: &Sealed| {
            if self.retired_key(&value.with).is_some() {
                values.insert(value.nonce().to_vec(), value.clone());
            }
            None
        })?;
        Ok(values.into_values().collect())
    }

    pub(in crate::state) fn rotate_sealing_key(
        &mut self,
        step: RotationStep,
    ) -> Result<Vec<Event>, Rejection> {
        match step {
            RotationStep::Start {
                fingerprint,
                replaces,
                retired_keys,
                at,
            } => self.start_key_rotation(fingerprint, &replaces, retired_keys, at),
            RotationStep::Reseal { values, remaining } => self.reseal(&values, remaining),
            RotationStep::Finish { at } => self.finish_key_rotation(at),
        }
    }

    fn start_key_rotation(
        &mut self,
        fingerprint: String,
        replaces: &str,
        retired_keys: BTreeMap<String, Sealed>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if self.is_rotating_key() || self.sealing_key.as_deref() != Some(replaces) {
            return Err(Rejection::stale("another rotation has started"));
        }
        let earlier = self
            .key_rotation
            .iter()
            .flat_map(|rotation| rotation.retired_keys.keys());
        if !earlier
            .map(String::as_str)
            .chain([replaces])
            .all(|key| retired_keys.contains_key(key))
        {
            return Err(Rejection::client(
                "The rotation would lose a key that older volume snapshots need.",
            ));
        }
        let job_key = |job: &u64| {
            (
                *job,
                self.volume_job_key(*job).unwrap_or(replaces).to_owned(),
            )
        };
        let volume_job_keys = self.storage.jobs.keys().map(job_key).collect();
        // A repository records its key after its first snapshot, but an agent may already have its password.
        let repositories = &mut Arc::make_mut(&mut self.storage).repositories;
        for (id, mut repository) in repositories.clone() {
            if repository.sealing_key.is_none() {
                Arc::make_mut(&mut repository).sealing_key = Some(replaces.to_owned());
                repositories.insert(id, repository);
            }
        }
        self.sealing_key = Some(fingerprint);
        self.key_rotation = Some(Arc::new(KeyRotation {
            started_at: at,
            finished_at: None,
            resealed: 0,
            remaining: 0,
            retired_keys,
            volume_job_keys,
        }));
        Ok(vec![Event::SealingKeyRotationStarted])
    }

    /// A value that was overwritten or deleted in the meantime is skipped.
    fn reseal(&mut self, values: &[Replacement], remaining: u32) -> Result<Vec<Event>, Rejection> {
        let mut by_nonce = BTreeMap::new();
        for Replacement { nonce, value } in values {
            if self.sealing_key.as_ref() != Some(&value.with) {
                return Err(Rejection::stale("the sealing key has changed"));
            }
            by_nonce.insert(nonce.clone(), value);
        }
        let mut state = self.with_sealed_replaced(&mut |old: &Sealed| {
            self.retired_key(&old.with)?;
            by_nonce.get(old.nonce()).copied().cloned()
        })?;
        if let Some(rotation) = state.key_rotation.as_mut().map(Arc::make_mut) {
            let count = u32::try_from(values.len()).unwrap_or(u32::MAX);
            rotation.resealed = rotation.resealed.saturating_add(count);
            rotation.remaining = remaining;
        }
        // The key of a listener's login cookies is derived from the key of its client secret.
        state.routing_version = state.version;
        *self = state;
        Ok(vec![Event::SecretsReencrypted])
    }

    fn finish_key_rotation(&mut self, at: Timestamp) -> Result<Vec<Event>, Rejection> {
        if !self.is_rotating_key() || !self.values_to_reseal()?.is_empty() {
            return Err(Rejection::stale("the rotation cannot finish now"));
        }
        if let Some(rotation) = self.key_rotation.as_mut().map(Arc::make_mut) {
            (rotation.finished_at, rotation.remaining) = (Some(at), 0);
        }
        Ok(vec![Event::SealingKeyRotationFinished])
    }
}

#[cfg(test)]
mod tests;
