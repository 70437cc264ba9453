//! Encrypted values that only servers can decrypt. A copy of the state does not reveal them.

pub mod rotation;
mod search;

use std::fmt;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::keys::SecretKey;
use crate::{Exception, Rejection};

/// Matches Secrets Manager's limit.
pub const MAX_VALUE_BYTES: usize = 64 * 1024;
/// Encryption overhead: a nonce and an authentication tag.
const SEAL_BYTES: usize = 28;
/// Maximum total size of secrets, parameters and environment files. Every server holds them in memory and in each
/// snapshot.
const MAX_BYTES: usize = 32 * 1024 * 1024;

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
        if self.sealing_key.is_none() {
            return Err(Rejection::stale("the sealing key is not available yet"));
        }
        let length = value.bytes.len().saturating_sub(SEAL_BYTES);
        if length > MAX_VALUE_BYTES {
            return Err(Rejection::invalid(format!(
                "The value has {length} bytes; at most {MAX_VALUE_BYTES} are allowed."
            )));
        }
        let replaced = before.map_or(0, |before| before.bytes.len());
        if self.sealed_bytes() - replaced + value.bytes.len() > MAX_BYTES {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                "Secrets, parameters and environment files are limited to 32 MiB in total; delete some.",
            ));
        }
        Ok(())
    }

    fn sealed_bytes(&self) -> usize {
        let parameters = self.parameters.values().map(|parameter| &parameter.value);
        let files = self.environment_files.values().map(|file| &file.content);
        let keys = self.access_keys.values().map(|key| &key.secret);
        let all = parameters.chain(files).chain(keys);
        self.secrets.total(&SecretKey::Bytes) + all.map(|value| value.bytes.len()).sum::<usize>()
    }
}
