//! Images and their scans for `ctl`.

use std::cmp::Reverse;

use roadstead_core::state::registry::{Child, ImageName, RepositoryChange, Scan, Users};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;

use crate::api::Api;
use crate::convert::seconds;
use crate::error::ApiError;
use crate::registry::{blocking, size};

pub(super) async fn list(
    api: &Api,
    request: wire::ListImagesRequest,
) -> Result<wire::ListImagesResponse, ApiError> {
    let state = api.read().await?;
    let contents = state.repository(request.repository())?;
    blocking(move || {
        let users = Users::for_repository(&state, request.repository());
        let mut tags = contents.tags_by_image();
        let mut images: Vec<_> = contents.images.iter().collect();
        images.sort_by_key(|(_, image)| Reverse(image.pushed_at));
        let images = images
            .into_iter()
            .map(|(digest, image)| wire::ImageDescription {
                digest: Some(digest.to_string()),
                tags: tags.remove(digest).unwrap_or_default(),
                bytes: Some(size(&state, &contents, digest)),
                pushed_at: Some(seconds(image.pushed_at)),
                scan: image.scan.as_ref().map(Scan::describe),
                used_by: users.describe(&digest.clone().into()),
            });
        wire::ListImagesResponse {
            images: images.collect(),
        }
    })
    .await
}

pub(super) async fn delete(
    api: &Api,
    request: wire::DeleteImageRequest,
) -> Result<wire::DeleteImageResponse, ApiError> {
    let name = named(&*api.read().await?, request.image())?;
    api.services
        .registry
        .change(RepositoryChange::DeleteImage(name.reference).of(&name.repository))
        .await?;
    Ok(wire::DeleteImageResponse {})
}

pub(super) async fn scan(
    api: &Api,
    request: wire::ScanImageRequest,
) -> Result<wire::ScanImageResponse, ApiError> {
    let state = api.read().await?;
    let name = named(&state, request.image())?;
    let (contents, mut scans) = (state.repository(&name.repository)?, Vec::new());
    for Child { digest, platform } in contents.runnable(contents.image(&name.reference)?.0) {
        let scan = api
            .services
            .registry
            .ask_for_scan(&state, &name.repository, &digest, request.retry())
            .await?;
        let findings = api
            .services
            .registry
            .findings(&state, &scan)
            .await?
            .into_iter()
            .map(|finding| wire::ImageFinding {
                name: Some(finding.name),
                severity: Some(finding.severity.name().to_owned()),
                package: Some(finding.package),
                version: Some(finding.version),
                fixed_in: finding.fixed_in,
                summary: Some(finding.summary),
            });
        let (status, description) = (Some(scan.status().to_owned()), Some(scan.describe()));
        scans.push(wire::ImageScan {
            digest: Some(digest.to_string()),
            platform,
            status,
            description,
            findings: findings.collect(),
        });
    }
    if scans.is_empty() {
        return Err(Rejection::invalid(format!(
            "{} is not a container image, so it has no packages to scan.",
            request.image()
        ))
        .into());
    }
    Ok(wire::ScanImageResponse { scans })
}

/// Parses an image name, with or without the registry address. A digest can be shortened to 12 digits.
fn named(state: &ClusterState, text: &str) -> Result<ImageName, Rejection> {
    let (tagged, digits) = text
        .split_once("@sha256:")
        .filter(|(_, digits)| (12..64).contains(&digits.len()))
        .unwrap_or((text, ""));
    let mut name = state
        .registry
        .settings
        .own_image(tagged)
        .map_or_else(|| tagged.parse(), Ok)?;
    if !digits.is_empty() {
        let contents = state.repository(&name.repository)?;
        let [digest] = contents
            .images
            .keys()
            .filter(|digest| digest.hex().starts_with(digits))
            .collect::<Vec<_>>()[..]
        else {
            return Err(Rejection::invalid(format!(
                "No single image of {} begins with sha256:{digits}.",
                name.repository
            )));
        };
        name.reference = digest.clone().into();
    }
    Ok(name)
}
