//! Why a request to a registry failed, and whether another attempt may succeed.

use std::error::Error;
use std::io;

use reqwest::{Response, StatusCode};
use serde_json::Value;

use super::read_body;

/// A failed request to a registry or its token service.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    #[error(transparent)]
    Request(reqwest::Error),
    #[error("{message}")]
    Status { status: StatusCode, message: String },
    #[error("{0}")]
    InvalidResponse(String),
}

impl From<reqwest::Error> for RepositoryError {
    fn from(mut error: reqwest::Error) -> Self {
        // After a redirect, the query can be a signature that gives access to the blob.
        if let Some(url) = error.url_mut() {
            url.set_query(None);
        }
        Self::Request(error)
    }
}

impl RepositoryError {
    /// Returns whether this is a verdict on the image or the credentials, rather than an outage.
    #[must_use]
    pub fn is_rejection(&self) -> bool {
        // 408 and 429 ask for another attempt.
        matches!(self, Self::Status { status, .. } if status.is_client_error() && !matches!(status.as_u16(), 408 | 429))
    }

    /// Returns the cause of a failed TLS handshake.
    #[must_use]
    pub fn handshake_error(&self) -> Option<&rustls::Error> {
        match self {
            Self::Request(error) if error.is_connect() => tls_cause(error),
            Self::Request(_) | Self::Status { .. } | Self::InvalidResponse(_) => None,
        }
    }
}

fn tls_cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // An I/O error omits the error that it wraps from its chain.
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(inner) => tls_cause(inner),
        None => error.downcast_ref().or_else(|| tls_cause(error.source()?)),
    }
}

/// Turns an unsuccessful response from `sender` into an error.
pub(super) async fn check(sender: &str, response: Response) -> Result<Response, RepositoryError> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let body = read_body(response).await.ok();
    let body = body.and_then(|body| serde_json::from_slice::<Value>(&body).ok());
    let detail = ["/errors/0/message", "/errors/0/code", "/details"]
        .into_iter()
        .find_map(|pointer| body.as_ref()?.pointer(pointer)?.as_str());
    let mut message = match detail {
        Some(detail) => format!("{sender} returned {status}: {detail:.300}"),
        None => format!("{sender} returned {status}"),
    };
    // Most registries hide whether a repository exists.
    if sender == super::REGISTRY && status == StatusCode::UNAUTHORIZED {
        message += "; check the image's name and the credentials";
    }
    Err(RepositoryError::Status { status, message })
}
