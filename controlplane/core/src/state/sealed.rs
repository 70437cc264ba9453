//! Encrypted values that only servers can decrypt. A copy of the state does not reveal them.

pub mod rotation;
mod search;

use std::fmt;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::limits::{MAX_SEALED_BYTES, MAX_UPLOADED_BYTES};
use crate::Rejection;
use crate::advice::LARGEST_USERS;
use crate::id::SecretName;

/// Matches Secrets Manager's limit.
pub const MAX_VALUE_BYTES: usize = 64 * 1024;
/// Encryption overhead: a nonce and an authentication tag.
const SEAL_BYTES: usize = 28;

/// An encrypted value. Store it as this type, so that a key rotation finds it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    pub bytes: Vec<u8>,
    /// The fingerprint of the key that sealed it.
    pub with: String,
    /// The ID of the KMS key that `with` belongs to. `None` means the control plane's key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
}

impl fmt::Debug for Sealed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Sealed")
            .field("with", &self.with)
            .finish_non_exhaustive()
    }
}

impl ClusterState {
    /// Rejects a value that exceeds the per-value or total size limit. `before` is the value it replaces.
    pub(crate) fn check_room_for(
        &self,
        value: &Sealed,
        before: Option<&Sealed>,
    ) -> Result<(), Rejection> {
        self.check_value(value)?;
        let replaced = before.map_or(0, |before| before.bytes.len());
        if self.sealed_bytes() - replaced + value.bytes.len() > MAX_SEALED_BYTES {
            let message = format!(
                "Secrets, parameters and environment files are limited to 32 MiB in total. {LARGEST_USERS}"
            );
            return Err(Rejection::limit_exceeded(message));
        }
        Ok(())
    }

    /// Like [`Self::check_room_for`], for a new version of a secret, which may be an upload.
    pub(crate) fn check_room_for_version(
        &self,
        secret: &SecretName,
        value: &Sealed,
    ) -> Result<(), Rejection> {
        if !self.counts_as_upload(secret) {
            return self.check_room_for(value, None);
        }

        self.check_value(value)?;
        let [_, uploaded] = self.uploads();
        if uploaded + value.bytes.len() > MAX_UPLOADED_BYTES {
            let message = format!(
                "The uploaded files of all projects are limited to 256 MiB in total. {LARGEST_USERS}"
            );
            return Err(Rejection::limit_exceeded(message));
        }
        Ok(())
    }

    fn check_value(&self, value: &Sealed) -> Result<(), Rejection> {
        if self.sealing_key.is_none() {
            return Err(Rejection::stale("the sealing key is not available yet"));
        }
        let length = value.bytes.len().saturating_sub(SEAL_BYTES);
        if length > MAX_VALUE_BYTES {
            return Err(Rejection::invalid(format!(
                "The value has {length} bytes; at most {MAX_VALUE_BYTES} are allowed."
            )));
        }
        Ok(())
    }
}
