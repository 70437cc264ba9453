//! Encrypts values with KMS keys. Every reader goes through here, so disabling or deleting a key stops all of them.

use roadstead_core::state::document::kms::{KeyMaterial, KeyState, KmsKey};
use roadstead_core::state::sealed::Sealed;

use super::{CipherError, Key, Sealing, SealingError};
use crate::clock;

impl Sealing {
    pub(crate) async fn new_material(&self, key_id: &str) -> Result<KeyMaterial, SealingError> {
        let key = Key::generate()?;
        Ok(KeyMaterial {
            fingerprint: key.fingerprint().to_owned(),
            key: self.seal(&material_name(key_id), key.bytes()).await?,
            created_at: clock::now(),
        })
    }

    pub(crate) async fn seal_with_kms(
        &self,
        kms_key: &KmsKey,
        name: &str,
        value: &[u8],
    ) -> Result<Sealed, SealingError> {
        let key = self
            .open_material(kms_key, kms_key.materials.last())
            .await?;
        Ok(Sealed {
            bytes: key.seal(name, value)?,
            with: key.fingerprint().to_owned(),
            kms_key: Some(kms_key.id.clone()),
        })
    }

    pub(super) async fn open_with_kms(
        &self,
        key_id: &str,
        name: &str,
        sealed: &Sealed,
    ) -> Result<Vec<u8>, SealingError> {
        let kms_key = KmsKey::find(&self.node.newest(), key_id).ok_or_else(|| {
            unusable(
                key_id,
                "was deleted; store the value again with another key",
            )
        })?;
        let material = kms_key
            .materials
            .iter()
            .find(|material| material.fingerprint == sealed.with);
        Ok(self
            .open_material(&kms_key, material)
            .await?
            .open(name, &sealed.bytes)?)
    }

    async fn open_material(
        &self,
        key: &KmsKey,
        material: Option<&KeyMaterial>,
    ) -> Result<Key, SealingError> {
        match key.state {
            KeyState::Enabled => {}
            KeyState::Disabled => {
                return Err(unusable(&key.id, "is disabled; run `aws kms enable-key`"));
            }
            KeyState::PendingDeletion(_) => {
                return Err(unusable(
                    &key.id,
                    "is pending deletion; run `aws kms cancel-key-deletion`",
                ));
            }
        }
        let sealed = &material.ok_or(CipherError::Open)?.key;
        Ok(Key::from_bytes(
            &self
                .open_with(&material_name(&key.id), &sealed.bytes, &sealed.with)
                .await?,
        )?)
    }
}

fn material_name(key_id: &str) -> String {
    format!("kms/{key_id}")
}

fn unusable(key_id: &str, problem: &'static str) -> SealingError {
    SealingError::KmsKey {
        id: key_id.to_owned(),
        problem,
    }
}
