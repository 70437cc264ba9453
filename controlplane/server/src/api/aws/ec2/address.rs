//! Elastic IPs. Their addresses are placeholders from 198.18.0.0/16, which is not routed on the internet (RFC 2544).

use std::net::Ipv4Addr;

use roadstead_core::state::document::compute::Settings;
use roadstead_core::state::document::vpc::{ElasticIp, NatGateway};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, first};
use super::stored::{self, response_form, stored_requests, with_settings};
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

    fn fields(&self, Context { state, .. }: &Context<'_>) -> Value {
        let fields = json!({
            "allocationId": self.id,
            "publicIp": self.address,
            "domain": "vpc",
            "networkBorderGroup": state.identity.region,
            "publicIpv4Pool": "amazon",
        });
        with_settings(fields, response_form("", &self.settings.clone().into()))
    }
}

describe_handler!(describe, ElasticIp, allocation_id, "addressesSet");

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AllocateAddressRequest {
    /// AWS also treats every domain as `vpc`.
    _domain: Option<String>,
    network_border_group: Option<String>,
    public_ipv4_pool: Option<String>,
    ipam_pool_id: Option<String>,
    customer_owned_ipv4_pool: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn allocate(
    api: &Api,
    request: AllocateAddressRequest,
) -> Result<Value, ApiError> {
    let [.., high, low] = id::below(1 << 16).to_be_bytes();
    let mut elastic = ElasticIp {
        id: id::ec2("eipalloc", None),
        tags: tag::initial(request.tag_specification)?,
        address: Ipv4Addr::new(198, 18, high, low),
        settings: Settings::new(),
    };
    let settings = json!({
        "NetworkBorderGroup": request.network_border_group,
        "PublicIpv4Pool": request.public_ipv4_pool.or(request.ipam_pool_id),
        "CustomerOwnedIpv4Pool": request.customer_owned_ipv4_pool,
    });
    stored::update(&mut elastic.settings, settings);
    let mut response = resource::create(api, elastic).await?;
    response["tagSet"].take();
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAddressesAttributeRequest {
    allocation_id: Vec<String>,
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

stored_requests! {
    ReleaseAddressRequest { Text: AllocationId NetworkBorderGroup; }
}

pub(super) async fn release(api: &Api, request: ReleaseAddressRequest) -> Result<Value, ApiError> {
    resource::delete::<ElasticIp>(api, request.0.text("AllocationId"), |state, address| {
        first(state, |gateway: &NatGateway| {
            let mut others = gateway.addresses.iter();
            gateway.elastic_ip.as_ref() == Some(&address.id)
                || others.any(|other| other["allocationId"] == address.id)
        })
    })
    .await
}
