//! Stateless tokens. A token contains its value, sealed with the key that all servers share.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roadstead_core::msgpack;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::Api;
use crate::error::ApiError;

pub(super) async fn seal(
    api: &Api,
    name: &str,
    value: &impl Serialize,
) -> Result<String, ApiError> {
    let content = msgpack::encode(value).expect("a token can be written");
    let sealed = api.services.sealing.seal(name, &content).await?;
    let bytes = URL_SAFE_NO_PAD.encode(sealed.bytes);
    Ok(format!("{}.{bytes}", sealed.with))
}

/// Returns `None` unless the token was sealed as `name` with the current key.
pub(super) async fn open<T: DeserializeOwned>(api: &Api, name: &str, token: &str) -> Option<T> {
    let (with, bytes) = token.split_once('.')?;
    let bytes = URL_SAFE_NO_PAD.decode(bytes).ok()?;
    // Only the sealing key recorded in the state may be requested from other servers.
    if api.newest().sealing_key.as_deref() != Some(with) {
        return None;
    }

    let content = api.services.sealing.open_with(name, &bytes, with).await;
    msgpack::decode(&content.ok()?).ok()
}
