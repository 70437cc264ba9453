//! The control plane as an OpenID Connect issuer. AWS accepts its tokens in place of an access key.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use roadstead_core::Rejection;
use roadstead_core::state::settings::aws::Issuer;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::error::ApiError;
use crate::issuer::signature;
use crate::sealing::Sealing;
use crate::{clock, id};

pub(crate) const CONFIGURATION_PATH: &str = "/.well-known/openid-configuration";
pub(crate) const KEYS_PATH: &str = "/.well-known/jwks.json";
const AUDIENCE: &str = "sts.amazonaws.com";
const SEALED_AS: &str = "web identity key";
const LIFETIME_SECONDS: i64 = 300;
/// IAM's limit.
const MAX_URL_LENGTH: usize = 255;

/// Returns an issuer at `url`. It keeps the current key, which AWS may have cached.
pub(crate) async fn issuer(
    url: &str,
    current: Option<&Issuer>,
    sealing: &Sealing,
) -> Result<Issuer, ApiError> {
    let parsed = reqwest::Url::parse(url).ok().filter(|url| {
        let is_plain = url.as_str()
            == format!(
                "https://{}{}",
                url.host_str().unwrap_or_default(),
                url.path()
            );
        is_plain && url.as_str().len() <= MAX_URL_LENGTH
    });
    let parsed = parsed.ok_or_else(|| {
        Rejection::invalid(format!("aws-issuer must be https://HOST[/PATH], without a port, and at most {MAX_URL_LENGTH} characters long."))
    })?;
    let url = parsed.as_str().trim_end_matches('/').to_owned();
    if let Some(current) = current {
        return Ok(Issuer {
            url,
            ..current.clone()
        });
    }
    let key = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new()).map_err(unusable)?;
    let pair = EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &SystemRandom::new());
    let public_key = pair.map_err(unusable)?.public_key().as_ref().to_vec();
    Ok(Issuer {
        url,
        public_key,
        private_key: sealing.seal(SEALED_AS, key.as_ref()).await?,
    })
}

/// Signs a token. Only STS ever sees it.
pub(super) async fn token(
    issuer: &Issuer,
    subject: &str,
    sealing: &Sealing,
) -> Result<String, ApiError> {
    let key = EncodingKey::from_ec_der(&sealing.open(SEALED_AS, &issuer.private_key).await?);
    let now = clock::now().0 / 1000;
    let mut header = Header::new(Algorithm::ES256);
    header.kid = Some(key_id(issuer));
    let claims = json!({"iss": issuer.url, "sub": subject, "aud": AUDIENCE, "iat": now, "exp": now + LIFETIME_SECONDS, "jti": id::hex32()});
    signature::install();
    Ok(jsonwebtoken::encode(&header, &claims, &key).map_err(unusable)?)
}

/// Returns the public document at this path.
pub(crate) fn document(issuer: &Issuer, path: &str) -> Option<Value> {
    let coordinate = |range| {
        issuer
            .public_key
            .get(range)
            .map(|bytes: &[u8]| BASE64.encode(bytes))
    };
    match path {
        CONFIGURATION_PATH => Some(json!({
            "issuer": issuer.url,
            "jwks_uri": format!("{}{KEYS_PATH}", issuer.url),
            "response_types_supported": ["id_token"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["ES256"],
            "claims_supported": ["iss", "sub", "aud", "iat", "exp", "jti"],
        })),
        KEYS_PATH => Some(json!({"keys": [{
            "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig",
            "kid": key_id(issuer), "x": coordinate(1..33)?, "y": coordinate(33..65)?,
        }]})),
        _ => None,
    }
}

fn key_id(issuer: &Issuer) -> String {
    BASE64.encode(Sha256::digest(&issuer.public_key))
}

fn unusable(error: impl std::fmt::Display) -> Rejection {
    Rejection::client(format!("The key of aws-issuer cannot be used: {error}."))
}
