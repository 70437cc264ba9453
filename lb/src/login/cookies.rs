//! Encrypts login data, and stores it in cookies.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::header::COOKIE;
use http::{HeaderMap, HeaderValue};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Browsers store 4,096 bytes for each cookie, including its name.
const SHARD_BYTES: usize = 3900;
const MAX_SHARDS: usize = 4;
/// The session's own timeout is checked from its content.
const COOKIE_SECONDS: u64 = 7 * 24 * 3600;
const SALT_BYTES: usize = 24;

/// Each message has a key of its own, because anonymous clients can request more messages than random GCM nonces allow.
#[derive(Debug, Clone)]
pub(super) struct Cipher(hmac::Key);

impl Cipher {
    pub(super) fn new(key: &[u8]) -> Option<Self> {
        (key.len() == 32).then(|| Self(hmac::Key::new(hmac::HMAC_SHA256, key)))
    }

    fn message_key(&self, salt: &[u8]) -> (LessSafeKey, Nonce) {
        let key = UnboundKey::new(&AES_256_GCM, hmac::sign(&self.0, salt).as_ref())
            .expect("SHA-256 yields 32 bytes");
        (
            LessSafeKey::new(key),
            Nonce::assume_unique_for_key([0; NONCE_LEN]),
        )
    }

    /// The result opens only for the same `purpose`.
    pub(super) fn seal(&self, purpose: &str, value: &impl Serialize) -> String {
        let salt: [u8; SALT_BYTES] = rand::random();
        let (key, nonce) = self.message_key(&salt);
        let mut bytes = serde_json::to_vec(value).expect("login data has only text keys");
        key.seal_in_place_append_tag(nonce, Aad::from(purpose), &mut bytes)
            .expect("login data is small");
        BASE64_URL_SAFE_NO_PAD.encode([&salt[..], &bytes].concat())
    }

    pub(super) fn open<T: DeserializeOwned>(&self, purpose: &str, text: &str) -> Option<T> {
        let mut bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
        let (salt, sealed) = bytes.split_at_mut_checked(SALT_BYTES)?;
        let (key, nonce) = self.message_key(salt);
        serde_json::from_slice(key.open_in_place(nonce, Aad::from(purpose), sealed).ok()?).ok()
    }
}

/// Returns each `name=value` as bytes, because an application's cookies may not be text.
pub(crate) fn pairs(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    headers
        .get_all(COOKIE)
        .iter()
        .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'))
        .map(<[u8]>::trim_ascii)
}

fn value<'p>(pair: &'p [u8], name: &str) -> Option<&'p str> {
    str::from_utf8(pair.strip_prefix(name.as_bytes())?.strip_prefix(b"=")?).ok()
}

pub(super) fn get<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    pairs(headers).find_map(|pair| value(pair, name))
}

/// Applications log a user out by expiring cookies with these names, as they do on ALB.
fn shard_names(name: &str) -> [String; MAX_SHARDS] {
    std::array::from_fn(|index| format!("{name}-{index}"))
}

pub(super) fn joined(headers: &HeaderMap, name: &str) -> String {
    shard_names(name)
        .iter()
        .map_while(|shard| get(headers, shard))
        .collect()
}

pub(super) fn remove(headers: &mut HeaderMap, name: &str) {
    let shards = shard_names(name);
    retain(headers, |pair| {
        shards.iter().all(|shard| value(pair, shard).is_none())
    });
}

pub(crate) fn retain(headers: &mut HeaderMap, keeps: impl Fn(&[u8]) -> bool) {
    let others = Vec::from_iter(pairs(headers).filter(|pair| keeps(pair)));
    match HeaderValue::from_bytes(&others.join(&b"; "[..])) {
        Ok(line) if !line.is_empty() => headers.insert(COOKIE, line),
        _ => headers.remove(COOKIE),
    };
}

pub(super) fn set(name: &str, value: &str, seconds: u64) -> String {
    format!("{name}={value}; Max-Age={seconds}; Path=/; Secure; HttpOnly; SameSite=None")
}

/// Returns the `Set-Cookie` values for ASCII text, or `None` if it is too long. Unused shards are deleted.
pub(super) fn split(name: &str, mut text: &str) -> Option<Vec<String>> {
    let cookies = shard_names(name).map(|name| {
        let shard;
        (shard, text) = text.split_at(text.len().min(SHARD_BYTES));
        set(
            &name,
            shard,
            if shard.is_empty() { 0 } else { COOKIE_SECONDS },
        )
    });
    text.is_empty().then(|| cookies.into())
}
