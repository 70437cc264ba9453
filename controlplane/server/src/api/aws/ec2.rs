//! Amazon EC2 as far as clients of Amazon ECS ask for it: one network, with a subnet for each availability zone, and security groups.
//! Nobody calls it by gRPC: its messages are here, with the names that they have in its XML.

mod filter;
pub(in crate::api) mod security_group;
mod tag;
mod vpc;

use std::collections::BTreeSet;

use roadstead_core::arn::name_id;
use roadstead_core::document::security_group::NETWORK;
use roadstead_core::{ClusterState, Rejection};
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use crate::api::{Api, operations};
use crate::error::Refusal;
use filter::{Filter, fits};
use security_group::rule;

operations! {
    [aws(Ec2)] {
        DescribeVpcs: vpc::describe, read(InAnyCluster(Viewer));
        DescribeVpcAttribute: vpc::describe_attribute, read(InAnyCluster(Viewer));
        DescribeSubnets: describe_subnets, read(InAnyCluster(Viewer));
        DescribeAvailabilityZones: describe_zones, read(InAnyCluster(Viewer));
        DescribeRouteTables: describe_route_tables, read(InAnyCluster(Viewer));
        DescribeNetworkInterfaces: describe_network_interfaces, read(InAnyCluster(Viewer));
        CreateSecurityGroup: security_group::create, write(Global(Operator));
        DescribeSecurityGroups: security_group::describe, read(InAnyCluster(Viewer)).on(&[on::security_group]);
        DescribeSecurityGroupRules: rule::describe_rules, read(InAnyCluster(Viewer));
        AuthorizeSecurityGroupIngress: rule::authorize_ingress, write(Global(Operator)).on(&[on::security_group]);
        AuthorizeSecurityGroupEgress: rule::authorize_egress, write(Global(Operator)).on(&[on::security_group]);
        RevokeSecurityGroupIngress: rule::revoke_ingress, write(Global(Operator)).on(&[on::security_group]);
        RevokeSecurityGroupEgress: rule::revoke_egress, write(Global(Operator)).on(&[on::security_group]);
        ModifySecurityGroupRules: rule::modify, write(Global(Operator)).on(&[on::security_group]);
        UpdateSecurityGroupRuleDescriptionsIngress: rule::describe_ingress,
            write(Global(Operator)).on(&[on::security_group]);
        UpdateSecurityGroupRuleDescriptionsEgress: rule::describe_egress,
            write(Global(Operator)).on(&[on::security_group]);
        DeleteSecurityGroup: security_group::delete, write(Global(Operator)).on(&[on::security_group]);
        CreateTags: tag::create, write(Global(Operator)).on(&[on::security_group]);
        DeleteTags: tag::delete, write(Global(Operator)).on(&[on::security_group]);
    }
}

/// Files choose the first two or three; every region has them.
const ZONES: [char; 3] = ['a', 'b', 'c'];

/// A subnet, which stands for an availability zone.
pub(in crate::api) struct Zone {
    pub(in crate::api) name: String,
    pub(in crate::api) subnet: String,
    /// Its place in the network.
    number: usize,
    /// A host's zone that is also one of the usual zones of the client's region. Its subnet is valid, but not listed.
    is_duplicate: bool,
}

/// Returns the network's id, which is always the same.
pub(in crate::api) fn network(state: &ClusterState) -> String {
    format!("vpc-0{}", name_id(&state.identity.control_plane_id))
}

/// Returns the zones of the region and those that hosts are in. A subnet has the same ID in every region.
pub(in crate::api) fn zones(state: &ClusterState) -> Vec<Zone> {
    let [usual, home] = [state.identity.region.as_str(), state.home_region()]
        .map(|region| ZONES.map(|letter| format!("{region}{letter}")));
    let hosts = state.container_instances.values();
    let named = hosts.filter_map(|host| host.attribute("ecs.availability-zone"));
    let own: BTreeSet<&str> = named.filter(|name| !name.is_empty()).collect();
    let own = own.into_iter().map(str::to_owned);
    let own = own.filter(|name| !home.contains(name)).collect::<Vec<_>>();
    let all = usual.iter().zip(&home).chain(own.iter().zip(&own));
    let zone = |(number, (name, key)): (usize, (&String, &String))| Zone {
        subnet: format!("subnet-0{}", name_id(key)),
        name: name.clone(),
        number,
        is_duplicate: number >= ZONES.len() && usual.contains(name),
    };
    all.enumerate().map(zone).collect()
}

/// Returns whether there is a security group with this id.
pub(in crate::api) fn has_security_group(state: &ClusterState, id: &str) -> Result<bool, Refusal> {
    security_group::exists(state, id)
}

/// Refuses something that is not there, with the code that Amazon EC2 has for it.
fn not_found(code: &str, what: &str, id: &str) -> Refusal {
    Fault::new(code, format!("The {what} '{id}' does not exist")).into()
}

