//! Certificate tags and retrieval of the public certificate chain. These operations are not served over gRPC, so their
//! messages are defined here.

use roadstead_core::ClusterState;
use roadstead_core::state::tagged::TaggedResource;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::aws::tags::{self, Tagged};
use crate::api::aws::{Nothing, without_nulls};
use crate::api::{Api, operations};
use crate::convert::name;
use crate::convert::tag::{Tag, TagChange, Tags};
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

const END: &str = "-----END CERTIFICATE-----";

async fn get(api: &Api, request: GetCertificateRequest) -> Result<Value, ApiError> {
    let id = name::certificate(request.certificate_arn.as_deref())?;
    let state = api.read().await?;
    let chain = &state.certificate(&id)?.chain;
    // The leaf certificate comes first.
    let own = chain.find(END).map_or(chain.len(), |at| at + END.len());
    let (own, authorities) = chain.split_at(own);
    let authorities = authorities.trim_start();
    Ok(without_nulls(json!({
        "Certificate": format!("{own}\n"),
        "CertificateChain": (!authorities.is_empty()).then(|| authorities.to_owned()),
    })))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TagsRequest {
    certificate_arn: String,
    tags: Tags,
}

async fn list(api: &Api, request: GetCertificateRequest) -> Result<Value, ApiError> {
    let tags = tags::list(api, tagged, &request.certificate_arn.unwrap_or_default()).await?;
    Ok(json!({"Tags": Tags::print::<Vec<Tag>>(&tags)}))
}

async fn add(api: &Api, request: TagsRequest) -> Result<Nothing, ApiError> {
    tags::change(
        api,
        tagged,
        &request.certificate_arn,
        request.tags.into_change(),
    )
    .await
}

async fn remove(api: &Api, request: TagsRequest) -> Result<Nothing, ApiError> {
    let keys = request.tags.into_pairs().into_iter().map(|(key, _)| key);
    let change = TagChange::remove(keys.collect());
    tags::change(api, tagged, &request.certificate_arn, change).await
}

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let id = name::certificate(Some(arn))?;
    Tagged::resource(state, TaggedResource::Certificate(id))
}
