//! Verifies OpenID Connect tokens against their issuer's published keys.

pub(crate) mod signature;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Header, Validation};
use parking_lot::Mutex;
use roadstead_client::http::Trust;
use roadstead_client::{oauth, with_causes};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(5);
/// Key cache lifetime. Issuers publish new keys some time before using them.
const KEY_CACHE_TTL: Duration = Duration::from_secs(10 * 60);
/// Minimum age of the cached keys before a token with an unknown key triggers a refetch.
const PAUSE: Duration = Duration::from_secs(10);
const MAX_ISSUERS: usize = 100;
const MAX_ANSWER_SIZE: usize = 256 * 1024;
/// Allowed clock skew, in seconds.
const SKEW: u64 = 60;

/// The reason a token cannot be verified.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("Token expired")]
    Expired,
    #[error("Couldn't retrieve verification key from your identity provider: {0}")]
    Unreachable(String),
    #[error("The token is not valid: {0}")]
    Invalid(String),
}

impl From<jsonwebtoken::errors::Error> for TokenError {
    fn from(error: jsonwebtoken::errors::Error) -> Self {
        Self::Invalid(match error.kind() {
            ErrorKind::ExpiredSignature => return Self::Expired,
            ErrorKind::InvalidToken => "it is not a JSON Web Token".to_owned(),
            ErrorKind::InvalidIssuer => "it names another issuer".to_owned(),
            ErrorKind::ImmatureSignature => {
                "its start time is in the future; check the clocks".to_owned()
            }
            ErrorKind::UnsupportedAlgorithm => {
                "its algorithm is not supported; use RS256 or ES256".to_owned()
            }
            _ => format!("{:.200}", error.to_string()),
        })
    }
}

/// The verified claims of a token.
#[derive(Debug, Deserialize)]
pub(crate) struct Claims(BTreeMap<String, Value>);

impl Claims {
    /// Returns a claim's string values, if any.
    pub(crate) fn texts(&self, name: &str) -> Vec<String> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        match self.0.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(text).collect(),
            Some(value) => text(value).into_iter().collect(),
            None => Vec::new(),
        }
    }

    /// Returns whether a claim is present and false. Some issuers send the string `"false"`.
    pub(crate) fn is_false(&self, name: &str) -> bool {
        self.0
            .get(name)
            .is_some_and(|value| *value == false || value == "false")
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Adds the claims that the ID token lacks (OpenID Connect Core 5.3.2).
    pub(crate) fn add_user_info(&mut self, user_info: Self) -> Result<(), TokenError> {
        if !self.contains("sub") || self.0.get("sub") != user_info.0.get("sub") {
            return Err(TokenError::Invalid(
                "the UserInfo response is about another subject".to_owned(),
            ));
        }
        if user_info.is_false("email_verified") {
            self.0.remove("email_verified");
        }
        for (name, value) in user_info.0 {
            self.0.entry(name).or_insert(value);
        }
        Ok(())
    }
}

#[derive(Debug, Deserialize)]
struct KeySet {
    /// Parsed one by one, so that an unsupported key does not invalidate the others.
    keys: Vec<Value>,
}

