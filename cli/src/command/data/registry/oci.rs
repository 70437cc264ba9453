//! A client for one repository of an OCI registry.

use std::io::Read;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url};
use roadstead_aws::http;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::http::Trust;
use roadstead_client::proto::console::{
    GetRegistryLoginRequest, RegistryLogin, image_registry_rpc,
};
use serde_json::Value as Json;

pub(crate) const BLOB_TIMEOUT: Duration = Duration::from_secs(3600);
const CHUNK_BYTES: u64 = 8 << 20;
const MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// Returns the address and credentials of the cluster's registry.
pub(crate) async fn login(connection: &Connection) -> Result<RegistryLogin, Error> {
    let request = GetRegistryLoginRequest {
        host: connection.host.clone(),
    };
    connection
        .call(image_registry_rpc::GetRegistryLogin, &request)
        .await
}

pub(crate) struct Manifest {
    pub(crate) media_type: String,
    pub(crate) content: String,
}

pub(crate) struct Repository {
    pub(crate) http: Client,
    pub(crate) url: Url,
    /// For basic authentication, which both ECR and Roadstead accept.
    pub(crate) token: String,
}

impl Repository {
    pub(crate) fn in_cluster(login: &RegistryLogin, name: &str) -> Result<Self> {
        // A registry with its own domain can have a public certificate, so the system's authorities stay trusted.
        let authority = reqwest::Certificate::from_pem_bundle(login.authority().as_bytes())?;
        Ok(Self {
            http: http::client_with(Trust::HostAnd(authority))
                .no_proxy()
                .build()?,
            url: Url::parse(&format!("https://{}/v2/{name}/", login.address()))?,
            token: STANDARD.encode(format!("{}:{}", login.username(), login.password())),
        })
    }

    pub(crate) fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.http.request(method, format!("{}{path}", self.url));
        request
            .header("authorization", format!("Basic {}", self.token))
            .header("accept", MANIFEST_TYPES)
    }

    pub(crate) async fn has(&self, path: &str) -> Result<bool> {
        let response = self.request(Method::HEAD, path).send().await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(false);
        }
        response.error_for_status()?;
        Ok(true)
    }

    /// Uploads a blob to the cluster's registry, one chunk at a time. The registry verifies the digest.
    pub(crate) async fn put_blob(&self, digest: &str, mut source: impl Read) -> Result<()> {
        let started = send(self.request(Method::POST, "blobs/uploads/")).await?;
        let location = started.headers().get("location");
        let (_, id) = location
            .and_then(|location| location.to_str().ok()?.rsplit_once('/'))
            .context("the registry returned no upload location")?;
        let path = format!("blobs/uploads/{id}");
        loop {
            let mut chunk = Vec::new();
            if source.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? == 0 {
                break;
            }
            let upload = self.request(Method::PATCH, &path).body(chunk);
            send(upload.timeout(BLOB_TIMEOUT)).await?;
        }
        let finish = self.request(Method::PUT, &format!("{path}?digest={digest}"));
        send(finish.timeout(BLOB_TIMEOUT)).await.map(drop)
    }

    pub(crate) async fn put_manifest(&self, reference: &str, manifest: Manifest) -> Result<()> {
        let upload = self.request(Method::PUT, &format!("manifests/{reference}"));
        let upload = upload.header("content-type", manifest.media_type);
        send(upload.body(manifest.content)).await.map(drop)
    }

    pub(crate) async fn manifest(&self, reference: &str) -> Result<Manifest> {
        let response = send(self.request(Method::GET, &format!("manifests/{reference}"))).await?;
        let media_type = response
            .headers()
            .get("content-type")
            .context("the manifest has no media type")?
            .to_str()?
            .to_owned();
        let content = String::from_utf8(http::read_body(response).await?)?;
        Ok(Manifest {
            media_type,
            content,
        })
    }
}

/// Errors omit the URL, because ECR redirects to presigned ones.
pub(crate) async fn send(request: RequestBuilder) -> Result<Response> {
    let response = request.send().await.map_err(reqwest::Error::without_url)?;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let host = response.url().authority().to_owned();
    let body: Json = serde_json::from_slice(&http::read_body(response).await?).unwrap_or_default();
    bail!(
        "{host} returned {status}: {:.500}",
        body["errors"][0]["message"].as_str().unwrap_or_default()
    )
}
