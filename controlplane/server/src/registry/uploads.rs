//! Blob uploads. An upload id starts with the id of the server that holds its file, so any server can accept the next
//! chunk.

use std::io;

use roadstead_core::state::registry::{Digest, RepositoryChange};
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_proto::raft::continue_upload_request::Step;
use roadstead_proto::raft::{ContinueUploadRequest, UploadChunk};
use roadstead_store::blobs::{Appended, sha256};

use super::Registry;
use super::blobs::check_size;
use super::images::for_push;
use crate::error::ApiError;
use crate::id;

/// An upload to one repository, on this server or another.
#[derive(Debug)]
pub(crate) struct Upload<'a> {
    registry: &'a Registry,
    repository: &'a str,
    /// A UUID.
    pub(crate) id: String,
    server: u64,
}

impl Registry {
    /// Begins an upload on this server.
    pub(crate) async fn begin_upload<'a>(
        &'a self,
        state: &ClusterState,
        repository: &'a str,
    ) -> Result<Upload<'a>, ApiError> {
        for_push(state, repository)?;
        self.check_room(0)?;
        let (server, mut id) = (self.node.id(), id::request());
        id.replace_range(..8, &prefix(server));
        let upload = Upload {
            registry: self,
            repository,
            id,
            server,
        };
        self.disk
            .begin_upload(&upload.file())
            .await
            .map_err(|error| upload.failed(&error))?;
        Ok(upload)
    }

    /// Returns the upload with an id that a client has sent.
    pub(crate) fn upload<'a>(
        &'a self,
        repository: &'a str,
        id: &str,
    ) -> Result<Upload<'a>, ApiError> {
        let server = self
            .members()
            .into_iter()
            .find(|server| id.starts_with(&prefix(*server)))
            .ok_or_else(unknown)?;
        Ok(Upload {
            registry: self,
            repository,
            id: id.to_owned(),
            server,
        })
    }
}

impl Upload<'_> {
    /// Appends data and returns the new size. If given, `offset` must equal the current size.
    pub(crate) async fn append(&self, offset: Option<u64>, data: Vec<u8>) -> Result<u64, ApiError> {
        self.step(Step::Append(UploadChunk { offset, data })).await
    }

    /// Commits the upload as a blob in its repository.
    pub(crate) async fn finish(&self, digest: &Digest) -> Result<(), ApiError> {
        self.step(Step::Finish(digest.to_string())).await.map(drop)
    }

    pub(crate) async fn cancel(&self) -> Result<(), ApiError> {
        self.step(Step::Cancel(true)).await.map(drop)
    }

    async fn step(&self, step: Step) -> Result<u64, ApiError> {
        if self.server == self.registry.node.id() {
            return Box::pin(self.step_here(step)).await;
        }
        let request = ContinueUploadRequest {
            repository: self.repository.to_owned(),
            upload_id: self.id.clone(),
            step: Some(step),
        };
        Box::pin(self.registry.pass_on(self.server, request)).await
    }

    /// Runs a step on the local file and returns its new size.
    pub(super) async fn step_here(&self, step: Step) -> Result<u64, ApiError> {
        let (registry, file, failed) = (self.registry, self.file(), |error| self.failed(&error));
        match step {
            Step::Append(UploadChunk { offset, data }) => match registry
                .disk
                .append(&file, offset, data)
                .await
                .map_err(failed)?
            {
                Appended::Size(size) => {
                    if let Err(refusal) = check_size(size).and_then(|()| registry.check_room(0)) {
                        registry.disk.cancel_upload(&file).await.map_err(failed)?;
                        return Err(refusal.into());
                    }
                    return Ok(size);
                }
                Appended::OutOfOrder(size) => {
                    let message = format!(
                        "The upload has {size} bytes, and the next chunk must begin there."
                    );
                    return Err(
                        Rejection::new(Exception::InvalidLayerPartException, message).into(),
                    );
                }
            },
            Step::Finish(digest) => {
                let draft = registry.disk.finish_upload(&file).await.map_err(failed)?;
                let draft = registry.verified(draft, &digest.parse()?).await?;
                let digest = registry.keep(draft).await?;
                registry
                    .change(RepositoryChange::Link(digest).of(self.repository))
                    .await?;
            }
            Step::Cancel(_) => registry.disk.cancel_upload(&file).await.map_err(failed)?,
        }
        Ok(0)
    }

    /// Hashing keeps client input out of the path, and ties the id to its repository.
    fn file(&self) -> String {
        sha256(format!("{} {}", self.repository, self.id).as_bytes())
    }

    fn failed(&self, error: &io::Error) -> ApiError {
        if error.kind() == io::ErrorKind::NotFound {
            unknown()
        } else {
            self.registry.cannot("write an upload", error)
        }
    }
}

fn prefix(server: u64) -> String {
    format!("{:08x}", server & u64::from(u32::MAX))
}

fn unknown() -> ApiError {
    Rejection::new(
        Exception::UploadNotFoundException,
        "The repository has no such upload, or it has ended; begin a new one.",
    )
    .into()
}