impl KeySet {
    /// Returns `None` if none of these keys has signed the token.
    fn decode(
        &self,
        token: &str,
        header: &Header,
        validation: &Validation,
    ) -> Result<Option<Claims>, TokenError> {
        signature::install();
        let keys = self
            .keys
            .iter()
            .filter_map(|key| Jwk::deserialize(key).ok())
            .filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
            .filter(|key| key.common.public_key_use != Some(PublicKeyUse::Encryption))
            .filter_map(|key| DecodingKey::from_jwk(&key).ok());
        for key in keys {
            match jsonwebtoken::decode(token, &key, validation) {
                Ok(token) => return Ok(Some(token.claims)),
                Err(error) if matches!(error.kind(), ErrorKind::InvalidSignature) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }
}

#[derive(Deserialize)]
struct Configuration {
    jwks_uri: String,
}

/// A cache of recently fetched issuer keys.
#[derive(Debug, Default)]
pub(crate) struct Issuers {
    kept: Mutex<BTreeMap<String, (Instant, Arc<KeySet>)>>,
}

/// Returns a token's `iss` claim without verifying it.
pub(crate) fn claimed(token: &str) -> Option<String> {
    let claims: BTreeMap<String, Value> =
        jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    claims.get("iss")?.as_str().map(str::to_owned)
}

impl Issuers {
    /// Verifies a token and returns its claims. `issuer` is a URL without `https://`. The caller must check the
    /// audience.
    ///
    /// # Errors
    /// Fails if the issuer did not sign the token, or the token has expired.
    pub(crate) async fn verify(&self, issuer: &str, token: &str) -> Result<Claims, TokenError> {
        let header = jsonwebtoken::decode_header(token)?;
        // `signature` accepts only public-key algorithms, each with its own type of key.
        let mut validation = Validation::new(header.alg);
        validation.leeway = SKEW;
        validation.validate_nbf = true;
        validation.validate_aud = false;
        validation.set_required_spec_claims(&["exp", "iss"]);
        // Some issuers add a slash, and some omit the scheme.
        validation.set_issuer(&[
            format!("https://{issuer}"),
            format!("https://{issuer}/"),
            issuer.to_owned(),
        ]);
        // The second attempt finds a key that the issuer has just added.
        for max_age in [KEY_CACHE_TTL, PAUSE] {
            if let Some(claims) =
                self.keys(issuer, max_age)
                    .await?
                    .decode(token, &header, &validation)?
            {
                return Ok(claims);
            }
        }
        Err(TokenError::Invalid(
            "its issuer has not signed it".to_owned(),
        ))
    }

    /// Returns an issuer's keys, refetching them if the cached ones are older than `oldest`.
    async fn keys(&self, issuer: &str, oldest: Duration) -> Result<Arc<KeySet>, TokenError> {
        let kept = || self.kept.lock();
        if let Some((at, keys)) = kept().get(issuer)
            && at.elapsed() < oldest
        {
            return Ok(Arc::clone(keys));
        }
        let fetched = tokio::time::timeout(DEADLINE, fetch(issuer)).await;
        let fetched = fetched.unwrap_or_else(|_| Err("it does not answer".into()));
        let keys = fetched.map_err(|error| TokenError::Unreachable(with_causes(&*error)))?;
        let keys = Arc::new(keys);
        let mut kept = kept();
        if kept.len() >= MAX_ISSUERS {
            kept.clear();
        }
        kept.insert(issuer.to_owned(), (Instant::now(), Arc::clone(&keys)));
        Ok(keys)
    }
}

type Failure = Box<dyn Error + Send + Sync>;

async fn fetch(issuer: &str) -> Result<KeySet, Failure> {
    let configuration: Configuration = configuration(issuer).await?;
    Ok(get(&configuration.jwks_uri, None).await?)
}

/// Fetches an issuer's discovery document.
pub(crate) async fn configuration<T: DeserializeOwned>(issuer: &str) -> Result<T, String> {
    let url = format!("https://{issuer}/.well-known/openid-configuration");
    get(&url, None).await
}

/// Reads a user's claims from a UserInfo endpoint.
pub(crate) async fn user_info(url: &str, access_token: &str) -> Result<Claims, String> {
    get(url, Some(access_token)).await
}

async fn get<T: DeserializeOwned>(url: &str, access_token: Option<&str>) -> Result<T, String> {
    let exchange = async {
        let mut request = client()?.get(url);
        if let Some(token) = access_token {
            request = request.bearer_auth(token);
        }
        read(request.send().await?.error_for_status()?).await
    };
    exchange
        .await
        .map_err(|error: Failure| with_causes(&*error))
}

/// Posts a form to an issuer. Error responses are also parsed as JSON.
pub(crate) async fn post<T: DeserializeOwned>(
    url: &str,
    form: &[(&str, &str)],
    client_id: &str,
    secret: Option<&str>,
) -> Result<T, String> {
    let exchange = async {
        let client = client()?;
        let request = oauth::with_secret_in_form(client.post(url), form, client_id, secret);
        let mut body: Value = read(request.send().await?).await?;
        if let Some(secret) = secret
            && body["error"] == oauth::INVALID_CLIENT
        {
            let request = oauth::with_secret_in_header(client.post(url), form, client_id, secret);
            body = read(request.send().await?).await?;
        }
        Ok(serde_json::from_value(body)?)
    };
    exchange
        .await
        .map_err(|error: Failure| with_causes(&*error))
}

fn client() -> reqwest::Result<reqwest::Client> {
    let client = roadstead_client::http::builder(Trust::Host)
        .https_only(true)
        .timeout(DEADLINE);
    client.redirect(reqwest::redirect::Policy::none()).build()
}

async fn read<T: DeserializeOwned>(mut response: reqwest::Response) -> Result<T, Failure> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_ANSWER_SIZE {
            return Err(format!(
                "{} answers with more than {MAX_ANSWER_SIZE} bytes",
                response.url()
            )
            .into());
        }
    }
    Ok(serde_json::from_slice(&body)?)
}
