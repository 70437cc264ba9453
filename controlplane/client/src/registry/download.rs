//! Downloads a blob, and continues from the same offset when the connection breaks.

use std::io;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use reqwest::header::RANGE;
use reqwest::{Method, Response, StatusCode};

use super::{REGISTRY, RemoteRepository, RepositoryError, error, header};

struct Download {
    repository: RemoteRepository,
    digest: String,
    response: Response,
    offset: usize,
    /// The offset at which `response` began.
    resumed_at: usize,
}

impl RemoteRepository {
    /// Opens a blob. The caller must verify its size and digest.
    pub async fn blob(
        &self,
        digest: &str,
    ) -> Result<BoxStream<'static, io::Result<Bytes>>, RepositoryError> {
        let response = self.send(Method::GET, "blobs", digest).await?;
        let download = Download {
            repository: self.clone(),
            digest: digest.to_owned(),
            response: error::check(REGISTRY, response).await?,
            offset: 0,
            resumed_at: 0,
        };
        let chunks = stream::try_unfold(download, Download::next);
        Ok(chunks.map_err(io::Error::other).boxed())
    }
}

impl Download {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, RepositoryError> {
        loop {
            match self.response.chunk().await {
                Ok(None) => return Ok(None),
                Ok(Some(chunk)) => {
                    self.offset += chunk.len();
                    return Ok(Some((chunk, self)));
                }
                Err(error) => {
                    self.response = Box::pin(self.resume()).await.ok_or(error)?;
                    self.resumed_at = self.offset;
                }
            }
        }
    }

    /// Returns `None` if the last response brought no data, or the registry does not continue at the offset.
    async fn resume(&self) -> Option<Response> {
        let offset = Some(self.offset).filter(|offset| *offset > self.resumed_at)?;
        let request = || {
            let request = self.repository.request(Method::GET, "blobs", &self.digest);
            request.header(RANGE, format!("bytes={offset}-"))
        };
        let response = self.repository.send_with(request).await.ok()?;
        let continues = response.status() == StatusCode::PARTIAL_CONTENT
            && header(&response, "content-range")?.starts_with(&format!("bytes {offset}-"));
        continues.then_some(response)
    }
}
