//! Pulls, pushes and deletions of manifests.

use std::sync::Arc;

use http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, LOCATION};
use http::{Method, StatusCode};
use hyper::body::Incoming;
use roadstead_core::state::registry::{ImageName, Reference, RepositoryChange};
use roadstead_core::{Exception, Rejection};
use roadstead_wire::Fault;

use super::{Answer, DIGEST, OciRequest, answer, route, whole};
use crate::error::ApiError;
use crate::registry::manifest::{MAX_MANIFEST_BYTES, Manifest};

impl OciRequest<'_> {
    pub(super) async fn get_manifest(&self, reference: &str) -> Answer {
        let name = ImageName {
            repository: self.repository.to_owned(),
            reference: existing(reference)?,
        };
        let mut state = Arc::clone(&self.state);
        if state
            .registry
            .settings
            .cache_rule(self.repository)
            .is_some()
        {
            match self.check_import() {
                Ok(()) => state = self.registry.pull_through(state, &name).await?,
                Err(_)
                    if state
                        .repository(self.repository)
                        .is_ok_and(|cached| cached.image(&name.reference).is_ok()) => {}
                Err(denied) => return Err(denied.into()),
            }
        }
        let contents = state.repository(self.repository)?;
        let (digest, image) = contents.image(&name.reference)?;
        let size = state.registry.blob(digest)?.size;
        let body = if self.head.method == Method::HEAD {
            whole("")
        } else {
            whole(self.registry.read_whole(&state, digest).await?)
        };
        answer(
            StatusCode::OK,
            [
                (CONTENT_TYPE, image.media_type.clone()),
                (CONTENT_LENGTH, size.to_string()),
                (DIGEST, digest.to_string()),
            ],
            body,
        )
    }

    pub(super) async fn put_manifest(&self, reference: &str, body: &mut Incoming) -> Answer {
        let bytes = crate::front::http::read(body, MAX_MANIFEST_BYTES)
            .await
            .map_err(|fault| Fault {
                code: "MANIFEST_INVALID".to_owned(),
                ..fault
            })?;
        let media_type = self
            .header(CONTENT_TYPE)
            .and_then(|text| text.split(';').next());
        let mut manifest = Manifest::parse(bytes.into(), media_type.map(str::trim))?;
        let reference = reference.parse()?;
        if let Reference::Digest(digest) = &reference {
            manifest = manifest.with_algorithm_of(digest)?;
        }
        self.note_address().await?;
        self.registry
            .push(&self.state, self.repository, &reference, &manifest)
            .await?;
        let headers = [
            (
                LOCATION,
                format!("/v2/{}/manifests/{}", self.repository, manifest.digest),
            ),
            (DIGEST, manifest.digest.to_string()),
        ];
        let subject = manifest
            .image
            .subject
            .map(|subject| (HeaderName::from_static("oci-subject"), subject.to_string()));
        answer(
            StatusCode::CREATED,
            headers.into_iter().chain(subject),
            whole(""),
        )
    }

    pub(super) async fn delete_manifest(&self, reference: &str) -> Answer {
        let change = match existing(reference)? {
            Reference::Tag(tag) => RepositoryChange::Untag(tag),
            digest @ Reference::Digest(_) => RepositoryChange::DeleteImage(digest),
        };
        self.registry.change(change.of(self.repository)).await?;
        answer(StatusCode::ACCEPTED, [], whole(""))
    }
}

/// Parses a reference to an existing manifest. An invalid tag is reported as not found.
fn existing(text: &str) -> Result<Reference, ApiError> {
    if text.contains([':', '%']) {
        return Ok(route::digest(text)?.into());
    }
    Ok(Reference::tag(text)
        .map_err(|unfit| Rejection::new(Exception::ImageNotFoundException, unfit.message))?)
}
