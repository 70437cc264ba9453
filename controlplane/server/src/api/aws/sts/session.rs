//! Temporary credentials. They are stateless: the token contains the session, sealed with the key that all servers
//! share.

use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::principal::Session;
use serde::{Deserialize, Serialize};

use crate::api::Api;
use crate::api::aws::sealed_token;
use crate::convert::date;
use crate::error::ApiError;
use crate::{clock, id, sealing};

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Credentials {
    pub(crate) access_key_id: String,
    pub(crate) secret_access_key: String,
    pub(crate) session_token: String,
    pub(crate) expiration: String,
}

/// The payload of a session token.
#[derive(Serialize, Deserialize)]
struct Sealed {
    session: Session,
    secret: String,
    until: Timestamp,
}

/// A session with the secret of its access key.
pub(crate) struct Opened {
    pub(crate) session: Session,
    pub(crate) secret: String,
    pub(crate) is_over: bool,
}

/// Issues session credentials that are valid for `seconds`.
pub(crate) async fn make(
    api: &Api,
    session: Session,
    seconds: u64,
) -> Result<Credentials, ApiError> {
    let (key, secret) = (id::session_key(), id::access_key_secret());
    let until = clock::now().after(Duration::from_secs(seconds));
    let content = Sealed {
        session,
        secret: secret.clone(),
        until,
    };
    let session_token = sealed_token::seal(api, &sealing::session(&key), &content).await?;
    Ok(Credentials {
        access_key_id: key.to_string(),
        secret_access_key: secret,
        session_token,
        expiration: date(until),
    })
}

/// Unseals the token of a signed request. Returns `None` unless this control plane issued it for `key`.
pub(crate) async fn open(api: &Api, key: &AccessKeyId, token: &str) -> Option<Opened> {
    let sealed: Sealed = sealed_token::open(api, &sealing::session(key), token).await?;
    Some(Opened {
        is_over: sealed.until <= clock::now(),
        session: sealed.session,
        secret: sealed.secret,
    })
}
