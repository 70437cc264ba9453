//! Pulls and pushes of blobs.

use std::ops::Range;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::StatusCode;
use http::header::{
    ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, HeaderName, LOCATION, RANGE,
};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::{Body as _, Frame, Incoming};
use roadstead_core::state::registry::{Digest, RepositoryChange};
use roadstead_wire::Fault;
use tokio::time::timeout;

use super::{Answer, DIGEST, OciRequest, answer, parameter, route, whole};
use crate::error::ApiError;
use crate::front::http::READ_TIMEOUT;
use crate::registry::Upload;

/// Request bodies are appended to the upload in chunks of about this size.
const PIECE: usize = 1 << 20;

impl OciRequest<'_> {
    pub(super) async fn get_blob(&self, digest: &Digest) -> Answer {
        let blob = self
            .state
            .registry
            .linked_blob(&self.state.repository(self.repository)?, digest)?;
        let (status, range, content_range) = match self
            .header(RANGE)
            .and_then(|text| byte_range(text, blob.size))
        {
            None => (StatusCode::OK, 0..blob.size, None),
            Some(range) if range.is_empty() => (
                StatusCode::RANGE_NOT_SATISFIABLE,
                0..0,
                Some("*".to_owned()),
            ),
            Some(Range { start, end }) => (
                StatusCode::PARTIAL_CONTENT,
                start..end,
                Some(format!("{start}-{}", end - 1)),
            ),
        };
        let content_range =
            content_range.map(|range| (CONTENT_RANGE, format!("bytes {range}/{}", blob.size)));
        let headers = headers(digest, range.end - range.start)
            .into_iter()
            .chain(content_range);
        // Read the first chunk now, because an error cannot be reported after the headers are sent.
        let mut chunks = self.registry.read(digest, blob, range).fuse();
        let first = chunks.try_next().await.map_err(|error| {
            Fault::new("UNAVAILABLE", error.to_string())
                .with_status(StatusCode::SERVICE_UNAVAILABLE)
        })?;
        answer(
            status,
            headers,
            StreamBody::new(
                stream::iter(first.map(Ok))
                    .chain(chunks)
                    .map_ok(Frame::data),
            )
            .boxed_unsync(),
        )
    }

    pub(super) async fn check_blob(&self, digest: &Digest) -> Answer {
        let size = self
            .registry
            .promise(&self.state, self.repository, digest)
            .await?;
        answer(StatusCode::OK, headers(digest, size), whole(""))
    }

    pub(super) async fn delete_blob(&self, digest: Digest) -> Answer {
        self.registry
            .change(RepositoryChange::Unlink(digest).of(self.repository))
            .await?;
        answer(StatusCode::ACCEPTED, [], whole(""))
    }

    pub(super) async fn begin_upload(&self, body: &mut Incoming) -> Answer {
        if let Some(digest) = self.mountable() {
            self.registry
                .mount(&self.state, self.repository, &digest)
                .await?;
            return self.created(&digest);
        }
        let upload = self
            .registry
            .begin_upload(&self.state, self.repository)
            .await?;
        if parameter(self.head, "digest").is_none() {
            return self.progress(StatusCode::ACCEPTED, &upload, 0);
        }
        self.check("CompleteLayerUpload", self.repository)?;
        self.finish_upload(&upload.id, body).await
    }

    pub(super) async fn upload_status(&self, id: &str) -> Answer {
        let upload = self.registry.upload(self.repository, id)?;
        self.progress(
            StatusCode::NO_CONTENT,
            &upload,
            upload.append(None, Vec::new()).await?,
        )
    }

    pub(super) async fn continue_upload(&self, id: &str, body: &mut Incoming) -> Answer {
        let upload = self.registry.upload(self.repository, id)?;
        self.progress(
            StatusCode::ACCEPTED,
            &upload,
            self.receive(&upload, body).await?,
        )
    }

    pub(super) async fn finish_upload(&self, id: &str, body: &mut Incoming) -> Answer {
        let digest = route::digest(&parameter(self.head, "digest").unwrap_or_default())?;
        let upload = self.registry.upload(self.repository, id)?;
        if !body.is_end_stream() {
            self.receive(&upload, body).await?;
        }
        upload.finish(&digest).await?;
        self.created(&digest)
    }

    pub(super) async fn cancel_upload(&self, id: &str) -> Answer {
        self.registry.upload(self.repository, id)?.cancel().await?;
        answer(StatusCode::NO_CONTENT, [], whole(""))
    }

    /// Returns the digest of a cross-repository mount, if the blob exists and the caller may read it.
    fn mountable(&self) -> Option<Digest> {
        let digest = parameter(self.head, "mount")?.parse().ok()?;
        let from = parameter(self.head, "from")?;
        self.check("GetDownloadUrlForLayer", &from).ok()?;
        self.registry
            .reachable(&self.state, &self.state.repository(&from).ok()?, &digest)
            .ok()?;
        Some(digest)
    }

    /// Appends a body to an upload, and returns the upload's size.
    async fn receive(&self, upload: &Upload<'_>, body: &mut Incoming) -> Result<u64, ApiError> {
        let mut offset = self
            .header(CONTENT_RANGE)
            .map(|text| first_byte(text, body.size_hint().exact()))
            .transpose()?;
        let (mut frames, mut piece) = (body.into_data_stream(), Vec::new());
        let broken = || {
            Fault::new(
                "BLOB_UPLOAD_INVALID",
                "the body was interrupted, or stalled for 30 s; a GET of the upload returns the offset to resume from",
            )
        };
        while let Some(data) = timeout(READ_TIMEOUT, frames.try_next())
            .await
            .ok()
            .and_then(Result::ok)
            .ok_or_else(broken)?
        {
            piece.extend_from_slice(&data);
            if piece.len() >= PIECE {
                offset = Some(upload.append(offset, std::mem::take(&mut piece)).await?);
            }
        }
        upload.append(offset, piece).await
    }

    fn progress(&self, status: StatusCode, upload: &Upload<'_>, size: u64) -> Answer {
        let headers = [
            (
                LOCATION,
                format!("/v2/{}/blobs/uploads/{}", self.repository, upload.id),
            ),
            (RANGE, format!("0-{}", size.saturating_sub(1))),
            (
                HeaderName::from_static("docker-upload-uuid"),
                upload.id.clone(),
            ),
        ];
        answer(status, headers, whole(""))
    }

    fn created(&self, digest: &Digest) -> Answer {
        answer(
            StatusCode::CREATED,
            [
                (LOCATION, format!("/v2/{}/blobs/{digest}", self.repository)),
                (DIGEST, digest.to_string()),
            ],
            whole(""),
        )
    }
}

