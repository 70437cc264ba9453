//! Pushes images to the cluster's registry, which verifies their digests.

use std::io::{self, Read};

use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE};
use reqwest::{Body, Method, RequestBuilder, Response, StatusCode};

use super::{Manifest, REGISTRY, RemoteRepository, RepositoryError, error, header};

const CHUNK_BYTES: u64 = 8 << 20;
const UPLOADS: &str = "blobs/uploads";

impl RemoteRepository {
    pub async fn has_blob(&self, digest: &str) -> Result<bool, RepositoryError> {
        self.has("blobs", digest).await
    }

    pub async fn has_manifest(&self, reference: &str) -> Result<bool, RepositoryError> {
        self.has("manifests", reference).await
    }

    async fn has(&self, kind: &str, reference: &str) -> Result<bool, RepositoryError> {
        let response = self.send(Method::HEAD, kind, reference).await?;
        if response.status() == StatusCode::NOT_FOUND {
            return Ok(false);
        }
        error::check(REGISTRY, response).await.map(|_| true)
    }

    /// Adds a blob of another repository without sending it. Returns false if the registry does not allow that.
    pub async fn mount_blob(&self, digest: &str, from: &str) -> Result<bool, RepositoryError> {
        let request = self.request(
            Method::POST,
            UPLOADS,
            &format!("?mount={digest}&from={from}"),
        );
        Ok(send(request.header(CONTENT_LENGTH, 0)).await?.status() == StatusCode::CREATED)
    }

    /// Uploads a blob one chunk at a time.
    pub async fn put_blob(&self, digest: &str, mut source: impl Read) -> io::Result<()> {
        let upload = async |method, path: &str, body: Vec<u8>| {
            let request = self.request(method, UPLOADS, path).body(body);
            send(request).await.map_err(io::Error::other)
        };
        let location = header(&upload(Method::POST, "", Vec::new()).await?, "location");
        let Some((_, id)) = location.as_deref().and_then(|url| url.rsplit_once('/')) else {
            return Err(io::Error::other("the registry returned no upload location"));
        };
        loop {
            let mut chunk = Vec::new();
            if source.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? == 0 {
                break;
            }
            upload(Method::PATCH, id, chunk).await?;
        }
        upload(Method::PUT, &format!("{id}?digest={digest}"), Vec::new()).await?;
        Ok(())
    }

    /// Streams a blob from another repository in one request.
    pub async fn copy_blob(
        &self,
        source: &Self,
        digest: &str,
        size: u64,
    ) -> Result<(), RepositoryError> {
        let body = Body::wrap_stream(source.blob(digest).await?);
        let request = self.request(Method::POST, UPLOADS, &format!("?digest={digest}"));
        send(request.header(CONTENT_LENGTH, size).body(body))
            .await
            .map(drop)
    }

    pub async fn put_manifest(
        &self,
        reference: &str,
        manifest: Manifest,
    ) -> Result<(), RepositoryError> {
        let media_type = manifest.media_type.ok_or_else(|| {
            RepositoryError::InvalidResponse("the manifest has no media type".to_owned())
        })?;
        let request = self
            .request(Method::PUT, "manifests", reference)
            .header(CONTENT_TYPE, media_type);
        send(request.body(manifest.content)).await.map(drop)
    }
}

async fn send(request: RequestBuilder) -> Result<Response, RepositoryError> {
    error::check(REGISTRY, request.send().await?).await
}
