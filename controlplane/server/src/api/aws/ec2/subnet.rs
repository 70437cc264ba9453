//! Subnets.

use roadstead_core::ClusterState;
use roadstead_core::state::document::file_system::mount_target_using;
use roadstead_core::state::document::vpc::{
    LaunchOptions, NatGateway, Subnet, Vpc, VpcEndpoint, default_vpc_id,
};
use roadstead_core::state::service::ServiceStatus;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{Filter, FilterPaths};
use super::resource::{self, Context, Flag, Resource, association_id, first, parse_range};
use super::tag::{self, TagSpecification};
use super::vpc;
use super::zone::{self, Zone, zones};
use crate::api::Api;
use crate::error::{ApiError, fault};
use crate::id;

/// AWS reserves this many addresses in each subnet.
const RESERVED: u32 = 5;

impl Resource for Subnet {
    const NOT_FOUND: (&str, &str) = ("InvalidSubnetID.NotFound", "subnet ID");
    const FILTERS: FilterPaths = &[
        ("vpc-id", "vpcId"),
        ("subnet-id", "subnetId"),
        ("availability-zone availabilityZone", "availabilityZone"),
        (
            "availability-zone-id availabilityZoneId",
            "availabilityZoneId",
        ),
        ("default-for-az defaultForAz", "defaultForAz"),
        ("map-public-ip-on-launch", "mapPublicIpOnLaunch"),
        ("state", "state"),
        ("cidr-block cidr cidrBlock", "cidrBlock"),
        (
            "ipv6-cidr-block-association.association-id",
            "ipv6CidrBlockAssociationSet.associationId",
        ),
    ];

    fn implicit(state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        let subnet = |(number, zone): (usize, Zone)| {
            Ok(Self {
                id: zone.subnet,
                vpc: default_vpc_id(state),
                range: parse_range(&format!("172.31.{}.0/20", number % 16 * 16))?,
                zone: zone.name,
                is_default: true,
                launch: LaunchOptions {
                    public_ip: true,
                    ..LaunchOptions::default()
                },
                ..Self::default()
            })
        };
        zones(state).into_iter().enumerate().map(subnet).collect()
    }

