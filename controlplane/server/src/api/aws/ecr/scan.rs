//! ECR basic scanning. An image index is represented by its first image.

use std::collections::BTreeMap;

use roadstead_core::state::registry::{Contents, Digest, Scan};
use roadstead_scan::Finding;
use roadstead_wire::{Fault, encoded};
use serde::Deserialize;
use serde_json::{Value, json};

use super::image::ImageId;
use super::{about, page_of};
use crate::api::Api;
use crate::convert::seconds;
use crate::error::{ApiError, not_found};

pub(super) fn status(scan: &Scan) -> Value {
    json!({"status": scan.status(), "description": scan.describe()})
}

pub(super) fn summary(scan: &Scan) -> Option<Value> {
    let Scan::Complete { at, counts, .. } = scan else {
        return None;
    };
    let counts: BTreeMap<_, _> = counts
        .iter()
        .map(|(severity, count)| (severity.name(), count))
        .collect();
    Some(json!({"imageScanCompletedAt": seconds(*at), "findingSeverityCounts": counts}))
}

fn scanned(contents: &Contents, id: &ImageId) -> Result<Digest, ApiError> {
    let first = contents.runnable(id.find(contents)?).into_iter().next();
    Ok(first
        .ok_or_else(|| {
            Fault::new(
                "UnsupportedImageTypeException",
                "Only container images can be scanned.",
            )
        })?
        .digest)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct StartImageScanRequest {
    repository_name: String,
    image_id: ImageId,
    _registry_id: Option<String>,
}

pub(super) async fn start(api: &Api, request: StartImageScanRequest) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, &request.repository_name);
    let digest = scanned(&state.repository(name)?, &request.image_id)?;
    let scan = api
        .services
        .registry
        .ask_for_scan(&state, name, &digest, true)
        .await?;
    Ok(about(
        &state,
        name,
        json!({"imageId": request.image_id.with(&digest), "imageScanStatus": status(&scan)}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeImageScanFindingsRequest {
    repository_name: String,
    image_id: ImageId,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeImageScanFindingsRequest,
) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, &request.repository_name);
    let contents = state.repository(name)?;
    let digest = scanned(&contents, &request.image_id)?;
    let scan = contents.images[&digest].scan.as_ref();
    let scan = scan.ok_or_else(|| {
        not_found(
            "ScanNotFoundException",
            format!("Image {digest} has not been scanned; scan it with StartImageScan."),
        )
    })?;
    let scan = if scan.is_due(&state.registry) {
        &Scan::Pending
    } else {
        scan
    };
    let all = api.services.registry.findings(&state, scan).await?;
    let numbered = all
        .iter()
        .enumerate()
        .map(|(number, finding)| (format!("{number:09}"), finding));
    let (page, next) = page_of(numbered, request.next_token.as_deref(), request.max_results)?;
    let mut findings = summary(scan);
    if let Some(summary) = &mut findings {
        summary["findings"] = page.into_iter().map(finding).collect();
    }
    let id = request.image_id.with(&digest);
    Ok(about(
        &state,
        name,
        json!({"imageId": id, "imageScanStatus": status(scan), "imageScanFindings": findings, "nextToken": next}),
    ))
}

fn finding(finding: &Finding) -> Value {
    let attributes = [
        ("package_name", Some(&finding.package)),
        ("package_version", Some(&finding.version)),
        ("fixed_in", finding.fixed_in.as_ref()),
    ];
    let attributes: Vec<_> = attributes
        .into_iter()
        .filter_map(|(key, value)| Some(json!({"key": key, "value": value?})))
        .collect();
    json!({
        "name": finding.name,
        "description": finding.summary,
        "uri": format!("https://osv.dev/vulnerability/{}", encoded(&finding.id)),
        "severity": finding.severity.name(),
        "attributes": attributes,
    })
}
