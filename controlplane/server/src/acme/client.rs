//! The HTTP client through which `instant_acme` reaches a CA. Error messages are written for the operator.
//!
//! It stays on the directory's host, limits the size of responses, and records `Retry-After`.

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use http::header::RETRY_AFTER;
use http::{Request, StatusCode, Uri};
use http_body_util::BodyExt as _;
use instant_acme::{
    Account, AccountBuilder, BodyWrapper, BytesResponse, Error, HttpClient, Key, NewAccount,
};
use parking_lot::Mutex;
use reqwest::{Response, Url};
use roadstead_client::delivery::retry_after;
use roadstead_client::http::Trust;
use roadstead_core::Timestamp;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use serde_json::Value;

use crate::clock;
use crate::webhook::{self, body_of, failed};

const DEADLINE: Duration = Duration::from_secs(10);
/// An attempt has two minutes, and the next one starts with a new order.
const MAX_REQUESTED_PAUSE: Duration = Duration::from_secs(30);
/// Let's Encrypt's longest rate limits last a week.
const MAX_RETRY_AFTER: Duration = Duration::from_hours(7 * 24);

/// The `Retry-After` time of the CA's latest response. It outlives a session that fails or times out.
#[derive(Debug, Clone, Default)]
pub(crate) struct RetryAfter(Arc<Mutex<Option<(Timestamp, StatusCode)>>>);

impl RetryAfter {
    fn record(&self, response: &Response) {
        let pause = retry_after(response.headers(), SystemTime::now(), MAX_RETRY_AFTER);
        *self.0.lock() = pause.map(|pause| (clock::now().after(pause), response.status()));
    }

    /// Returns the time only if the response was an error. Otherwise it concerns only that response's resource.
    pub(super) fn of_error(&self) -> Option<Timestamp> {
        let (time, status) = (*self.0.lock())?;
        (!status.is_success()).then_some(time)
    }

    pub(super) fn remaining(&self) -> Option<Duration> {
        self.0.lock().map(|(time, _)| time.since(clock::now()))
    }
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    /// The authority has no record of the account, for example because it was reinstalled.
    #[error("{0}")]
    UnknownAccount(String),
    /// The account may not make the request, for example because it was deactivated.
    #[error("{0}")]
    Unauthorized(String),
    /// The authority is overloaded, or has applied a rate limit.
    #[error("{0}")]
    Busy(String),
    #[error("{0}")]
    Other(String),
}

impl RequestError {
    /// Reads a problem document (6.7).
    pub(super) fn from_problem(status: StatusCode, problem: &Value) -> Self {
        let detail = problem["detail"].as_str().unwrap_or("no reason");
        let message = format!("the authority answers {status}: {detail}");
        match problem["type"].as_str() {
            Some("urn:ietf:params:acme:error:accountDoesNotExist") => Self::UnknownAccount(message),
            Some("urn:ietf:params:acme:error:unauthorized") => Self::Unauthorized(message),
            Some("urn:ietf:params:acme:error:rateLimited") => Self::Busy(message),
            _ if [
                StatusCode::TOO_MANY_REQUESTS,
                StatusCode::SERVICE_UNAVAILABLE,
            ]
            .contains(&status) =>
            {
                Self::Busy(message)
            }
            _ => Self::Other(message),
        }
    }
}

impl From<String> for RequestError {
    fn from(message: String) -> Self {
        Self::Other(message)
    }
}

impl From<Error> for RequestError {
    fn from(error: Error) -> Self {
        match error {
            Error::Other(cause) => match cause.downcast::<Self>() {
                Ok(error) => *error,
                Err(cause) => Self::Other(cause.to_string()),
            },
            // The `error` field of an order or a challenge.
            Error::Api(problem) => {
                let detail = problem.detail.as_deref().unwrap_or("no reason");
                Self::Other(format!("the authority says: {detail}"))
            }
            error => Self::Other(error.to_string()),
        }
    }
}

/// A connection to a CA. Keys are in PKCS #8.
#[derive(Clone)]
pub(crate) struct Client {
    http: reqwest::Client,
    directory: Url,
    retry_after: RetryAfter,
}

impl Client {
    pub(crate) async fn new(
        directory: &str,
        ca_bundle: Option<&str>,
        retry_after: RetryAfter,
    ) -> Result<Self, String> {
        let mut directory = webhook::check(directory)?;
        directory.set_fragment(None);
        if directory.scheme() != "https" {
            return Err("the URL of a directory must begin with https://".to_owned());
        }
        check_uri(directory.as_str())?;

        let trust = match ca_bundle {
            Some(pem) => {
                let roots = reqwest::Certificate::from_pem_bundle(pem.as_bytes()).ok();
                let roots = roots.filter(|roots| !roots.is_empty());
                Trust::Only(roots.ok_or("the CA bundle is not PEM with certificates")?)
            }
            None => Trust::Host,
        };
        let http = webhook::client(&directory, trust).await?.timeout(DEADLINE);
        Ok(Self {
            http: http.build().map_err(failed)?,
            directory,
            retry_after,
        })
    }

