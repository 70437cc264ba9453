//! Rotates the sealing key. Any server starts a rotation, the leader re-encrypts the values, and each server cleans its own disk.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::Backoff;
use roadstead_core::state::document;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::sealed::rotation::{Replacement, RotationStep};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::{FIRST_PAUSE, MAX_PAUSE, Sealing, SealingError};
use crate::blocking::blocking;
use crate::clock;

/// The ciphertext in one raft command.
const BATCH_BYTES: usize = 256 << 10;
/// A request can seal a value before a rotation and store it afterwards. The leader looks for such values for this long.
const SWEEP_PERIOD: Duration = Duration::from_secs(600);
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

type Failure = Box<dyn Error + Send + Sync>;

/// Returns the name under which a retired key is sealed.
pub(super) fn retired_key_name(fingerprint: &str) -> String {
    format!("retired-key/{fingerprint}")
}

impl Sealing {
    /// Switches to a new key, unless a rotation is already running. The inner error is a rule's.
    pub(crate) async fn start_rotation(&self) -> Result<Result<(), Rejection>, SealingError> {
        let old = self.key_to_seal().await?;
        let state = self.node.newest();
        if state.is_rotating_key() || state.sealing_key.as_deref() != Some(old.fingerprint()) {
            return Ok(Ok(()));
        }
        let mut old_keys = vec![Arc::clone(&old)];
        for fingerprint in retired_fingerprints(&state) {
            old_keys.push(self.named(&fingerprint).await?);
        }
        let key = self.distribute_new_key().await?;
        let mut retired_keys = BTreeMap::new();
        for retired in old_keys {
            let sealed = Sealed {
                bytes: key.seal(&retired_key_name(retired.fingerprint()), retired.bytes())?,
                with: key.fingerprint().to_owned(),
                kms_key: None,
            };
            retired_keys.insert(retired.fingerprint().to_owned(), sealed);
        }
        let start = RotationStep::Start {
            fingerprint: key.fingerprint().to_owned(),
            replaces: old.fingerprint().to_owned(),
            retired_keys,
            at: clock::now(),
        };
        match self.node.write(Command::RotateSealingKey(start)).await? {
            Ok(()) => info!(fingerprint = key.fingerprint(), "rotating the sealing key"),
            Err(rejection) => {
                self.store.forget(key.fingerprint())?;
                // A stale start means that a concurrent request has started the rotation.
                if rejection.exception != Exception::Stale {
                    return Ok(Err(rejection));
                }
            }
        }
        Ok(Ok(()))
    }

    /// Completes a rotation, and for a while re-encrypts the values that arrive with an old key.
    pub(crate) async fn continue_rotation(&self) -> Result<(), Failure> {
        while self.node.newest().is_rotating_key() {
            self.advance_rotation(self.node.newest()).await?;
        }

        let state = self.node.newest();
        let finished_at = state
            .key_rotation
            .as_ref()
            .and_then(|rotation| rotation.finished_at);
        if finished_at.is_some_and(|at| clock::now().since(at) < SWEEP_PERIOD) {
            self.advance_rotation(state).await?;
            drop(
                timeout(
                    SWEEP_INTERVAL,
                    self.node.watch().wait_for(|state| state.is_rotating_key()),
                )
                .await,
            );
        }
        Ok(())
    }

    /// Re-encrypts one batch of values, or finishes the rotation if none is left.
    pub(crate) async fn advance_rotation(&self, state: Arc<ClusterState>) -> Result<(), Failure> {
        // Re-encrypting a KMS key's material would hide that it is old, so this comes first.
        if self.renew_kms_materials(&state).await? {
            return Ok(());
        }
        let searched = Arc::clone(&state);
        let old_values = blocking(move || searched.values_to_reseal()).await?;
        let step = if !old_values.is_empty() {
            self.next_batch(&old_values).await?
        } else if state.is_rotating_key() {
            RotationStep::Finish { at: clock::now() }
        } else {
            return Ok(());
        };
        self.node.write(Command::RotateSealingKey(step)).await??;
        Ok(())
    }

    /// Adds new material to each KMS key whose current material a retired key can decrypt. Returns whether there was one.
    async fn renew_kms_materials(&self, state: &ClusterState) -> Result<bool, Failure> {
        let mut keys = document::readable::<KmsKey>(state);
        keys.retain(|key| {
            let material = key.materials.last();
            material.is_some_and(|material| state.retired_key(&material.key.with).is_some())
        });
        for key in &mut keys {
            let material = self.new_material(&key.id).await?;
            key.materials.push(material);
            let command = document::replacement::<KmsKey>(state, &key.id, key)?;
            self.node.write(command).await??;
        }
        Ok(!keys.is_empty())
    }

    async fn next_batch(&self, old_values: &[Sealed]) -> Result<RotationStep, SealingError> {
        let key = self.key_to_seal().await?;
        let (mut values, mut bytes) = (Vec::new(), 0);
        for old in old_values {
            let old_key = self.named(&old.with).await?;
            values.push(Replacement {
                nonce: old.nonce().to_vec(),
                value: Sealed {
                    bytes: key.reseal(&old_key, &old.bytes)?,
                    with: key.fingerprint().to_owned(),
                    kms_key: None,
                },
            });
            bytes += old.bytes.len();
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        let remaining = u32::try_from(old_values.len() - values.len()).unwrap_or(u32::MAX);
        Ok(RotationStep::Reseal { values, remaining })
    }

    /// Keeps this server's key files in line with the state. Returns when raft stops.
    pub(super) async fn keep_files(&self) {
        let mut newest = self.node.watch();
        let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        loop {
            let seen = key_status(&self.node.newest());
            if let Err(error) = self.update_files().await {
                warn!(
                    error = &*error as &dyn Error,
                    "cannot update the sealing keys on this server; retrying"
                );
                sleep(pauses.pause()).await;
                continue;
            }
            pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
            if newest
                .wait_for(|state| key_status(state) != seen)
                .await
                .is_err()
            {
                return;
            }
        }
    }

    /// Fetches the current key. After a rotation, deletes the old key and the log entries that it can decrypt.
    async fn update_files(&self) -> Result<(), Failure> {
        let state = self.node.newest();
        if let Some(fingerprint) = &state.sealing_key {
            self.named(fingerprint).await?;
        }
        let mut retired = retired_fingerprints(&state);
        retired.retain(|fingerprint| self.store.has(fingerprint));
        if state.is_rotating_key() || retired.is_empty() {
            return Ok(());
        }
        // The files are deleted last, so that a restart repeats an interrupted compaction.
        self.node.compact().await?;
        for fingerprint in &retired {
            self.store.forget(fingerprint)?;
        }
        Ok(())
    }
}

fn key_status(state: &ClusterState) -> (Option<String>, bool) {
    (state.sealing_key.clone(), state.is_rotating_key())
}

fn retired_fingerprints(state: &ClusterState) -> Vec<String> {
    let rotation = state.key_rotation.iter();
    rotation
        .flat_map(|rotation| rotation.retired_keys.keys().cloned())
        .collect()
}
