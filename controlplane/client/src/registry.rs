//! A client for OCI registries. Agents and the pull-through cache pull with it, and `ctl` copies and restores images.
//!
//! `oci_client::Client` (0.18) cannot do this job: it panics on a host without CA certificates, and it reports every failure of a
//! token service as "not authorized".

mod download;
mod error;
mod push;
#[cfg(test)]
mod tests;
mod token;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use oci_client::Reference;
use oci_client::manifest::{
    IMAGE_MANIFEST_LIST_MEDIA_TYPE, IMAGE_MANIFEST_MEDIA_TYPE, OCI_IMAGE_INDEX_MEDIA_TYPE,
    OCI_IMAGE_MEDIA_TYPE,
};
use oci_client::secrets::RegistryAuth;
use parking_lot::Mutex;
use reqwest::header::ACCEPT;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode};
use sha2::{Digest as _, Sha256, Sha384, Sha512};

use crate::http::{self, Trust};
pub use error::RepositoryError;
pub use token::IDENTITY_TOKEN;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// For every response except a blob. Registries limit manifests to this size.
const MAX_BODY_BYTES: usize = 4 << 20;
const MEDIA_TYPES: [&str; 4] = [
    OCI_IMAGE_MEDIA_TYPE,
    OCI_IMAGE_INDEX_MEDIA_TYPE,
    IMAGE_MANIFEST_MEDIA_TYPE,
    IMAGE_MANIFEST_LIST_MEDIA_TYPE,
];
const REGISTRY: &str = "the registry";

/// How a registry is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    Https,
    Http,
    /// HTTPS with any certificate, or else plain HTTP, like Docker's insecure registries.
    Insecure,
}

/// A session with one repository of a registry.
#[derive(Clone)]
pub struct RemoteRepository {
    client: Client,
    /// `SCHEME://HOST/v2/`
    base: String,
    name: String,
    credentials: RegistryAuth,
    /// The answer to the registry's latest challenge.
    authorization: Arc<Mutex<RegistryAuth>>,
    /// Replaces the client's overall timeout for blobs.
    blob_timeout: Option<Duration>,
}

/// A manifest or an index.
#[derive(Debug)]
pub struct Manifest {
    pub content: Vec<u8>,
    pub digest: String,
    pub media_type: Option<String>,
}

impl fmt::Debug for RemoteRepository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.base, self.name)
    }
}