fn headers(digest: &Digest, length: u64) -> [(HeaderName, String); 4] {
    [
        (DIGEST, digest.to_string()),
        (CONTENT_LENGTH, length.to_string()),
        (CONTENT_TYPE, "application/octet-stream".to_owned()),
        (ACCEPT_RANGES, "bytes".to_owned()),
    ]
}

/// Parses a single RFC 9110 byte range. Anything else gives `None`, and the whole blob is sent.
fn byte_range(text: &str, size: u64) -> Option<Range<u64>> {
    Some(match text.strip_prefix("bytes=")?.split_once('-')? {
        ("", suffix) => size.saturating_sub(suffix.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => first.parse().ok()?..size.min(last.parse::<u64>().ok()?.saturating_add(1)),
    })
}

/// Returns the start of a chunk's `Content-Range`, which must match `length`.
fn first_byte(text: &str, length: Option<u64>) -> Result<u64, Fault> {
    let read = || {
        let (first, last) = text.split_once('-')?;
        let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
        let range_length = last.checked_sub(first)?.checked_add(1)?;
        length
            .is_none_or(|length| length == range_length)
            .then_some(first)
    };
    read().ok_or_else(|| {
        Fault::new(
            "InvalidLayerPartException",
            "Content-Range must be FIRST-LAST, and fit Content-Length",
        )
    })
}
