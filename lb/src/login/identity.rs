//! The headers that pass the authenticated user's identity to a target.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::{HeaderMap, HeaderName, HeaderValue};
use ring::hmac;
use roadstead_proto::lb;
use serde_json::{Value, json};

use super::{LoginError, Session, now};

const TOKEN_SECONDS: u64 = 120;

/// CGI-style servers read `_` in a header name as `-`.
pub(crate) fn is_identity_header(name: &HeaderName) -> bool {
    name.as_str()
        .split(['-', '_'])
        .take(3)
        .eq(["x", "amzn", "oidc"])
}

pub(super) fn add(
    headers: &mut HeaderMap,
    session: &Session,
    config: &lb::Login,
) -> Result<(), LoginError> {
    for (name, value) in [
        ("x-amzn-oidc-identity", &session.subject),
        ("x-amzn-oidc-accesstoken", &session.access_token),
        ("x-amzn-oidc-data", &claims_token(session, config)),
    ] {
        let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| {
            LoginError::Provider(format!("the value for {name} contains control characters"))
        })?;
        value.set_sensitive(true);
        headers.insert(name, value);
    }
    Ok(())
}

/// ALB signs this JWT with a key that only AWS has. Here the client secret signs it, so the application can verify it.
fn claims_token(session: &Session, config: &lb::Login) -> String {
    let expires_at = now() + TOKEN_SECONDS;
    let header = json!({"typ": "JWT", "alg": "HS256", "iss": config.issuer, "client": config.client_id, "exp": expires_at});
    let mut claims = Value::from(session.claims.clone());
    claims["iss"] = config.issuer.as_str().into();
    claims["exp"] = expires_at.into();
    let signed = [header, claims]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");
    let signature = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, config.client_secret.as_bytes()),
        signed.as_bytes(),
    );
    format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
}
