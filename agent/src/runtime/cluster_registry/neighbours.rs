//! Serves blobs to other agents. Only blobs that this host fetched from the cluster's registry are served.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryStreamExt as _};
use parking_lot::Mutex;
use roadstead_client::proto::agent::blobs_server::Blobs;
use roadstead_client::proto::agent::{BlobChunk, ReadBlobRequest};
use tonic::{Request, Response, Status};

use super::Chunks;

/// Reads a local blob by digest.
pub(crate) type Content = Box<dyn Fn(String) -> Chunks + Send + Sync>;

#[derive(Default)]
pub(crate) struct Neighbours {
    content: OnceLock<Content>,
    offered: Mutex<BTreeSet<String>>,
}

impl std::fmt::Debug for Neighbours {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.offered.fmt(formatter)
    }
}

impl Neighbours {
    pub(super) fn offer(&self, digest: &str, content: Content) {
        self.content.get_or_init(|| content);
        self.offered.lock().insert(digest.to_owned());
    }
}

impl Blobs for Neighbours {
    type ReadBlobStream = BoxStream<'static, Result<BlobChunk, Status>>;

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<Self::ReadBlobStream>, Status> {
        let digest = request.into_inner().digest;
        let content = self
            .content
            .get()
            .filter(|_| self.offered.lock().contains(&digest))
            .ok_or_else(|| Status::not_found("this host does not offer that blob"))?;
        Ok(Response::new(
            content(digest).map_ok(|data| BlobChunk { data }).boxed(),
        ))
    }
}
