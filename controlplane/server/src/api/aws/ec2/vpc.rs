//! VPCs and their address ranges.

use std::net::Ipv6Addr;

use ipnet::{Ipv4Net, Ipv6Net};
use roadstead_core::ClusterState;
use roadstead_core::state::document::security_group::{NETWORK, SecurityGroup};
use roadstead_core::state::document::vpc::{
    EgressOnlyGateway, InternetGateway, NatGateway, NetworkAcl, PeeringConnection, RouteTable,
    Subnet, Vpc, VpcEndpoint, default_vpc_id, derived_id,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::not_found;
use super::resource::{
    self, Context, Flag, Resource, association_id, describe_handler, first, invalid, parse_range,
};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::{ApiError, fault, in_use, limit_exceeded};
use crate::id;
use crate::store::document;

impl Resource for Vpc {
    const NOT_FOUND: (&str, &str) = ("InvalidVpcID.NotFound", "vpc ID");
    const FILTERS: FilterPaths = &[
        ("vpc-id", "vpcId"),
        ("isDefault is-default", "isDefault"),
        ("state", "state"),
        ("dhcp-options-id", "dhcpOptionsId"),
        ("owner-id", "ownerId"),
        ("cidr cidr-block", "cidrBlock"),
        (
            "cidr-block-association.cidr-block",
            "cidrBlockAssociationSet.cidrBlock",
        ),
        (
            "cidr-block-association.association-id",
            "cidrBlockAssociationSet.associationId",
        ),
        (
            "ipv6-cidr-block-association.association-id",
            "ipv6CidrBlockAssociationSet.associationId",
        ),
    ];

    fn implicit(state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        Ok(vec![Self {
            id: default_vpc_id(state),
            range: parse_range(NETWORK)?,
            dns_support: true,
            dns_hostnames: true,
            ..Self::default()
        }])
    }

    fn fields(&self, Context { state, .. }: &Context<'_>) -> Value {
        json!({
            "vpcId": self.id,
            "ownerId": state.identity.account,
            "state": "available",
            "cidrBlock": self.range,
            "cidrBlockAssociationSet": Vec::from_iter(self.ranges().map(|range| ipv4_association(self, *range))),
            "ipv6CidrBlockAssociationSet": ipv6_association(self, state).map(|association| [association]),
            "dhcpOptionsId": self.dhcp_options.as_deref().unwrap_or("default"),
            "instanceTenancy": "default",
            "isDefault": self.id == default_vpc_id(state),
        })
    }
}

const ASSOCIATION: &str = "vpc-cidr-";

fn ipv4_association(vpc: &Vpc, range: Ipv4Net) -> Value {
    let id = if range == vpc.range {
        derived_id("vpc-cidr-assoc", &vpc.id)
    } else {
        association_id(ASSOCIATION, &vpc.id, range)
    };
    json!({"associationId": id, "cidrBlock": range, "cidrBlockState": {"state": "associated"}})
}

fn ipv6_association(vpc: &Vpc, state: &ClusterState) -> Option<Value> {
    Some(json!({
        "associationId": association_id(ASSOCIATION, &vpc.id, vpc.ipv6_range?),
        "ipv6CidrBlock": vpc.ipv6_range,
        "ipv6CidrBlockState": {"state": "associated"},
        "ipv6Pool": "Amazon",
        "networkBorderGroup": state.identity.region,
    }))
}

/// Returns a random /56 of unique local addresses.
fn new_ipv6_range() -> Ipv6Net {
    let bits = 0xfd << 120 | (id::below(1 << 48) as u128) << 72;
    Ipv6Net::new_assert(Ipv6Addr::from_bits(bits), 56)
}

/// Parses the range of a VPC or subnet, with AWS's size limits.
pub(super) fn sized_range(text: &str, error_code: &str) -> Result<Ipv4Net, ApiError> {
    let range: Ipv4Net = parse_range(text)?;
    if !(16..=28).contains(&range.prefix_len()) {
        return Err(fault(
            error_code,
            format!("The CIDR '{range}' is invalid: its size must be between /16 and /28"),
        ));
    }
    Ok(range.trunc())
}

pub(super) fn overlap(first: Ipv4Net, second: Ipv4Net) -> bool {
    first.contains(&second) || second.contains(&first)
}

describe_handler!(describe, Vpc, vpc_id, "vpcSet");

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateVpcRequest {
    cidr_block: String,
    amazon_provided_ipv6_cidr_block: bool,
    instance_tenancy: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(api: &Api, request: CreateVpcRequest) -> Result<Value, ApiError> {
    if request
        .instance_tenancy
        .is_some_and(|tenancy| tenancy != "default")
    {
        return Err(invalid(
            "InstanceTenancy must be default, because VPCs share hosts. To dedicate hosts, move them to a cluster of their own.",
        ));
    }
    let vpc = Vpc {
        id: id::ec2("vpc", None),
        tags: tag::initial(request.tag_specification)?,
        range: sized_range(&request.cidr_block, "InvalidVpc.Range")?,
        ipv6_range: request.amazon_provided_ipv6_cidr_block.then(new_ipv6_range),
        dns_support: true,
        ..Vpc::default()
    };
    Ok(json!({"vpc": resource::create(api, vpc).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeVpcAttributeRequest {
    vpc_id: String,
    attribute: String,
}

pub(super) async fn describe_attribute(
    api: &Api,
    request: DescribeVpcAttributeRequest,
) -> Result<Value, ApiError> {
    let vpc: Vpc = resource::find(&*api.read().await?, &request.vpc_id)?;
    let value = match request.attribute.as_str() {
        "enableDnsSupport" => vpc.dns_support,
        "enableDnsHostnames" => vpc.dns_hostnames,
        "enableNetworkAddressUsageMetrics" => vpc.address_usage_metrics,
        other => return Err(invalid(format!("A VPC has no attribute '{other}'"))),
    };
    Ok(json!({"vpcId": vpc.id, request.attribute: {"value": value}}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyVpcAttributeRequest {
    vpc_id: String,
    enable_dns_support: Flag,
    enable_dns_hostnames: Flag,
    enable_network_address_usage_metrics: Flag,
}

pub(super) async fn modify_attribute(
    api: &Api,
    request: ModifyVpcAttributeRequest,
) -> Result<Value, ApiError> {
    resource::change::<Vpc>(api, &request.vpc_id, &|_, vpc| {
        request.enable_dns_support.apply(&mut vpc.dns_support);
        request.enable_dns_hostnames.apply(&mut vpc.dns_hostnames);
        request
            .enable_network_address_usage_metrics
            .apply(&mut vpc.address_usage_metrics);
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AssociateVpcCidrBlockRequest {
    vpc_id: String,
    cidr_block: Option<String>,
    amazon_provided_ipv6_cidr_block: bool,
}

pub(super) async fn associate_range(
    api: &Api,
    request: AssociateVpcCidrBlockRequest,
) -> Result<Value, ApiError> {
    let range = request
        .cidr_block
        .map(|text| sized_range(&text, "InvalidVpc.Range"))
        .transpose()?;
    if range.is_some() == request.amazon_provided_ipv6_cidr_block {
        return Err(invalid(
            "Specify either CidrBlock or AmazonProvidedIpv6CidrBlock",
        ));
    }
    resource::change::<Vpc>(api, &request.vpc_id, &|_, vpc| {
        match range {
            Some(range) if vpc.ranges().any(|other| overlap(*other, range)) => {
                return Err(fault(
                    "CidrConflict",
                    format!("The CIDR '{range}' overlaps a range of the VPC"),
                ));
            }
            Some(range) => vpc.secondary_ranges.push(range),
            None if vpc.ipv6_range.is_some() => {
                return Err(limit_exceeded(
                    "CidrLimitExceeded",
                    "A VPC can have one IPv6 range",
                ));
            }
            None => vpc.ipv6_range = Some(new_ipv6_range()),
        }
        Ok(())
    })
    .await?;
    let state = api.newest();
    let vpc: Vpc = resource::find(&state, &request.vpc_id)?;
    Ok(match range {
        Some(range) => {
            json!({"vpcId": vpc.id, "cidrBlockAssociation": ipv4_association(&vpc, range)})
        }
        None => {
            json!({"vpcId": vpc.id, "ipv6CidrBlockAssociation": ipv6_association(&vpc, &state)})
        }
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DisassociateVpcCidrBlockRequest {
    association_id: String,
}

pub(super) async fn disassociate_range(
    api: &Api,
    request: DisassociateVpcCidrBlockRequest,
) -> Result<Value, ApiError> {
    let id = &request.association_id;
    let remove = |vpc: &mut Vpc| {
        let count = vpc.secondary_ranges.len();
        vpc.secondary_ranges
            .retain(|range| association_id(ASSOCIATION, &vpc.id, range) != *id);
        vpc.ipv6_range
            .take_if(|range| association_id(ASSOCIATION, &vpc.id, range) == *id)
            .is_some()
            || vpc.secondary_ranges.len() < count
    };
    let owner = first(&*api.read().await?, |vpc: &Vpc| remove(&mut vpc.clone()))?;
    let owner = owner.ok_or_else(|| {
        not_found(
            "InvalidVpcCidrBlockAssociationID.NotFound",
            "secondary CIDR block association",
            id,
        )
    })?;
    resource::change::<Vpc>(api, &owner, &|state, vpc| {
        remove(vpc);
        match first(state, |subnet: &Subnet| {
            subnet.vpc == vpc.id && !contains(vpc, subnet)
        })? {
            Some(subnet) => Err(in_use(
                "InvalidCidrBlock.InUse",
                format!("{subnet} is in this range"),
            )),
            None => Ok(()),
        }
    })
    .await?;
    Ok(json!({"vpcId": owner}))
}

/// Returns whether a subnet's ranges are inside those of a VPC.
pub(super) fn contains(vpc: &Vpc, subnet: &Subnet) -> bool {
    vpc.ranges().any(|range| range.contains(&subnet.range))
        && subnet
            .ipv6_range
            .is_none_or(|inner| vpc.ipv6_range.is_some_and(|outer| outer.contains(&inner)))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteVpcRequest {
    vpc_id: String,
}

pub(super) async fn delete(api: &Api, request: DeleteVpcRequest) -> Result<Value, ApiError> {
    let id = &request.vpc_id;
    let response = resource::delete(api, id, dependent).await?;
    let state = api.newest();
    api.write_all(vec![
        document::removal::<SecurityGroup>(&state, &derived_id("sg", id)),
        document::removal::<RouteTable>(&state, &derived_id("rtb", id)),
        document::removal::<NetworkAcl>(&state, &derived_id("acl", id)),
    ])
    .await?;
    Ok(response)
}

fn dependent(state: &ClusterState, Vpc { id, .. }: &Vpc) -> Result<Option<String>, ApiError> {
    let mut groups = document::readable::<SecurityGroup>(state).into_iter();
    let group =
        groups.find(|group| group.vpc.as_ref() == Some(id) && group.id != derived_id("sg", id));
    let dependents = [
        first(state, |subnet: &Subnet| subnet.vpc == *id)?,
        group.map(|group| group.id),
        first(state, |table: &RouteTable| {
            table.vpc == *id && table.id != derived_id("rtb", id)
        })?,
        first(state, |acl: &NetworkAcl| {
            acl.vpc == *id && acl.id != derived_id("acl", id)
        })?,
        first(state, |gateway: &InternetGateway| {
            gateway.vpc.as_ref() == Some(id)
        })?,
        first(state, |gateway: &EgressOnlyGateway| gateway.vpc == *id)?,
        first(state, |gateway: &NatGateway| gateway.vpc == *id)?,
        first(state, |endpoint: &VpcEndpoint| endpoint.vpc == *id)?,
        first(state, |connection: &PeeringConnection| {
            connection.requester.vpc == *id || connection.accepter.vpc == *id
        })?,
    ];
    Ok(dependents.into_iter().flatten().next())
}