/// What lists of Amazon EC2 are asked with. They come whole, so that there is no next page.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeSubnetsRequest {
    subnet_id: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "MaxResults")]
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Subnet {
    subnet_id: String,
    subnet_arn: String,
    vpc_id: String,
    owner_id: String,
    state: &'static str,
    cidr_block: String,
    available_ip_address_count: u32,
    availability_zone: String,
    availability_zone_id: String,
    default_for_az: bool,
    map_public_ip_on_launch: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribeSubnetsResponse {
    subnet_set: Vec<Subnet>,
}

async fn describe_subnets(
    api: &Api,
    request: DescribeSubnetsRequest,
) -> Result<DescribeSubnetsResponse, Refusal> {
    let state = api.read().await?;
    let (zones, vpc) = (zones(&state), network(&state));
    let unknown = |id: &&String| zones.iter().all(|zone| zone.subnet != **id);
    if let Some(id) = request.subnet_id.iter().find(unknown) {
        return Err(not_found("InvalidSubnetID.NotFound", "subnet ID", id));
    }
    let mut subnet_set = Vec::new();
    for zone in zones
        .into_iter()
        .filter(|zone| !zone.is_duplicate || request.subnet_id.contains(&zone.subnet))
    {
        let cidr_block = format!("172.31.{}.0/20", zone.number % 16 * 16);
        let is_named = request.subnet_id.is_empty() || request.subnet_id.contains(&zone.subnet);
        let fits = fits(&request.filter, |name| {
            Some(match name {
                "vpc-id" => vec![vpc.clone()],
                "subnet-id" => vec![zone.subnet.clone()],
                "availability-zone" | "availabilityZone" => vec![zone.name.clone()],
                "availability-zone-id" => vec![zone_id(&zone)],
                "default-for-az" | "defaultForAz" => vec!["true".to_owned()],
                "map-public-ip-on-launch" => vec!["true".to_owned()],
                "state" => vec!["available".to_owned()],
                "cidr-block" | "cidr" | "cidrBlock" => vec![cidr_block.clone()],
                _ => return None,
            })
        })?;
        if !fits || !is_named {
            continue;
        }
        let arn = format!("subnet/{}", zone.subnet);
        subnet_set.push(Subnet {
            subnet_arn: state.arns().of("ec2", &arn),
            availability_zone_id: zone_id(&zone),
            subnet_id: zone.subnet,
            vpc_id: vpc.clone(),
            owner_id: state.identity.account.clone(),
            state: "available",
            cidr_block,
            available_ip_address_count: 4091,
            availability_zone: zone.name,
            default_for_az: true,
            map_public_ip_on_launch: true,
        });
    }
    Ok(DescribeSubnetsResponse { subnet_set })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeAvailabilityZonesRequest {
    zone_name: Vec<String>,
    zone_id: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "AllAvailabilityZones")]
    _all: Option<bool>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct AvailabilityZone {
    zone_name: String,
    zone_id: String,
    zone_state: &'static str,
    zone_type: &'static str,
    region_name: String,
    group_name: String,
    network_border_group: String,
    opt_in_status: &'static str,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribeAvailabilityZonesResponse {
    availability_zone_info: Vec<AvailabilityZone>,
}

async fn describe_zones(
    api: &Api,
    request: DescribeAvailabilityZonesRequest,
) -> Result<DescribeAvailabilityZonesResponse, Refusal> {
    let state = api.read().await?;
    let region = &state.identity.region;
    let mut availability_zone_info = Vec::new();
    for zone in zones(&state).into_iter().filter(|zone| !zone.is_duplicate) {
        let named = |names: &[String], own: &String| names.is_empty() || names.contains(own);
        let fits = fits(&request.filter, |name| {
            Some(match name {
                "zone-name" => vec![zone.name.clone()],
                "zone-id" => vec![zone_id(&zone)],
                "state" => vec!["available".to_owned()],
                "region-name" | "group-name" => vec![region.clone()],
                "opt-in-status" => vec!["opt-in-not-required".to_owned()],
                "zone-type" => vec!["availability-zone".to_owned()],
                _ => return None,
            })
        })?;
        if !fits
            || !named(&request.zone_name, &zone.name)
            || !named(&request.zone_id, &zone_id(&zone))
        {
            continue;
        }
        availability_zone_info.push(AvailabilityZone {
            zone_id: zone_id(&zone),
            zone_name: zone.name,
            zone_state: "available",
            zone_type: "availability-zone",
            region_name: region.clone(),
            group_name: region.clone(),
            network_border_group: region.clone(),
            opt_in_status: "opt-in-not-required",
        });
    }
    Ok(DescribeAvailabilityZonesResponse {
        availability_zone_info,
    })
}

fn zone_id(zone: &Zone) -> String {
    format!("az{}", zone.number + 1)
}

/// There are none: one network leads everywhere.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeRouteTablesRequest {
    #[serde(rename = "Filter")]
    _filter: Vec<Filter>,
    #[serde(rename = "RouteTableId")]
    _route_table_id: Vec<String>,
    #[serde(rename = "MaxResults")]
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribeRouteTablesResponse {
    route_table_set: [(); 0],
}

async fn describe_route_tables(
    _api: &Api,
    _request: DescribeRouteTablesRequest,
) -> Result<DescribeRouteTablesResponse, Refusal> {
    Ok(DescribeRouteTablesResponse {
        route_table_set: [],
    })
}

/// There are none that a security group could hold back.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeNetworkInterfacesRequest {
    #[serde(rename = "Filter")]
    _filter: Vec<Filter>,
    #[serde(rename = "NetworkInterfaceId")]
    _network_interface_id: Vec<String>,
    #[serde(rename = "MaxResults")]
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribeNetworkInterfacesResponse {
    network_interface_set: [(); 0],
}

async fn describe_network_interfaces(
    _api: &Api,
    _request: DescribeNetworkInterfacesRequest,
) -> Result<DescribeNetworkInterfacesResponse, Refusal> {
    Ok(DescribeNetworkInterfacesResponse {
        network_interface_set: [],
    })
}

/// Refuses a name that is not there.
fn required(text: &str, member: &str) -> Result<(), Rejection> {
    if text.is_empty() {
        let text = format!("The request must contain the parameter {member}");
        return Err(Rejection::invalid(text));
    }
    Ok(())
}
