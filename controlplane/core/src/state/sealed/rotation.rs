//! Rotation of the sealing key: switch to a new key, re-encrypt the stored values in batches, and finish when none is left.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Sealed;
use crate::{ClusterState, Rejection, Timestamp};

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
}

#[cfg(test)]
mod tests;
