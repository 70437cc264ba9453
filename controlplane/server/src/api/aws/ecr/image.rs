//! ECR image operations.

use roadstead_core::state::registry::{Contents, Digest, Reference, RepositoryChange};
use roadstead_core::{ClusterState, Exception, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{about, page_of, scan, without_nulls};
use crate::api::Api;
use crate::convert::{seconds, within};
use crate::error::{ApiError, already_exists, fault};
use crate::registry::manifest::Manifest;
use crate::registry::{self, Referrers};

const MAX_IDS: usize = 100;
/// Limit on the total size of the manifests in one response.
const MAX_BYTES: u64 = 16 << 20;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ImageId {
    #[serde(skip_serializing_if = "Option::is_none")]
    image_digest: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    image_tag: Option<String>,
}

impl ImageId {
    fn from_digest(digest: &Digest, tag: Option<&String>) -> Self {
        Self {
            image_digest: Some(digest.to_string()),
            image_tag: tag.cloned(),
        }
    }

    pub(super) fn with(&self, digest: &Digest) -> Self {
        Self::from_digest(digest, self.image_tag.as_ref())
    }

    fn reference(&self) -> Result<Reference, Rejection> {
        match (&self.image_tag, &self.image_digest) {
            (Some(tag), _) => Reference::tag(tag),
            (None, Some(digest)) => digest.parse().map(Reference::Digest),
            (None, None) => Err(Rejection::invalid(
                "An image needs its imageTag or its imageDigest.",
            )),
        }
    }

    pub(super) fn find<'a>(&self, contents: &'a Contents) -> Result<&'a Digest, Rejection> {
        let (digest, _) = contents.image(&self.reference()?)?;
        if self
            .image_digest
            .as_ref()
            .is_some_and(|given| *given != digest.to_string())
        {
            return Err(Rejection::new(
                Exception::ImageNotFoundException,
                format!("The tag points to {digest}, which does not match imageDigest."),
            ));
        }
        Ok(digest)
    }

    fn failure(&self, rejection: &Rejection) -> Value {
        let code = match (rejection.exception, &self.image_tag, &self.image_digest) {
            (Exception::ImageNotFoundException, ..) => "ImageNotFound",
            (Exception::ResourceInUse, ..) => "ImageInUse",
            (Exception::InvalidParameterException, Some(_), _) => "InvalidImageTag",
            (Exception::InvalidParameterException, None, Some(_)) => "InvalidImageDigest",
            (Exception::InvalidParameterException, None, None) => "MissingDigestAndTag",
            (other, ..) => other.name(),
        };
        json!({"imageId": self, "failureCode": code, "failureReason": rejection.message})
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ImageFilter {
    tag_status: Option<String>,
}

impl ImageFilter {
    /// Returns the matching images with their tags.
    fn select<'a>(
        &self,
        contents: &'a Contents,
    ) -> Result<impl Iterator<Item = (&'a Digest, Vec<String>)> + use<'a>, Rejection> {
        let untagged = match self.tag_status.as_deref() {
            None | Some("ANY") => None,
            Some("TAGGED") => Some(false),
            Some("UNTAGGED") => Some(true),
            Some(other) => {
                return Err(Rejection::invalid(format!(
                    "tagStatus must be TAGGED, UNTAGGED or ANY, not {other}."
                )));
            }
        };
        let mut tags = contents.tags_by_image();
        let images = contents
            .images
            .keys()
            .map(move |digest| (digest, tags.remove(digest).unwrap_or_default()));
        Ok(images
            .filter(move |(_, tags)| untagged.is_none_or(|untagged| untagged == tags.is_empty())))
    }
}

fn image(state: &ClusterState, repository: &str, id: &ImageId, manifest: &Manifest) -> Value {
    let (id, text) = (
        id.with(&manifest.digest),
        String::from_utf8_lossy(&manifest.bytes),
    );
    about(
        state,
        repository,
        json!({"imageId": id, "imageManifest": text, "imageManifestMediaType": manifest.image.media_type}),
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutImageRequest {
    repository_name: String,
    image_manifest: String,
    image_manifest_media_type: Option<String>,
    image_tag: Option<String>,
    image_digest: Option<String>,
    _registry_id: Option<String>,
}

pub(super) async fn put(api: &Api, request: PutImageRequest) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, &request.repository_name);
    let manifest = Manifest::parse(
        request.image_manifest.into(),
        request.image_manifest_media_type.as_deref(),
    )?;
    let id = ImageId::from_digest(&manifest.digest, request.image_tag.as_ref());
    if request.image_digest.is_some() && request.image_digest != id.image_digest {
        return Err(fault(
            "ImageDigestDoesNotMatchException",
            format!("The manifest has the digest {}.", manifest.digest),
        ));
    }
    if id.find(&state.repository(name)?).is_ok() && state.registry.blob(&manifest.digest).is_ok() {
        return Err(already_exists(
            "ImageAlreadyExistsException",
            format!("Repository {name} has image '{}' already.", id.reference()?),
        ));
    }
    api.services
        .registry
        .push(&state, name, &id.reference()?, &manifest)
        .await?;
    Ok(json!({"image": image(&state, name, &id, &manifest)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct BatchGetImageRequest {
    repository_name: String,
    image_ids: Vec<ImageId>,
    _accepted_media_types: Vec<String>,
    _registry_id: Option<String>,
}

pub(super) async fn get(api: &Api, request: BatchGetImageRequest) -> Result<Value, ApiError> {
    within(request.image_ids.len(), MAX_IDS, "imageIds")?;
    let (state, name) = (api.read().await?, &request.repository_name);
    let (contents, mut images, mut failures) = (state.repository(name)?, Vec::new(), Vec::new());
    let sizes = request
        .image_ids
        .iter()
        .filter_map(|id| Some(state.registry.blobs.get(id.find(&contents).ok()?)?.size));
    if sizes.sum::<u64>() > MAX_BYTES {
        return Err(Rejection::new(
            Exception::LimitExceeded,
            "These manifests exceed 16 MiB in total; request fewer.",
        )
        .into());
    }
    for id in &request.image_ids {
        match id.find(&contents) {
            Ok(digest) => images.push(image(
                &state,
                name,
                id,
                &api.services.registry.manifest(&state, digest).await?,
            )),
            Err(rejection) => failures.push(id.failure(&rejection)),
        }
    }
    Ok(json!({"images": images, "failures": failures}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ListImagesRequest {
    repository_name: String,
    filter: ImageFilter,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

pub(super) async fn list(api: &Api, request: ListImagesRequest) -> Result<Value, ApiError> {
    let contents = api.read().await?.repository(&request.repository_name)?;
    let ids = request
        .filter
        .select(&contents)?
        .flat_map(|(digest, tags)| ids(digest, &tags));
    let keyed = ids.map(|id| {
        (
            [&id.image_digest, &id.image_tag]
                .into_iter()
                .flatten()
                .cloned()
                .collect(),
            id,
        )
    });
    let (ids, next) = page_of(keyed, request.next_token.as_deref(), request.max_results)?;
    Ok(without_nulls(json!({"imageIds": ids, "nextToken": next})))
}

/// An image has one id for each of its tags.
fn ids(digest: &Digest, tags: &[String]) -> Vec<ImageId> {
    tags.iter()
        .map(Some)
        .chain(tags.is_empty().then_some(None))
        .map(|tag| ImageId::from_digest(digest, tag))
        .collect()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeImagesRequest {
    repository_name: String,
    image_ids: Vec<ImageId>,
    filter: ImageFilter,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

pub(super) async fn describe(api: &Api, request: DescribeImagesRequest) -> Result<Value, ApiError> {
    within(request.image_ids.len(), MAX_IDS, "imageIds")?;
    let (state, name) = (api.read().await?, &request.repository_name);
    let contents = state.repository(name)?;
    let named = request
        .image_ids
        .iter()
        .map(|id| id.find(&contents))
        .collect::<Result<Vec<_>, _>>()?;
    let images = request
        .filter
        .select(&contents)?
        .filter(|(digest, _)| named.is_empty() || named.contains(digest));
    let (images, next) = page_of(
        images.map(|image| (image.0.to_string(), image)),
        request.next_token.as_deref(),
        request.max_results,
    )?;
    let details = images.into_iter().map(|(digest, tags)| {
        let image = &contents.images[digest];
        let detail = json!({
            "imageDigest": digest,
            "imageTags": Some(tags).filter(|tags| !tags.is_empty()),
            "imageSizeInBytes": registry::size(&state, &contents, digest),
            "imagePushedAt": seconds(image.pushed_at),
            "imageManifestMediaType": image.media_type,
            "artifactMediaType": image.artifact_type,
            "imageScanStatus": image.scan.as_ref().map(scan::status),
            "imageScanFindingsSummary": image.scan.as_ref().and_then(scan::summary),
        });
        about(&state, name, detail)
    });
    Ok(without_nulls(
        json!({"imageDetails": details.collect::<Vec<_>>(), "nextToken": next}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ReferrerFilter {
    artifact_types: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ListImageReferrersRequest {
    repository_name: String,
    subject_id: ImageId,
    filter: ReferrerFilter,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

pub(super) async fn list_referrers(
    api: &Api,
    request: ListImageReferrersRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let wanted = Referrers {
        subject: &request
            .subject_id
            .image_digest
            .unwrap_or_default()
            .parse()?,
        artifact_types: &request.filter.artifact_types,
        after: request.next_token,
        most: request.max_results.and_then(|most| most.try_into().ok()),
    };
    let (referrers, last) = api
        .services
        .registry
        .referrers(&state, &state.repository(&request.repository_name)?, wanted)
        .await?;
    Ok(without_nulls(
        json!({"referrers": referrers, "nextToken": last}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct BatchDeleteImageRequest {
    repository_name: String,
    image_ids: Vec<ImageId>,
    _registry_id: Option<String>,
}

pub(super) async fn delete(
    api: &Api,
    mut request: BatchDeleteImageRequest,
) -> Result<Value, ApiError> {
    within(request.image_ids.len(), MAX_IDS, "imageIds")?;
    let contents = api.read().await?.repository(&request.repository_name)?;
    let (tags, mut deleted, mut failures) = (contents.tags_by_image(), Vec::new(), Vec::new());
    // Indexes first, so that their children can follow.
    request.image_ids.sort_by_key(|id| {
        id.find(&contents)
            .is_ok_and(|digest| contents.images[digest].children.is_empty())
    });
    for id in &request.image_ids {
        let deletion = async {
            let digest = id.find(&contents)?;
            api.services
                .registry
                .change(RepositoryChange::DeleteImage(id.reference()?).of(&request.repository_name))
                .await?;
            Ok(ids(
                digest,
                tags.get(digest)
                    .filter(|_| id.image_tag.is_none())
                    .map_or(id.image_tag.as_slice(), Vec::as_slice),
            ))
        };
        match deletion.await {
            Ok(ids) => deleted.extend(ids),
            Err(ApiError::Rejected(rejection)) => failures.push(id.failure(&rejection)),
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(json!({"imageIds": deleted, "failures": failures}))
}
