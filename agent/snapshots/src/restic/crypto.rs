//! restic's encryption: a random nonce, the data in AES-256-CTR, and a Poly1305-AES tag.

use std::io;

use aes::cipher::{BlockCipherEncrypt as _, KeyInit as _, KeyIvInit as _, StreamCipher as _};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::work::damage;

/// The nonce and the tag.
pub(super) const OVERHEAD: u64 = 32;
/// Passwords are 256 random bits, so the key derivation need not be slow.
const SCRYPT_LOG_N: u8 = 10;
const SCRYPT_R: u32 = 8;

pub(super) struct Key {
    cipher: [u8; 32],
    mac_k: [u8; 16],
    mac_r: [u8; 16],
}

impl Key {
    /// Derives the master key instead of reading it from the key file, so that damage to that one file loses nothing.
    pub(super) fn master(password: &str) -> Self {
        Self::derive(password, b"roadstead master key")
    }

    fn derive(password: &str, salt: &[u8]) -> Self {
        let mut bytes = [0; 64];
        let parameters =
            scrypt::Params::new(SCRYPT_LOG_N, SCRYPT_R, 1).expect("the parameters are constants");
        scrypt::scrypt(password.as_bytes(), salt, &parameters, &mut bytes)
            .expect("the length is a constant");
        Self {
            cipher: std::array::from_fn(|index| bytes[index]),
            mac_k: std::array::from_fn(|index| bytes[32 + index]),
            mac_r: std::array::from_fn(|index| bytes[48 + index]),
        }
    }

    /// Returns the file from which restic reads this key.
    pub(super) fn key_file(&self, password: &str) -> Vec<u8> {
        let salt: [u8; 64] = rand::random();
        let master = json!({"mac": {"k": STANDARD.encode(self.mac_k), "r": STANDARD.encode(self.mac_r)}, "encrypt": STANDARD.encode(self.cipher)});
        let data = Self::derive(password, &salt).encrypt(master.to_string().as_bytes());
        let file = json!({
            "created": jiff::Timestamp::now().to_string(), "username": "roadstead",
            "kdf": "scrypt", "N": 1 << SCRYPT_LOG_N, "r": SCRYPT_R, "p": 1,
            "salt": STANDARD.encode(salt), "data": STANDARD.encode(data),
        });
        file.to_string().into_bytes()
    }

    pub(super) fn encrypt(&self, plain: &[u8]) -> Vec<u8> {
        let nonce: [u8; 16] = rand::random();
        let mut output = [&nonce, plain, &[0; 16]].concat();
        let (body, tag) = output[16..].split_at_mut(plain.len());
        self.apply_keystream(nonce, body);
        tag.copy_from_slice(&self.tag(nonce, body));
        output
    }

    pub(super) fn decrypt(&self, encrypted: &[u8]) -> io::Result<Vec<u8>> {
        let invalid = || damage("authentication failed");
        let (nonce, rest) = encrypted.split_first_chunk().ok_or_else(invalid)?;
        let (body, tag) = rest.split_last_chunk().ok_or_else(invalid)?;
        // Compares in constant time.
        if std::hint::black_box(
            u128::from_ne_bytes(self.tag(*nonce, body)) ^ u128::from_ne_bytes(*tag),
        ) != 0
        {
            return Err(invalid());
        }
        let mut plain = body.to_vec();
        self.apply_keystream(*nonce, &mut plain);
        Ok(plain)
    }

    fn apply_keystream(&self, nonce: [u8; 16], data: &mut [u8]) {
        ctr::Ctr128BE::<aes::Aes256>::new(&self.cipher.into(), &nonce.into()).apply_keystream(data);
    }

    fn tag(&self, nonce: [u8; 16], data: &[u8]) -> [u8; 16] {
        let mut pad = aes::Block::from(nonce);
        aes::Aes128::new(&self.mac_k.into()).encrypt_block(&mut pad);
        let mut key = poly1305::Key::default();
        key[..16].copy_from_slice(&self.mac_r);
        key[16..].copy_from_slice(&pad);
        poly1305::Poly1305::new(&key).compute_unpadded(data).into()
    }
}
