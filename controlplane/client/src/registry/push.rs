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
        let upload = self.begin_upload().await.map_err(io::Error::other)?;
        loop {
            let mut chunk = Vec::new();
            if source.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)? == 0 {
                break;
            }
            let sent = self.continue_upload(&upload, chunk).await;
            sent.map_err(io::Error::other)?;
        }
        let finished = self.finish_upload(&upload, digest).await;
        finished.map_err(io::Error::other)
    }

    /// Returns the ID of a new upload, whose digest need not be known yet.
    pub async fn begin_upload(&self) -> Result<String, RepositoryError> {
        let request = self.request(Method::POST, UPLOADS, "");
        let location = header(&send(request.body(Vec::new())).await?, "location");
        match location.as_deref().and_then(|url| url.rsplit_once('/')) {
            Some((_, id)) => Ok(id.to_owned()),
            None => Err(RepositoryError::InvalidResponse(
                "the upload has no location".to_owned(),
            )),
        }
    }

    pub async fn continue_upload(&self, id: &str, chunk: Vec<u8>) -> Result<(), RepositoryError> {
        let request = self.request(Method::PATCH, UPLOADS, id);
        send(request.body(chunk)).await.map(drop)
    }

    pub async fn finish_upload(&self, id: &str, digest: &str) -> Result<(), RepositoryError> {
        let request = self.request(Method::PUT, UPLOADS, &format!("{id}?digest={digest}"));
        send(request.body(Vec::new())).await.map(drop)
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
