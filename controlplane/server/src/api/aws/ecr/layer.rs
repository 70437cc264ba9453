//! ECR's layer upload and download operations.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::state::registry::Digest;
use roadstead_core::{Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{about, login, token};
use crate::api::Api;
use crate::convert::within;
use crate::error::ApiError;

/// ECR's minimum part size.
const PART_SIZE: u64 = 5 << 20;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct BatchCheckLayerAvailabilityRequest {
    repository_name: String,
    layer_digests: Vec<String>,
    _registry_id: Option<String>,
}

pub(super) async fn check(
    api: &Api,
    request: BatchCheckLayerAvailabilityRequest,
) -> Result<Value, ApiError> {
    within(request.layer_digests.len(), 100, "layerDigests")?;
    let (state, mut layers, mut failures) = (api.read().await?, Vec::new(), Vec::new());
    for digest in request.layer_digests {
        match async {
            api.services
                .registry
                .promise(&state, &request.repository_name, &digest.parse()?)
                .await
        }
        .await
        {
            Ok(size) => layers.push(
                json!({"layerDigest": digest, "layerAvailability": "AVAILABLE", "layerSize": size}),
            ),
            Err(ApiError::Rejected(Rejection {
                exception: Exception::LayersNotFoundException,
                ..
            })) => {
                layers.push(json!({"layerDigest": digest, "layerAvailability": "UNAVAILABLE"}));
            }
            Err(ApiError::Rejected(Rejection {
                exception: Exception::InvalidParameterException,
                message,
                ..
            })) => {
                failures.push(json!({"layerDigest": digest, "failureCode": "InvalidLayerDigest", "failureReason": message}));
            }
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(json!({"layers": layers, "failures": failures}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct InitiateLayerUploadRequest {
    repository_name: String,
    _registry_id: Option<String>,
}

pub(super) async fn initiate(
    api: &Api,
    request: InitiateLayerUploadRequest,
) -> Result<Value, ApiError> {
    let upload = api
        .services
        .registry
        .begin_upload(&*api.read().await?, &request.repository_name)
        .await?;
    Ok(json!({"uploadId": upload.id, "partSize": PART_SIZE}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct UploadLayerPartRequest {
    repository_name: String,
    upload_id: String,
    part_first_byte: u64,
    part_last_byte: u64,
    layer_part_blob: String,
    _registry_id: Option<String>,
}

pub(super) async fn upload_part(
    api: &Api,
    request: UploadLayerPartRequest,
) -> Result<Value, ApiError> {
    let (name, first, last) = (
        &request.repository_name,
        request.part_first_byte,
        request.part_last_byte,
    );
    let part = STANDARD
        .decode(request.layer_part_blob)
        .map_err(|_| Rejection::invalid("layerPartBlob must be Base64."))?;
    if last.checked_sub(first).and_then(|more| more.checked_add(1)) != Some(part.len() as u64) {
        let message = format!(
            "The part has {} bytes, which does not match the range from byte {first} to byte {last}.",
            part.len()
        );
        return Err(Rejection::new(Exception::InvalidLayerPartException, message).into());
    }
    api.services
        .registry
        .upload(name, &request.upload_id)?
        .append(Some(first), part)
        .await?;
    Ok(about(
        &api.newest(),
        name,
        json!({"uploadId": request.upload_id, "lastByteReceived": last}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct CompleteLayerUploadRequest {
    repository_name: String,
    upload_id: String,
    layer_digests: Vec<String>,
    _registry_id: Option<String>,
}

pub(super) async fn complete(
    api: &Api,
    request: CompleteLayerUploadRequest,
) -> Result<Value, ApiError> {
    let [digest] = &request.layer_digests[..] else {
        return Err(Rejection::invalid("layerDigests must have one digest.").into());
    };
    api.services
        .registry
        .upload(&request.repository_name, &request.upload_id)?
        .finish(&digest.parse()?)
        .await?;
    Ok(about(
        &api.newest(),
        &request.repository_name,
        json!({"uploadId": request.upload_id, "layerDigest": digest}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct GetDownloadUrlForLayerRequest {
    repository_name: String,
    layer_digest: String,
    _registry_id: Option<String>,
}

pub(super) async fn download_url(
    api: &Api,
    request: GetDownloadUrlForLayerRequest,
) -> Result<Value, ApiError> {
    let (state, name, digest) = (
        api.read().await?,
        &request.repository_name,
        request.layer_digest.parse::<Digest>()?,
    );
    state
        .registry
        .linked_blob(&state.repository(name)?, &digest)?;
    let (host, path) = (
        login::own_host(api).await?,
        format!("/v2/{name}/blobs/{digest}"),
    );
    // A caller on loopback may have no certificate to trust.
    let scheme = if *api.context.address == format!("ws://{host}") {
        "http"
    } else {
        "https"
    };
    let url = format!(
        "{scheme}://{host}{path}?token={}",
        token::issue(api, &path).await?
    );
    Ok(json!({"downloadUrl": url, "layerDigest": digest}))
}