impl RemoteRepository {
    /// Connects to the repository of `image`, and logs in if the registry asks for it.
    pub async fn connect(
        image: &Reference,
        credentials: RegistryAuth,
        transport: Transport,
    ) -> Result<Self, RepositoryError> {
        let (scheme, trust) = match transport {
            Transport::Https => ("https", Trust::Host),
            Transport::Http => ("http", Trust::Host),
            Transport::Insecure => ("https", Trust::Unverified),
        };
        let client = http::builder(trust)
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT)
            .build()?;
        let host = image.resolve_registry();
        let mut base = format!("{scheme}://{host}/v2/");
        let response = match client.get(&base).send().await {
            Err(error) if error.is_connect() && transport == Transport::Insecure => {
                base = format!("http://{host}/v2/");
                client.get(&base).send().await?
            }
            response => response?,
        };
        let repository = Self {
            client,
            base,
            name: image.repository().to_owned(),
            credentials,
            authorization: Arc::new(Mutex::new(RegistryAuth::Anonymous)),
            blob_timeout: None,
        };
        repository.answer_challenge(response.headers()).await?;
        Ok(repository)
    }

    /// Uses a registry that accepts basic authentication without a challenge, as ECR and Roadstead do. `origin` is `SCHEME://HOST`.
    #[must_use]
    pub fn with_password(
        client: Client,
        origin: &str,
        name: &str,
        user: &str,
        password: &str,
    ) -> Self {
        let credentials = RegistryAuth::Basic(user.to_owned(), password.to_owned());
        Self {
            client,
            base: format!("{origin}/v2/"),
            name: name.to_owned(),
            authorization: Arc::new(Mutex::new(credentials.clone())),
            credentials,
            blob_timeout: Some(Duration::from_hours(1)),
        }
    }

    /// Resolves a tag with a HEAD request, which Docker Hub does not count as a pull.
    ///
    /// Returns `None` if the response has no digest. [`Self::manifest`] then finds the digest or the error message.
    pub async fn digest(&self, tag: &str) -> Result<Option<String>, RepositoryError> {
        let response = self.send(Method::HEAD, "manifests", tag).await?;
        let digest = announced_digest(&response);
        Ok(digest.filter(|_| response.status().is_success()))
    }

    /// Downloads a manifest or an index by tag or digest, and returns it with its verified digest.
    pub async fn manifest(&self, reference: &str) -> Result<Manifest, RepositoryError> {
        let response = self.send(Method::GET, "manifests", reference).await?;
        let response = error::check(REGISTRY, response).await?;
        let requested = reference.contains(':').then(|| reference.to_owned());
        let expected = requested.or_else(|| announced_digest(&response));
        let media_type = header(&response, "content-type");
        let bytes = read_body(response).await?;
        let digest = expected.unwrap_or_else(|| format_digest("sha256", &Sha256::digest(&bytes)));
        verify(&bytes, &digest)?;
        Ok(Manifest {
            content: bytes,
            digest,
            media_type,
        })
    }

    async fn send(
        &self,
        method: Method,
        kind: &str,
        reference: &str,
    ) -> Result<Response, RepositoryError> {
        self.send_with(|| self.request(method.clone(), kind, reference))
            .await
    }

    /// Logs in again after a 401, because a token can expire during a long pull.
    async fn send_with(
        &self,
        request: impl Fn() -> RequestBuilder,
    ) -> Result<Response, RepositoryError> {
        let first = request().build()?;
        let origin = first.url().origin();
        let response = self.client.execute(first).await?;
        // The target of a redirect must not choose where the credentials are sent.
        if response.status() != StatusCode::UNAUTHORIZED || response.url().origin() != origin {
            return Ok(response);
        }
        self.answer_challenge(response.headers()).await?;
        Ok(request().send().await?)
    }

    fn request(&self, method: Method, kind: &str, reference: &str) -> RequestBuilder {
        let url = format!("{}{}/{kind}/{reference}", self.base, self.name);
        let moves_data = match method {
            Method::HEAD => false,
            // Without a digest, a POST only opens an upload.
            Method::POST => !reference.is_empty(),
            _ => kind != "manifests",
        };
        let mut request = self
            .client
            .request(method, url)
            .header(ACCEPT, MEDIA_TYPES.join(", "));
        if let Some(timeout) = self.blob_timeout.filter(|_| moves_data) {
            request = request.timeout(timeout);
        }
        authorize(request, &self.authorization.lock())
    }
}

/// Checks that `bytes` have this digest.
pub fn verify(bytes: &[u8], digest: &str) -> Result<(), RepositoryError> {
    let actual = match digest.split_once(':') {
        Some(("sha512", _)) => format_digest("sha512", &Sha512::digest(bytes)),
        Some(("sha384", _)) => format_digest("sha384", &Sha384::digest(bytes)),
        _ => format_digest("sha256", &Sha256::digest(bytes)),
    };
    if actual == digest {
        return Ok(());
    }
    Err(RepositoryError::InvalidResponse(format!(
        "the content has the digest {actual}, not {digest:.140}"
    )))
}

fn format_digest(algorithm: &str, hash: &[u8]) -> String {
    format!("{algorithm}:{}", hex::encode(hash))
}

fn announced_digest(response: &Response) -> Option<String> {
    header(response, "docker-content-digest")
}

fn header(response: &Response, name: &str) -> Option<String> {
    let value = response.headers().get(name)?.to_str().ok()?;
    (!value.is_empty()).then(|| value.to_owned())
}

fn authorize(request: RequestBuilder, auth: &RegistryAuth) -> RequestBuilder {
    match auth {
        RegistryAuth::Anonymous => request,
        RegistryAuth::Basic(user, password) => request.basic_auth(user, Some(password)),
        RegistryAuth::Bearer(token) => request.bearer_auth(token),
    }
}

async fn read_body(mut response: Response) -> Result<Vec<u8>, RepositoryError> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > MAX_BODY_BYTES {
            return Err(RepositoryError::InvalidResponse(format!(
                "the response is larger than {MAX_BODY_BYTES} bytes"
            )));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}
