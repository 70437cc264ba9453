//! Tokens by which others say who somebody is (OpenID Connect), checked with the keys that their issuer publishes.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents, UnparsedPublicKey,
};
use roadstead_client::with_causes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(5);
/// Issuers say their new keys some time before they use them.
const KEPT_FOR: Duration = Duration::from_secs(10 * 60);
/// Who sends a token with an unknown key does not have the issuer asked at once again.
const PAUSE: Duration = Duration::from_secs(10);
const MOST_ISSUERS: usize = 100;
const LARGEST_ANSWER: usize = 256 * 1024;
/// Clocks differ.
const SKEW: u64 = 60;

/// Why a token says nothing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("Token expired")]
    Expired,
    #[error("Couldn't retrieve verification key from your identity provider: {0}")]
    Unreachable(String),
    #[error("The token is not valid: {0}")]
    Invalid(&'static str),
}

/// What a token says, and its issuer has signed.
#[derive(Debug)]
pub(crate) struct Claims(BTreeMap<String, Value>);

impl Claims {
    /// Returns the texts of a claim: one, several or none.
    pub(crate) fn texts(&self, name: &str) -> Vec<String> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        match self.0.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(text).collect(),
            Some(value) => text(value).into_iter().collect(),
            None => Vec::new(),
        }
    }

    /// Returns whether a claim is there and says no. Some issuers write that as a text.
    pub(crate) fn is_false(&self, name: &str) -> bool {
        self.0
            .get(name)
            .is_some_and(|value| *value == false || value == "false")
    }

    fn time(&self, name: &str) -> Option<u64> {
        self.0.get(name)?.as_u64()
    }
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
}

/// A key as RFC 7517 has it.
#[derive(Debug, Deserialize)]
struct Key {
    kty: String,
    kid: Option<String>,
    n: Option<String>,
    e: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

#[derive(Debug, Deserialize)]
struct KeySet {
    keys: Vec<Key>,
}

#[derive(Deserialize)]
struct Configuration {
    jwks_uri: String,
}

/// The keys of issuers that were asked lately.
#[derive(Debug, Default)]
pub(crate) struct Issuers {
    kept: Mutex<BTreeMap<String, (Instant, Arc<KeySet>)>>,
}

fn decoded<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

/// Returns who a token says that it is from, which nobody has checked yet.
pub(crate) fn claimed(token: &str) -> Option<String> {
    let claims: BTreeMap<String, Value> = decoded(token.split('.').nth(1)?)?;
    claims.get("iss")?.as_str().map(str::to_owned)
}

impl Issuers {
    /// Returns what a token of this issuer says, whose URL has no `https://`.
    ///
    /// # Errors
    /// Fails when the issuer has not signed it, or it is over.
    pub(crate) async fn verify(
        &self,
        issuer: &str,
        token: &str,
        now: SystemTime,
    ) -> Result<Claims, TokenError> {
        let parts: Vec<&str> = token.split('.').collect();
        let [head, claims, signature] = parts[..] else {
            return Err(TokenError::Invalid("it has not three parts"));
        };
        let header: Header = decoded(head).ok_or(TokenError::Invalid("its head is no JSON"))?;
        let signature = URL_SAFE_NO_PAD.decode(signature);
        let signature = signature.map_err(|_| TokenError::Invalid("its signature is no base64"))?;
        let signed = &token[..head.len() + 1 + claims.len()];
        let is_signed = |keys: &KeySet| {
            let named = |key: &&Key| header.kid.is_none() || key.kid == header.kid;
            let mut keys = keys.keys.iter().filter(named);
            keys.any(|key| key.has_signed(&header.alg, signed.as_bytes(), &signature))
        };
        // The issuer may have a new key.
        if !is_signed(&*self.keys(issuer, KEPT_FOR).await?)
            && !is_signed(&*self.keys(issuer, PAUSE).await?)
        {
            return Err(TokenError::Invalid("its issuer has not signed it"));
        }
        let claims = decoded(claims).ok_or(TokenError::Invalid("what it says is no JSON"))?;
        let claims = Claims(claims);
        let own = claims.texts("iss");
        let own = own.first().map_or("", String::as_str);
        // Each issuer has a habit of its own.
        if own.trim_start_matches("https://").trim_end_matches('/') != issuer {
            return Err(TokenError::Invalid("it is from somebody else"));
        }
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        if claims.time("exp").is_none_or(|until| until + SKEW < now) {
            return Err(TokenError::Expired);
        }
        if claims.time("nbf").is_some_and(|from| from > now + SKEW) {
            return Err(TokenError::Invalid("it does not hold yet"));
        }
        Ok(claims)
    }

    /// Returns the keys of an issuer that are no older than that.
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
        if kept.len() >= MOST_ISSUERS {
            kept.clear();
        }
        kept.insert(issuer.to_owned(), (Instant::now(), Arc::clone(&keys)));
        Ok(keys)
    }
}

type Failure = Box<dyn Error + Send + Sync>;