    fn fields(&self, Context { state, zones, .. }: &Context<'_>) -> Value {
        let zone = zone::of_subnet(state, self);
        let ipv6 = self.ipv6_range.map(|range| {
            json!([{
                "associationId": association_id("subnet-cidr-", &self.id, range),
                "ipv6CidrBlock": range,
                "ipv6CidrBlockState": {"state": "associated"},
            }])
        });
        json!({
            "subnetId": self.id,
            "subnetArn": state.arns().of("ec2", &format!("subnet/{}", self.id)),
            "vpcId": self.vpc,
            "ownerId": state.identity.account,
            "state": "available",
            "cidrBlock": self.range,
            "ipv6CidrBlockAssociationSet": ipv6,
            "availableIpAddressCount": self.range.hostmask().to_bits() + 1 - RESERVED,
            "availabilityZone": zone,
            "availabilityZoneId": zone::id(zones, &zone),
            "defaultForAz": self.is_default,
            "mapPublicIpOnLaunch": self.launch.public_ip,
            "assignIpv6AddressOnCreation": self.launch.ipv6_address,
            "enableDns64": self.launch.dns64,
            "privateDnsNameOptionsOnLaunch": {
                "hostnameType": self.launch.hostname_type.as_deref().unwrap_or("ip-name"),
                "enableResourceNameDnsARecord": self.launch.a_record,
                "enableResourceNameDnsAAAARecord": self.launch.aaaa_record,
            },
        })
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeSubnetsRequest {
    subnet_id: Vec<String>,
    filter: Vec<Filter>,
    _max_results: Option<i32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeSubnetsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut subnets = resource::describe::<Subnet>(&state, &request.subnet_id, &request.filter)?;
    for hidden in zones(&state)
        .iter()
        .filter(|zone| zone.is_duplicate && request.subnet_id.is_empty())
    {
        subnets.retain(|subnet| subnet["subnetId"] != hidden.subnet);
    }
    Ok(json!({"subnetSet": subnets}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateSubnetRequest {
    vpc_id: String,
    cidr_block: String,
    ipv6_cidr_block: Option<String>,
    availability_zone: Option<String>,
    availability_zone_id: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(api: &Api, request: CreateSubnetRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let vpc: Vpc = resource::find(&state, &request.vpc_id)?;
    let subnet = Subnet {
        id: id::ec2("subnet", None),
        zone: zone::requested(
            &state,
            request.availability_zone.as_deref(),
            request.availability_zone_id.as_deref(),
        )?
        .unwrap_or_else(|| format!("{}a", state.identity.region)),
        tags: tag::initial(request.tag_specification)?,
        vpc: request.vpc_id,
        range: vpc::sized_range(&request.cidr_block, "InvalidSubnet.Range")?,
        ipv6_range: request
            .ipv6_cidr_block
            .as_deref()
            .map(parse_range)
            .transpose()?,
        ..Subnet::default()
    };
    if !vpc::contains(&vpc, &subnet) {
        return Err(fault(
            "InvalidSubnet.Range",
            format!(
                "The subnet's CIDR is outside the ranges of {} ({})",
                vpc.id, vpc.range
            ),
        ));
    }
    if let Some(other) = first(&state, |other: &Subnet| {
        other.vpc == vpc.id && vpc::overlap(other.range, subnet.range)
    })? {
        return Err(fault(
            "InvalidSubnet.Conflict",
            format!("The CIDR '{}' conflicts with {other}", subnet.range),
        ));
    }
    Ok(json!({"subnet": resource::create(api, subnet).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifySubnetAttributeRequest {
    subnet_id: String,
    map_public_ip_on_launch: Flag,
    assign_ipv6_address_on_creation: Flag,
    enable_dns64: Flag,
    enable_resource_name_dns_a_record_on_launch: Flag,
    enable_resource_name_dns_aaaa_record_on_launch: Flag,
    private_dns_hostname_type_on_launch: Option<String>,
}

pub(super) async fn modify_attribute(
    api: &Api,
    request: ModifySubnetAttributeRequest,
) -> Result<Value, ApiError> {
    resource::change(api, &request.subnet_id, &|_, Subnet { launch, .. }| {
        request.map_public_ip_on_launch.apply(&mut launch.public_ip);
        request
            .assign_ipv6_address_on_creation
            .apply(&mut launch.ipv6_address);
        request.enable_dns64.apply(&mut launch.dns64);
        request
            .enable_resource_name_dns_a_record_on_launch
            .apply(&mut launch.a_record);
        request
            .enable_resource_name_dns_aaaa_record_on_launch
            .apply(&mut launch.aaaa_record);
        if let Some(hostname_type) = &request.private_dns_hostname_type_on_launch {
            launch.hostname_type = Some(hostname_type.clone());
        }
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteSubnetRequest {
    subnet_id: String,
}

pub(super) async fn delete(api: &Api, request: DeleteSubnetRequest) -> Result<Value, ApiError> {
    resource::delete(api, &request.subnet_id, dependent).await
}

/// A task whose subnet is deleted would fall into the default VPC.
fn dependent(state: &ClusterState, Subnet { id, .. }: &Subnet) -> Result<Option<String>, ApiError> {
    let balancer = state
        .load_balancers
        .values()
        .find(|balancer| balancer.settings.subnets.contains(id));
    let service = state
        .services
        .values()
        .find(|service| service.status == ServiceStatus::Active && service.uses_subnet(id));
    let task = state
        .tasks
        .values()
        .find(|task| !task.stopped() && task.settings.subnets.contains(id));
    let schedule = state
        .schedules
        .iter()
        .find(|(_, schedule)| schedule.request.contains(id.as_str()));
    let dependents = [
        mount_target_using(state, id),
        schedule.map(|(id, _)| format!("schedule {}", id.name)),
        balancer.map(|balancer| format!("load balancer {}", balancer.name)),
        service.map(|service| format!("service {}", service.id)),
        task.map(|task| format!("task {}", task.id)),
        first(state, |gateway: &NatGateway| gateway.subnet == *id)?,
        first(state, |endpoint: &VpcEndpoint| {
            endpoint.subnets.contains(id)
        })?,
    ];
    Ok(dependents.into_iter().flatten().next())
}
