//! Certificate tags and retrieval of the public certificate chain. These operations are not served over gRPC, so their
//! messages are defined here.

use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use serde::{Deserialize, Serialize};

use crate::api::aws::Nothing;
use crate::api::{Api, operations};
use crate::convert::name;
use crate::convert::tag::{self, Tag, pairs};
use crate::error::ApiError;

operations! {
    [aws(Acm)] {
        GetCertificate: get, read(Global(Operator)).on(&[on::certificate]);
        ListTagsForCertificate: list, read(InAnyCluster(Viewer)).on(&[on::certificate]);
        AddTagsToCertificate: add, write(Global(Operator)).on(&[on::certificate]);
        RemoveTagsFromCertificate: remove, write(Global(Operator)).on(&[on::certificate]);
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct GetCertificateRequest {
    certificate_arn: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct GetCertificateResponse {
    certificate: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    certificate_chain: Option<String>,
}

const END: &str = "-----END CERTIFICATE-----";

async fn get(
    api: &Api,
    request: GetCertificateRequest,
) -> Result<GetCertificateResponse, ApiError> {
    let id = name::certificate(request.certificate_arn.as_deref())?;
    let state = api.read().await?;
    let chain = &state.certificate(&id)?.chain;
    // The leaf certificate comes first.
    let own = chain.find(END).map_or(chain.len(), |at| at + END.len());
    let (own, authorities) = chain.split_at(own);
    let authorities = authorities.trim_start();
    Ok(GetCertificateResponse {
        certificate: format!("{own}\n"),
        certificate_chain: (!authorities.is_empty()).then(|| authorities.to_owned()),
    })
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ListTagsForCertificateResponse {
    tags: Vec<Tag>,
}

type ListTagsForCertificateRequest = GetCertificateRequest;

async fn list(
    api: &Api,
    request: ListTagsForCertificateRequest,
) -> Result<ListTagsForCertificateResponse, ApiError> {
    let resource = resource(request.certificate_arn.as_deref())?;
    let state = api.read().await?;
    Ok(ListTagsForCertificateResponse {
        tags: tag::told(state.tags(&resource)?),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AddTagsToCertificateRequest {
    certificate_arn: Option<String>,
    tags: Vec<Tag>,
}

type RemoveTagsFromCertificateRequest = AddTagsToCertificateRequest;

async fn add(api: &Api, request: AddTagsToCertificateRequest) -> Result<Nothing, ApiError> {
    let command = Command::Tag {
        resource: resource(request.certificate_arn.as_deref())?,
        added: pairs(request.tags),
        removed: Vec::new(),
    };
    api.command(command).await?;
    Ok(Nothing {})
}

async fn remove(api: &Api, request: RemoveTagsFromCertificateRequest) -> Result<Nothing, ApiError> {
    let command = Command::Tag {
        resource: resource(request.certificate_arn.as_deref())?,
        added: Vec::new(),
        removed: request.tags.into_iter().map(|tag| tag.key).collect(),
    };
    api.command(command).await?;
    Ok(Nothing {})
}

fn resource(arn: Option<&str>) -> Result<TaggedResource, Rejection> {
    name::certificate(arn).map(TaggedResource::Certificate)
}
