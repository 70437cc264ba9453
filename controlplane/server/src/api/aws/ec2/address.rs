//! Elastic IPs. Their addresses are placeholders from 198.18.0.0/16, which is not routed on the internet (RFC 2544).

use std::net::Ipv4Addr;

use roadstead_core::state::document::vpc::{ElasticIp, NatGateway};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, first};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::ApiError;
use crate::id;

impl Resource for ElasticIp {
    const NOT_FOUND: (&str, &str) = ("InvalidAllocationID.NotFound", "allocation ID");
    const FILTERS: FilterPaths = &[
        ("allocation-id", "allocationId"),
        ("public-ip", "publicIp"),
        ("domain", "domain"),
    ];

    fn fields(&self, _: &Context<'_>) -> Value {
        json!({"allocationId": self.id, "publicIp": self.address, "domain": "vpc"})
    }
}

describe_handler!(
    describe,
    DescribeAddressesRequest,
    ElasticIp,
    allocation_id,
    "addressesSet"
);

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AllocateAddressRequest {
    /// AWS also treats every domain as `vpc`.
    #[serde(rename = "Domain")]
    _domain: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn allocate(
    api: &Api,
    request: AllocateAddressRequest,
) -> Result<Value, ApiError> {
    let [.., high, low] = id::below(1 << 16).to_be_bytes();
    let elastic = ElasticIp {
        id: id::ec2("eipalloc", None),
        tags: tag::initial(request.tag_specification),
        address: Ipv4Addr::new(198, 18, high, low),
    };
    let mut response = resource::create(api, elastic).await?;
    response["tagSet"].take();
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAddressesAttributeRequest {
    allocation_id: Vec<String>,
    #[serde(rename = "Attribute")]
    _attribute: Option<String>,
}

/// The only attribute is a reverse DNS record, which no address has.
pub(super) async fn describe_attribute(
    api: &Api,
    request: DescribeAddressesAttributeRequest,
) -> Result<Value, ApiError> {
    resource::describe::<ElasticIp>(&*api.read().await?, &request.allocation_id, &[])?;
    Ok(json!({"addressSet": []}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ReleaseAddressRequest {
    allocation_id: String,
}

pub(super) async fn release(api: &Api, request: ReleaseAddressRequest) -> Result<Value, ApiError> {
    resource::delete::<ElasticIp>(api, &request.allocation_id, |state, address| {
        first(state, |gateway: &NatGateway| {
            gateway.elastic_ip.as_ref() == Some(&address.id)
        })
    })
    .await
}
