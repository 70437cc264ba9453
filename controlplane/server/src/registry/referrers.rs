//! Lists the artifacts that refer to an image: signatures, attestations and SBOMs.

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::state::registry::{Contents, Digest};
use serde::Serialize;

use super::Registry;
use super::manifest::{Annotations, MAX_MANIFEST_BYTES};
use crate::error::ApiError;

const MAX_PAGE_LENGTH: usize = 100;

/// A query for referrers.
#[derive(Debug)]
pub(crate) struct Referrers<'a> {
    pub(crate) subject: &'a Digest,
    /// An empty list matches all types.
    pub(crate) artifact_types: &'a [String],
    /// The last digest of the previous page.
    pub(crate) after: Option<String>,
    pub(crate) most: Option<usize>,
}

/// A descriptor, as both the distribution specification and ECR write it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Referrer {
    media_type: String,
    digest: Digest,
    size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    artifact_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotations: Option<Annotations>,
}

impl Registry {
    /// Returns a page within the manifest size limit, and its last digest if more follow.
    pub(crate) async fn referrers(
        self: &Arc<Self>,
        state: &ClusterState,
        contents: &Contents,
        wanted: Referrers<'_>,
    ) -> Result<(Vec<Referrer>, Option<Digest>), ApiError> {
        let after = wanted
            .after
            .map(|text| text.parse::<Digest>())
            .transpose()?;
        let most = wanted.most.unwrap_or(MAX_PAGE_LENGTH).min(MAX_PAGE_LENGTH);
        let mut found: Vec<_> = contents.referrers(wanted.subject).collect();
        found.retain(|(digest, image)| {
            let types = wanted.artifact_types;
            Some(*digest) > after.as_ref()
                && (types.is_empty()
                    || image
                        .artifact_type
                        .as_ref()
                        .is_some_and(|artifact_type| types.contains(artifact_type)))
        });
        let (mut page, mut bytes) = (Vec::<Referrer>::new(), 0);
        for (digest, image) in found {
            let size = state.registry.blob(digest)?.size;
            bytes += size;
            if let Some(last) = page
                .last()
                .filter(|_| page.len() >= most || bytes > MAX_MANIFEST_BYTES as u64)
                .map(|last| last.digest.clone())
            {
                return Ok((page, Some(last)));
            }
            let annotations = self.manifest(state, digest).await?.annotations;
            page.push(Referrer {
                media_type: image.media_type.clone(),
                digest: digest.clone(),
                size,
                artifact_type: image.artifact_type.clone(),
                annotations,
            });
        }
        Ok((page, None))
    }
}
