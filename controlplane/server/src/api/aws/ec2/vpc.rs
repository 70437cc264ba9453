//! The one network, as a VPC.

use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use super::filter::{Filter, fits};
use super::{NETWORK, network, not_found};
use crate::api::Api;
use crate::error::Refusal;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeVpcsRequest {
    vpc_id: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "MaxResults")]
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Vpc {
    vpc_id: String,
    owner_id: String,
    state: &'static str,
    cidr_block: &'static str,
    cidr_block_association_set: [Association; 1],
    dhcp_options_id: &'static str,
    instance_tenancy: &'static str,
    is_default: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Association {
    association_id: String,
    cidr_block: &'static str,
    cidr_block_state: AssociationState,
}

#[derive(Debug, Serialize)]
struct AssociationState {
    state: &'static str,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DescribeVpcsResponse {
    vpc_set: Vec<Vpc>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeVpcsRequest,
) -> Result<DescribeVpcsResponse, Refusal> {
    let state = api.read().await?;
    let own = network(&state);
    if let Some(id) = request.vpc_id.iter().find(|id| **id != own) {
        return Err(not_found("InvalidVpcID.NotFound", "vpc ID", id));
    }
    let fits = fits(&request.filter, |name| {
        Some(match name {
            "vpc-id" => vec![own.clone()],
            "isDefault" | "is-default" => vec!["true".to_owned()],
            "state" => vec!["available".to_owned()],
            "cidr" | "cidr-block" | "cidr-block-association.cidr-block" => vec![NETWORK.to_owned()],
            "owner-id" => vec![state.identity.account.clone()],
            _ => return None,
        })
    })?;
    let vpc = Vpc {
        owner_id: state.identity.account.clone(),
        state: "available",
        cidr_block: NETWORK,
        cidr_block_association_set: [Association {
            association_id: own.replacen("vpc", "vpc-cidr-assoc", 1),
            cidr_block: NETWORK,
            cidr_block_state: AssociationState {
                state: "associated",
            },
        }],
        dhcp_options_id: "default",
        instance_tenancy: "default",
        is_default: true,
        vpc_id: own,
    };
    Ok(DescribeVpcsResponse {
        vpc_set: fits.then_some(vpc).into_iter().collect(),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeVpcAttributeRequest {
    vpc_id: String,
    attribute: String,
}

#[derive(Debug, Serialize)]
struct Flag {
    value: bool,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DescribeVpcAttributeResponse {
    vpc_id: String,
    enable_dns_support: Option<Flag>,
    enable_dns_hostnames: Option<Flag>,
    enable_network_address_usage_metrics: Option<Flag>,
}

pub(super) async fn describe_attribute(
    api: &Api,
    request: DescribeVpcAttributeRequest,
) -> Result<DescribeVpcAttributeResponse, Refusal> {
    let vpc_id = network(&*api.read().await?);
    if request.vpc_id != vpc_id {
        return Err(not_found(
            "InvalidVpcID.NotFound",
            "vpc ID",
            &request.vpc_id,
        ));
    }
    let mut response = DescribeVpcAttributeResponse {
        vpc_id,
        ..DescribeVpcAttributeResponse::default()
    };
    match request.attribute.as_str() {
        "enableDnsSupport" => response.enable_dns_support = Some(Flag { value: true }),
        "enableDnsHostnames" => response.enable_dns_hostnames = Some(Flag { value: true }),
        "enableNetworkAddressUsageMetrics" => {
            response.enable_network_address_usage_metrics = Some(Flag { value: false });
        }
        other => {
            let text = format!("The attribute '{other}' is not one of a VPC");
            return Err(Fault::new("InvalidParameterValue", text).into());
        }
    }
    Ok(response)
}
