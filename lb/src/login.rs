//! The `authenticate-oidc` action: OpenID Connect's authorization code flow with PKCE.
//!
//! A login in progress travels encrypted in the `state` parameter, and a session in cookies, so any node can serve any step. A node
//! remembers only its recent token refreshes.

pub(crate) mod cookies;
mod identity;
mod provider;
mod refresh;

use std::time::{SystemTime, UNIX_EPOCH};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use bytes::Bytes;
use http::header::{CACHE_CONTROL, HOST, LOCATION, SET_COOKIE};
use http::{Response, StatusCode, request};
use reqwest::Url;
use roadstead_proto::lb;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tracing::debug;

use cookies::Cipher;
pub(crate) use identity::is_identity_header;

/// ALB's path, which teams have registered with their identity providers.
pub(crate) const CALLBACK_PATH: &str = "/oauth2/idpresponse";
const NONCE_COOKIE: &str = "AWSALBAuthNonce";
const LOGIN_SECONDS: u64 = 15 * 60;
const STATE: &str = "state";

#[derive(Debug, Clone)]
pub(crate) struct Login {
    config: lb::Login,
    authorization_endpoint: Url,
    cipher: Cipher,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LoginError {
    /// The text is for the client.
    #[error("{0}")]
    Unauthorized(&'static str),
    /// The text is for the operator.
    #[error("{0}")]
    Provider(String),
}

#[derive(Serialize, Deserialize)]
struct PendingLogin {
    return_to: String,
    /// Also in a cookie, which ties the login to the browser that started it.
    nonce: String,
    code_verifier: String,
    started_at: u64,
}

#[derive(Serialize, Deserialize)]
struct Session {
    subject: String,
    claims: serde_json::Map<String, serde_json::Value>,
    access_token: String,
    refresh: Option<Refresh>,
    started_at: u64,
}

#[derive(Serialize, Deserialize)]
struct Refresh {
    token: String,
    due_at: u64,
}

impl PartialEq for Login {
    fn eq(&self, other: &Self) -> bool {
        self.config == other.config
    }
}

impl Login {
    /// On failure, returns a description of the expected input.
    pub(crate) fn new(config: &lb::Login) -> Result<Self, &'static str> {
        Ok(Self {
            authorization_endpoint: config
                .authorization_endpoint
                .parse()
                .map_err(|_| "a login with a valid authorization endpoint")?,
            cipher: Cipher::new(&config.session_key).ok_or("a login with a session key")?,
            config: config.clone(),
        })
    }

    /// Returns whether the query of a callback belongs to a login that this action started.
    pub(crate) fn started(&self, query: Option<&str>) -> bool {
        self.pending(query).is_some()
    }

    fn pending(&self, query: Option<&str>) -> Option<PendingLogin> {
        self.cipher.open(STATE, &parameter(query, STATE)?)
    }

    /// Adds the user's identity to a request, or returns the redirect that the client must follow first.
    ///
    /// After a token refresh, `new_cookies` receives the `Set-Cookie` values for the response.
    pub(crate) async fn authenticate(
        &self,
        head: &mut request::Parts,
        new_cookies: &mut Vec<String>,
    ) -> Result<Option<Response<Bytes>>, LoginError> {
        let host = head.headers.get(HOST).and_then(|host| host.to_str().ok());
        let origin = format!(
            "https://{}",
            host.ok_or(LoginError::Unauthorized("the request has no host"))?
                .to_ascii_lowercase()
        );
        if head.uri.path() == CALLBACK_PATH {
            return self.finish(head, &origin).await.map(Some);
        }
        let mut cookie = cookies::joined(&head.headers, &self.config.cookie_name);
        let mut was_logged_in = false;
        // A late request may find that the replacement of its cookie is due as well.
        while let Some(mut session) = self.cipher.open::<Session>(&origin, &cookie) {
            was_logged_in = true;
            if now().saturating_sub(session.started_at) >= self.config.session_seconds {
                break;
            }
            let Some(due) = session.refresh.take_if(|refresh| refresh.due_at <= now()) else {
                cookies::remove(&mut head.headers, &self.config.cookie_name);
                identity::add(&mut head.headers, &session, &self.config)?;
                return Ok(None);
            };
            let refresh = Box::pin(self.clone().refresh(origin.clone(), session, due));
            let Some(new) = refresh::REFRESHES.replace(&cookie, refresh).await else {
                break;
            };
            (*new_cookies, cookie) = (self.session_cookies(&new)?, new);
        }
        match self.config.on_unauthenticated.as_str() {
            "allow" => Ok(None),
            "deny" if !was_logged_in => Err(LoginError::Unauthorized("log in first")),
            _ => self.start(head, &origin).map(Some),
        }
    }

    /// Returns the refreshed session, encrypted. A session that does not fit into cookies is a failure.
    async fn refresh(self, origin: String, session: Session, due: Refresh) -> Option<String> {
        provider::refresh(&self.config, &session, &due)
            .await
            .map(|session| self.cipher.seal(&origin, &session))
            .and_then(|cookie| self.session_cookies(&cookie).map(|_| cookie))
            .inspect_err(|error| debug!(%error, "cannot refresh a login session"))
            .ok()
    }

    fn start(&self, head: &request::Parts, origin: &str) -> Result<Response<Bytes>, LoginError> {
        // Tabs that log in at the same time share the nonce.
        let nonce = cookies::get(&head.headers, NONCE_COOKIE).filter(|nonce| {
            BASE64_URL_SAFE_NO_PAD
                .decode(nonce)
                .is_ok_and(|bytes| bytes.len() == 32)
        });
        let pending = PendingLogin {
            return_to: url(origin, head),
            nonce: nonce.map_or_else(random_text, str::to_owned),
            code_verifier: random_text(),
            started_at: now(),
        };
        let mut location = self.authorization_endpoint.clone();
        location
            .query_pairs_mut()
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &format!("{origin}{CALLBACK_PATH}"))
            .append_pair("response_type", "code")
            .append_pair("scope", &self.config.scope)
            .append_pair(STATE, &self.cipher.seal(STATE, &pending))
            .append_pair(
                "code_challenge",
                &BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&pending.code_verifier)),
            )
            .append_pair("code_challenge_method", "S256")
            .extend_pairs(&self.config.extra_parameters);
        redirect(
            location.as_str(),
            vec![cookies::set(NONCE_COOKIE, &pending.nonce, LOGIN_SECONDS)],
        )
    }

    async fn finish(
        &self,
        head: &request::Parts,
        origin: &str,
    ) -> Result<Response<Bytes>, LoginError> {
        let pending = self.pending(head.uri.query()).filter(|pending| {
            now() < pending.started_at + LOGIN_SECONDS
                && cookies::get(&head.headers, NONCE_COOKIE) == Some(&pending.nonce)
                && pending.return_to.starts_with(&format!("{origin}/"))
        });
        let pending = pending.ok_or(LoginError::Unauthorized(
            "the login has expired or was started in another browser; open the page again",
        ))?;
        let code = parameter(head.uri.query(), "code").ok_or(LoginError::Unauthorized(
            "the identity provider denied the login",
        ))?;
        let session = provider::redeem(
            &self.config,
            &code,
            &pending.code_verifier,
            &format!("{origin}{CALLBACK_PATH}"),
        )
        .await?;
        redirect(
            &pending.return_to,
            self.session_cookies(&self.cipher.seal(origin, &session))?,
        )
    }

    fn session_cookies(&self, sealed: &str) -> Result<Vec<String>, LoginError> {
        cookies::split(&self.config.cookie_name, sealed).ok_or_else(|| {
            LoginError::Provider("the user's tokens and claims exceed 11 KB".to_owned())
        })
    }
}

fn redirect(location: &str, cookies: Vec<String>) -> Result<Response<Bytes>, LoginError> {
    let response = Response::builder()
        .status(StatusCode::FOUND)
        .header(LOCATION, location.as_bytes())
        .header(CACHE_CONTROL, "no-store");
    let response = cookies.into_iter().fold(response, |response, cookie| {
        response.header(SET_COOKIE, cookie)
    });
    response
        .body(Bytes::new())
        .map_err(|_| LoginError::Unauthorized("the request cannot be redirected"))
}

fn url(origin: &str, head: &request::Parts) -> String {
    let target = head
        .uri
        .path_and_query()
        .map(http::uri::PathAndQuery::as_str);
    format!(
        "{origin}{}",
        target
            .filter(|target| target.starts_with('/'))
            .unwrap_or("/")
    )
}

fn parameter(query: Option<&str>, name: &str) -> Option<String> {
    form_urlencoded::parse(query?.as_bytes())
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
}

fn random_text() -> String {
    BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

/// Seconds since the epoch.
fn now() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |time| time.as_secs())
}