async fn fetch(issuer: &str) -> Result<KeySet, Failure> {
    let configuration: Configuration = configuration(issuer).await?;
    read(
        client()?
            .get(configuration.jwks_uri)
            .send()
            .await?
            .error_for_status()?,
    )
    .await
}

/// Returns what an issuer says of itself.
pub(crate) async fn configuration<T: DeserializeOwned>(issuer: &str) -> Result<T, String> {
    let url = format!("https://{issuer}/.well-known/openid-configuration");
    let asked = async { read(client()?.get(url).send().await?.error_for_status()?).await };
    asked.await.map_err(|error: Failure| with_causes(&*error))
}

/// Posts a form to an issuer. A refusal is JSON too.
pub(crate) async fn post<T: DeserializeOwned>(url: &str, form: String) -> Result<T, String> {
    let asked = async {
        let request = client()?.post(url).header(
            http::header::CONTENT_TYPE,
            "application/x-www-form-urlencoded",
        );
        read(request.body(form).send().await?).await
    };
    asked.await.map_err(|error: Failure| with_causes(&*error))
}

fn client() -> reqwest::Result<reqwest::Client> {
    // It may be there already: one provider serves the whole process.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let client = reqwest::Client::builder()
        .https_only(true)
        .timeout(DEADLINE);
    client.redirect(reqwest::redirect::Policy::none()).build()
}

async fn read<T: DeserializeOwned>(mut response: reqwest::Response) -> Result<T, Failure> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > LARGEST_ANSWER {
            return Err(format!(
                "{} answers with more than {LARGEST_ANSWER} bytes",
                response.url()
            )
            .into());
        }
    }
    Ok(serde_json::from_slice(&body)?)
}

impl Key {
    fn has_signed(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        let number = |text: &Option<String>| URL_SAFE_NO_PAD.decode(text.as_ref()?).ok();
        match (algorithm, self.kty.as_str()) {
            ("RS256", "RSA") => {
                let (Some(n), Some(e)) = (number(&self.n), number(&self.e)) else {
                    return false;
                };
                let key = RsaPublicKeyComponents { n, e };
                let done = key.verify(&RSA_PKCS1_2048_8192_SHA256, message, signature);
                done.is_ok()
            }
            ("ES256", "EC") => {
                let (Some(x), Some(y)) = (number(&self.x), number(&self.y)) else {
                    return false;
                };
                let point = [&[4][..], &x, &y].concat();
                let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point);
                key.verify(message, signature).is_ok()
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
    use serde_json::json;

    use super::*;

    const ISSUER: &str = "issuer.example";
    const CLAIMED: &str = "https://issuer.example/";
    const NOW: u64 = 1_800_000_000;

    fn encoded(value: &Value) -> String {
        URL_SAFE_NO_PAD.encode(value.to_string())
    }

    /// An issuer whose keys are known, and what signs as it does.
    fn issuer() -> (Issuers, impl Fn(Value) -> String) {
        let random = SystemRandom::new();
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        let key = EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).unwrap();
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let public = Key {
            kty: "EC".into(),
            kid: Some("1".into()),
            n: None,
            e: None,
            x: Some(URL_SAFE_NO_PAD.encode(x)),
            y: Some(URL_SAFE_NO_PAD.encode(y)),
        };
        let keys = Arc::new(KeySet { keys: vec![public] });
        let issuers = Issuers::default();
        let kept = (Instant::now(), keys);
        issuers.kept.lock().insert(ISSUER.into(), kept);
        let sign = move |claims: Value| {
            let head = encoded(&json!({"alg": "ES256", "kid": "1"}));
            let signed = format!("{head}.{}", encoded(&claims));
            let signature = key.sign(&random, signed.as_bytes()).unwrap();
            format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
        };
        (issuers, sign)
    }

    #[tokio::test]
    async fn a_token_says_what_its_issuer_has_signed_while_it_holds() {
        let (issuers, sign) = issuer();
        let now = UNIX_EPOCH + Duration::from_secs(NOW);
        let claims =
            |until: u64| json!({"iss": CLAIMED, "sub": "repo:a", "aud": ["x"], "exp": until});
        let token = sign(claims(NOW + 60));
        assert_eq!(claimed(&token).as_deref(), Some(CLAIMED));
        let found = issuers.verify(ISSUER, &token, now).await.unwrap();
        assert_eq!(
            (found.texts("sub"), found.texts("aud")),
            (vec!["repo:a".into()], vec!["x".into()])
        );
        let old = issuers.verify(ISSUER, &sign(claims(NOW - 120)), now).await;
        assert!(matches!(old, Err(TokenError::Expired)));
        let parts: Vec<&str> = token.split('.').collect();
        let forged = json!({"iss": CLAIMED, "sub": "repo:b", "aud": "x", "exp": NOW + 60});
        for other in [
            format!("{}.{}.{}", parts[0], encoded(&forged), parts[2]),
            format!("{}.{}.", encoded(&json!({"alg": "none"})), parts[1]),
            "a.b".to_owned(),
        ] {
            let refused = issuers.verify(ISSUER, &other, now).await;
            assert!(matches!(refused, Err(TokenError::Invalid(_))), "{other}");
        }
    }
}
