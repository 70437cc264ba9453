//! HTTP clients with timeouts, and responses of limited size.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Certificate, Client, ClientBuilder, Response, Url};
use roadstead_client::http::{Trust, builder};

use crate::Error;

pub const TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// Returns a client builder with timeouts. `ca_bundle` replaces the system's certificate authorities.
///
/// # Errors
/// Fails if the bundle has no valid certificate.
pub fn client(ca_bundle: Option<&str>) -> Result<ClientBuilder, Error> {
    let trust = match ca_bundle.map(|pem| Certificate::from_pem_bundle(pem.as_bytes())) {
        None => Trust::Host,
        Some(Ok(roots)) if !roots.is_empty() => Trust::Only(roots),
        Some(_) => {
            return Err(Error::invalid(
                "the CA bundle contains no valid PEM certificates",
            ));
        }
    };
    Ok(client_with(trust))
}

pub fn client_with(trust: Trust) -> ClientBuilder {
    builder(trust)
        .http1_only()
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(TIMEOUT)
}

/// # Errors
/// Fails if the connection breaks, or if the body is larger than 16 MiB.
pub async fn read_body(mut response: Response) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Err(Error::invalid("the response is larger than 16 MiB"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Sends a request, and returns the status and the body of the response.
pub(crate) async fn send(
    client: &Client,
    request: http::Request<Bytes>,
) -> Result<http::Response<Bytes>, Error> {
    let response = client.execute(reqwest::Request::try_from(request)?).await?;
    let status = response.status();
    let mut response = http::Response::new(Bytes::from(read_body(response).await?));
    *response.status_mut() = status;
    Ok(response)
}

/// Parses an endpoint that may receive credentials.
///
/// # Errors
/// Fails if the URL has a path, or uses plain HTTP to another host.
pub fn parse_endpoint(text: &str) -> Result<Url, Error> {
    let url = Url::parse(text).ok().filter(|url| {
        let is_secure = url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url));
        is_secure && url.as_str() == format!("{}/", url.origin().ascii_serialization())
    });
    url.ok_or_else(|| {
        Error::invalid(
            "an AWS endpoint must be https://HOST[:PORT], or http:// with a loopback address",
        )
    })
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost"
        || host
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}
