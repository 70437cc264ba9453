//! Registry passwords. Tokens are stateless: each contains its principal, sealed with the key that all servers share.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Timestamp, msgpack};
use serde::{Deserialize, Serialize};

use crate::api::Api;
use crate::error::ApiError;
use crate::{clock, sealing};

/// The login user name that AWS documents.
pub(crate) const USER: &str = "AWS";
/// The scope of a login token. A download token is scoped to its path.
pub(crate) const EVERYTHING: &str = "*";
/// Token lifetime, as in ECR.
pub(crate) const REGISTRY_TOKEN_LIFETIME: Duration = Duration::from_hours(12);

#[derive(Serialize, Deserialize)]
struct Token {
    principal: Principal,
    until: Timestamp,
    /// The principal's access keys when the token was issued. Any of them may have requested it, so revoking any of
    /// them invalidates it.
    access_keys: Vec<AccessKeyId>,
}

/// Issues a token for the caller. It contains no colon, because the AWS CLI would split it there.
pub(crate) async fn issue(api: &Api, scope: &str) -> Result<String, ApiError> {
    let (state, principal) = (api.newest(), Principal::clone(&api.context.caller));
    let keys = state.access_keys.iter().filter(|(_, key)| {
        api.context.dialect.is_aws() && !key.inactive && Principal::of_key(&state, key) == principal
    });
    let token = Token {
        access_keys: keys.map(|(id, _)| id.clone()).collect(),
        principal,
        until: clock::now().after(REGISTRY_TOKEN_LIFETIME),
    };
    let content = msgpack::encode(&token).expect("a token can be written");
    Ok(URL_SAFE_NO_PAD.encode(
        api.services
            .sealing
            .seal(&sealing::registry_token(scope), &content)
            .await?
            .bytes,
    ))
}

/// Returns the token's principal, if a server issued the token for this scope and it is still valid.
pub(crate) async fn open(
    api: &Api,
    state: &ClusterState,
    token: &str,
    scope: &str,
) -> Option<Principal> {
    let sealed = URL_SAFE_NO_PAD.decode(token).ok()?;
    let content = api
        .services
        .sealing
        .open_with(
            &sealing::registry_token(scope),
            &sealed,
            state.sealing_key.as_ref()?,
        )
        .await
        .ok()?;
    let token: Token = msgpack::decode(&content).ok()?;
    let is_active = |id| token.principal.has_key(state, id);
    (clock::now() < token.until && token.access_keys.iter().all(is_active))
        .then_some(token.principal)
}