    /// Creates an account, and returns its URL and its key.
    pub(crate) async fn register(
        &self,
        email: Option<&str>,
        agrees_to_terms: bool,
    ) -> Result<(String, Vec<u8>), RequestError> {
        if !agrees_to_terms {
            let response = self.http.get(self.directory.clone()).send().await;
            let directory = json(&body_of(response.map_err(failed)?).await?);
            if let Some(terms) = directory["meta"]["termsOfService"].as_str() {
                let message = format!("read the terms at {terms:?}, and pass --agree-to-terms");
                return Err(message.into());
            }
        }

        let contact = email.map(|address| format!("mailto:{address}"));
        let contact = contact.as_deref();
        let request = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: agrees_to_terms,
            only_return_existing: false,
        };
        let directory = self.directory.to_string();
        let (account, credentials) = self.builder().create(&request, directory, None).await?;
        let key = credentials.private_key().secret_pkcs8_der().to_vec();
        Ok((account.id().to_owned(), key))
    }

    /// Registers a key again, and agrees to the terms as its first registration did. If the key has an account by now, that one is
    /// returned (RFC 8555, 7.3.1).
    pub(super) async fn register_again(&self, key: Vec<u8>) -> Result<Account, RequestError> {
        let key = PrivatePkcs8KeyDer::from(key);
        let key = (
            Key::from_pkcs8_der(key.clone_key())?,
            PrivateKeyDer::Pkcs8(key),
        );
        let directory = self.directory.to_string();
        Ok(self.builder().create_from_key(key, directory).await?.0)
    }

    /// Reads the directory, and returns the existing account at `url`.
    pub(super) async fn account(&self, url: &str, key: Vec<u8>) -> Result<Account, RequestError> {
        let key = PrivatePkcs8KeyDer::from(key);
        let directory = self.directory.to_string();
        let account = self.builder().from_parts(url.to_owned(), key, directory);
        Ok(account.await?)
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.clone()))
    }

    async fn send(
        self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Result<BytesResponse, RequestError> {
        let (request, body) = request.into_parts();
        let url = self.own(&request.uri.to_string())?;
        let is_directory = url == self.directory;
        let Ok(body) = body.collect().await;
        let outgoing = self.http.request(request.method, url);
        let outgoing = outgoing.headers(request.headers).body(body.to_bytes());
        let response = outgoing.send().await.map_err(failed)?;
        self.retry_after.record(&response);

        let (mut parts, ()) = http::Response::new(()).into_parts();
        parts.status = response.status();
        parts.headers.clone_from(response.headers());
        // The library panics if this header is huge, and discards renewal information that comes without it.
        let pause = retry_after(&parts.headers, SystemTime::now(), MAX_REQUESTED_PAUSE);
        let seconds = pause.unwrap_or_default().as_secs();
        parts.headers.insert(RETRY_AFTER, seconds.into());

        let body = body_of(response).await?;
        let document = json(&body);
        // The library repeats a request whose nonce was rejected.
        if !parts.status.is_success() && document["type"] != "urn:ietf:params:acme:error:badNonce" {
            return Err(RequestError::from_problem(parts.status, &document));
        }
        if is_directory {
            let nonce_url = document["newNonce"].as_str();
            check_uri(nonce_url.ok_or_else(|| "the URL is not an ACME directory".to_owned())?)?;
        }
        let body = Box::new(Bytes::from(body));
        Ok(BytesResponse { parts, body })
    }

    /// Rejects a URL on another host, whose addresses have not been checked.
    fn own(&self, url: &str) -> Result<Url, String> {
        let parsed = Url::parse(url).ok();
        let own = parsed.filter(|url| url.origin() == self.directory.origin());
        own.ok_or_else(|| {
            format!("the authority names {url}, which is not on its directory's host")
        })
    }
}

impl HttpClient for Client {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let response = self.clone().send(request);
        Box::pin(async move {
            let response = response.await;
            response.map_err(|error| Error::Other(Box::new(error)))
        })
    }
}

/// The library panics if the URL of the directory or of `newNonce` is malformed.
fn check_uri(text: &str) -> Result<(), String> {
    let uri = text.parse::<Uri>().map(drop);
    uri.map_err(|error| format!("{text:.200} is not a valid URL: {error}"))
}

/// Returns null unless the body is JSON. It may be a certificate, or an error page from a proxy.
fn json(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_default()
}

#[cfg(test)]
mod tests;
