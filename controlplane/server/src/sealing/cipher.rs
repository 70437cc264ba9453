//! AES-256-GCM (NIST SP 800-38D). Each secret has its own nonce and is bound to its resource's name.

use std::fmt;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use ring::rand::{SecureRandom as _, SystemRandom};
use sha2::{Digest as _, Sha256};

const KEY_BYTES: usize = 32;
/// The name under which envelopes are sealed. No resource may have this name.
const ENVELOPE: &str = "resealed value";

/// An error sealing or opening a secret. It deliberately hides why decryption failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CipherError {
    #[error("the system random number generator failed")]
    Random,
    #[error("a sealing key must have {KEY_BYTES} bytes")]
    Length,
    #[error("the secret cannot be sealed")]
    Seal,
    #[error("the secret was sealed with another key, for something else, or is damaged")]
    Open,
}

/// A key that seals secrets.
pub(crate) struct Key {
    bytes: [u8; KEY_BYTES],
    fingerprint: String,
}

impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Key")
            .field("fingerprint", &self.fingerprint)
            .finish_non_exhaustive()
    }
}

impl Key {
    pub(super) fn generate() -> Result<Self, CipherError> {
        let mut bytes = [0; KEY_BYTES];
        let filled = SystemRandom::new().fill(&mut bytes);
        filled.map_err(|_| CipherError::Random)?;
        Self::from_bytes(&bytes)
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Result<Self, CipherError> {
        let bytes: [u8; KEY_BYTES] = bytes.try_into().map_err(|_| CipherError::Length)?;
        let digest = Sha256::digest(bytes);
        Ok(Self {
            bytes,
            fingerprint: hex::encode(&digest[..16]),
        })
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns 32 hex digits that identify the key without revealing it.
    pub(super) fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Returns the nonce followed by the ciphertext.
    pub(super) fn seal(&self, name: &str, secret: &[u8]) -> Result<Vec<u8>, CipherError> {
        let mut nonce = [0; NONCE_LEN];
        let filled = SystemRandom::new().fill(&mut nonce);
        filled.map_err(|_| CipherError::Random)?;
        self.encrypt(nonce, name, secret)
    }

    /// Encrypts a value that `old` has sealed, without knowing the name that it is bound to.
    ///
    /// The result is an envelope that contains the value and the key that first sealed it. Envelopes are replaced, never nested.
    pub(super) fn reseal(&self, old: &Self, sealed: &[u8]) -> Result<Vec<u8>, CipherError> {
        let content = old
            .decrypt(ENVELOPE, sealed)
            .unwrap_or_else(|_| [old.bytes(), sealed].concat());
        // The nonce is derived from the content, so that copies of a value stay equal even if they are resealed at different times.
        let digest = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.bytes), &content);
        let mut nonce = [0; NONCE_LEN];
        nonce.copy_from_slice(&digest.as_ref()[..NONCE_LEN]);
        self.encrypt(nonce, ENVELOPE, &content)
    }

    /// Opens the result of [`Self::seal`] or [`Self::reseal`].
    pub(super) fn open(&self, name: &str, sealed: &[u8]) -> Result<Vec<u8>, CipherError> {
        if let Ok(secret) = self.decrypt(name, sealed) {
            return Ok(secret);
        }
        let content = self.decrypt(ENVELOPE, sealed)?;
        let (key, inner) = content
            .split_at_checked(KEY_BYTES)
            .ok_or(CipherError::Open)?;
        Self::from_bytes(key)?.decrypt(name, inner)
    }

    fn encrypt(
        &self,
        nonce: [u8; NONCE_LEN],
        name: &str,
        secret: &[u8],
    ) -> Result<Vec<u8>, CipherError> {
        let mut sealed = secret.to_vec();
        let (aad, own) = (Aad::from(name), Nonce::assume_unique_for_key(nonce));
        let done = self.ring()?.seal_in_place_append_tag(own, aad, &mut sealed);
        done.map_err(|_| CipherError::Seal)?;
        Ok([nonce.as_slice(), &sealed].concat())
    }

    fn decrypt(&self, name: &str, sealed: &[u8]) -> Result<Vec<u8>, CipherError> {
        let (nonce, sealed) = sealed
            .split_at_checked(NONCE_LEN)
            .ok_or(CipherError::Open)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| CipherError::Open)?;
        let mut bytes = sealed.to_vec();
        let opened = self
            .ring()?
            .open_in_place(nonce, Aad::from(name), &mut bytes);
        let opened = opened.map_err(|_| CipherError::Open)?;
        Ok(opened.to_vec())
    }

    fn ring(&self) -> Result<LessSafeKey, CipherError> {
        let key = UnboundKey::new(&AES_256_GCM, &self.bytes);
        Ok(LessSafeKey::new(key.map_err(|_| CipherError::Length)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_opened_with_its_key_under_its_name_and_not_otherwise() {
        let (key, other) = (Key::generate().unwrap(), Key::generate().unwrap());
        let sealed = key.seal("certificate/1", b"hunter2").unwrap();
        assert_eq!(key.open("certificate/1", &sealed).unwrap(), b"hunter2");
        assert_eq!(key.open("certificate/2", &sealed), Err(CipherError::Open));
        assert_eq!(other.open("certificate/1", &sealed), Err(CipherError::Open));
        for at in [0, NONCE_LEN, sealed.len() - 1] {
            let mut damaged = sealed.clone();
            damaged[at] ^= 1;
            assert_eq!(key.open("certificate/1", &damaged), Err(CipherError::Open));
        }
        assert_eq!(key.open("certificate/1", b"short"), Err(CipherError::Open));
    }

    #[test]
    fn a_resealed_secret_opens_only_with_the_newest_key_under_its_name() {
        let [first, second, third] = [(); 3].map(|()| Key::generate().unwrap());
        let sealed = first.seal("secret/1", b"hunter2").unwrap();
        let once = second.reseal(&first, &sealed).unwrap();
        let twice = third.reseal(&second, &once).unwrap();
        assert_eq!(second.open("secret/1", &once).unwrap(), b"hunter2");
        assert_eq!(third.open("secret/1", &twice).unwrap(), b"hunter2");
        assert_eq!(third.open("secret/2", &twice), Err(CipherError::Open));
        for old in [&first, &second] {
            assert_eq!(old.open("secret/1", &twice), Err(CipherError::Open));
        }
        assert_eq!(twice, third.reseal(&first, &sealed).unwrap());
    }

    #[test]
    fn one_secret_is_never_sealed_alike_twice_and_the_key_is_not_shown() {
        let key = Key::generate().unwrap();
        assert_ne!(key.seal("a", b"x").unwrap(), key.seal("a", b"x").unwrap());
        let shown = format!("{key:?}");
        assert!(
            shown.contains(key.fingerprint()) && !shown.contains("bytes"),
            "{shown}"
        );
        let again = Key::from_bytes(key.bytes()).unwrap();
        assert_eq!(again.fingerprint(), key.fingerprint());
        assert!(Key::from_bytes(b"short").is_err());
    }
}
