//! Zonal and regional NAT gateways. They are stored, and tasks reach the internet through their host.

use roadstead_core::ClusterState;
use roadstead_core::state::document::vpc::{ElasticIp, NatGateway, Subnet, Vpc};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, invalid};
use super::stored::{self, stored_requests, with_settings};
use super::tag::{self, TagSpecification};
use super::{not_found, zone};
use crate::api::Api;
use crate::convert::within;
use crate::error::ApiError;
use crate::id;

const MAX_ADDRESSES: usize = 100;

impl Resource for NatGateway {
    const NOT_FOUND: (&str, &str) = ("NatGatewayNotFound", "NAT gateway");
    const FILTERS: FilterPaths = &[
        ("nat-gateway-id", "natGatewayId"),
        ("vpc-id", "vpcId"),
        ("subnet-id", "subnetId"),
        ("state", "state"),
    ];

    fn fields(&self, Context { state, zones, .. }: &Context<'_>) -> Value {
        let is_zonal = !self.subnet.is_empty();
        let primary = json!({"allocationId": self.elastic_ip, "privateIp": self.private_ip, "isPrimary": true});
        let addresses = is_zonal.then_some(&primary).into_iter();
        let addresses = addresses.chain(&self.addresses).map(|address| {
            let elastic = address["allocationId"].as_str().and_then(|id| resource::find::<ElasticIp>(state, id).ok());
            let defaults = json!({
                "publicIp": elastic.map(|elastic| elastic.address),
                "availabilityZoneId": address["availabilityZone"].as_str().and_then(|name| zone::id(zones, name)),
                "isPrimary": false,
                "status": "succeeded",
            });
            with_settings(defaults, address.clone())
        });
        let automatic = (!is_zonal).then_some(if self.addresses.is_empty() {
            "enabled"
        } else {
            "disabled"
        });
        json!({
            "natGatewayId": self.id,
            "vpcId": self.vpc,
            "subnetId": is_zonal.then_some(&self.subnet),
            "state": "available",
            "availabilityMode": if is_zonal { "zonal" } else { "regional" },
            "autoProvisionZones": automatic,
            "autoScalingIps": automatic,
            "connectivityType": if is_zonal && self.elastic_ip.is_none() { "private" } else { "public" },
            "natGatewayAddressSet": Vec::from_iter(addresses),
        })
    }
}

describe_handler!(describe, NatGateway, nat_gateway_id, "natGatewaySet");

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateNatGatewayRequest {
    availability_mode: Option<String>,
    vpc_id: String,
    subnet_id: String,
    allocation_id: Option<String>,
    connectivity_type: Option<String>,
    private_ip_address: Option<String>,
    secondary_allocation_id: Vec<String>,
    secondary_private_ip_address: Vec<String>,
    secondary_private_ip_address_count: u32,
    availability_zone_address: Vec<Addresses>,
    client_token: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(api: &Api, request: CreateNatGatewayRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mode = request.availability_mode.as_deref().unwrap_or("zonal");
    let connectivity = request.connectivity_type.as_deref().unwrap_or("public");
    let vpc = match (mode, connectivity, &request.allocation_id) {
        ("regional", "public", None) if request.subnet_id.is_empty() => {
            resource::find::<Vpc>(&state, &request.vpc_id)?.id
        }
        ("zonal", "public", Some(_)) | ("zonal", "private", None) => {
            resource::find::<Subnet>(&state, &request.subnet_id)?.vpc
        }
        _ => {
            return Err(invalid(
                "A zonal NAT gateway is either public with an AllocationId, or private without one. A regional one is public, and has a VpcId but no SubnetId or AllocationId.",
            ));
        }
    };
    resource::describe::<ElasticIp>(&state, request.allocation_id.as_slice(), &[])?;
    let mut gateway = NatGateway {
        id: id::ec2("nat", request.client_token.as_deref()),
        tags: tag::initial(request.tag_specification)?,
        vpc,
        subnet: request.subnet_id,
        elastic_ip: request.allocation_id,
        private_ip: request.private_ip_address,
        addresses: Vec::new(),
    };
    let secondary = Addresses {
        allocation_id: request.secondary_allocation_id,
        private_ip_address: request.secondary_private_ip_address,
        private_ip_address_count: request.secondary_private_ip_address_count,
        ..Addresses::default()
    };
    for addresses in request.availability_zone_address.iter().chain([&secondary]) {
        addresses.add_to(&state, &mut gateway)?;
    }
    Ok(json!({"natGateway": resource::create(api, gateway).await?}))
}

/// Each operation reads the fields that it has in AWS.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Addresses {
    nat_gateway_id: String,
    allocation_id: Vec<String>,
    private_ip_address: Vec<String>,
    private_ip_address_count: u32,
    availability_zone: Option<String>,
    availability_zone_id: Option<String>,
}

impl Addresses {
    fn add_to(&self, state: &ClusterState, gateway: &mut NatGateway) -> Result<(), ApiError> {
        resource::describe::<ElasticIp>(state, &self.allocation_id, &[])?;
        let zone = zone::requested(
            state,
            self.availability_zone.as_deref(),
            self.availability_zone_id.as_deref(),
        )?;
        let mut private = self.private_ip_address.clone();
        if self.private_ip_address_count > 0 {
            let range = resource::find::<Subnet>(state, &gateway.subnet)?.range;
            let is_free = |ip: &String| gateway.addresses.iter().all(|old| old["privateIp"] != *ip);
            let free = range.hosts().rev().map(|ip| ip.to_string()).filter(is_free);
            private.extend(free.take(self.private_ip_address_count as usize));
        }
        let count = private.len().max(self.allocation_id.len());
        within(
            gateway.addresses.len() + count,
            MAX_ADDRESSES,
            "The address list",
        )?;
        for index in 0..count {
            let id = self.allocation_id.get(index);
            let association = id.map(|id| id.replace("eipalloc", "eipassoc"));
            let address = json!({"allocationId": id, "associationId": association, "privateIp": private.get(index), "availabilityZone": zone});
            gateway.addresses.retain(|old| *old != address);
            gateway.addresses.push(address);
        }
        Ok(())
    }
}

pub(super) async fn add_addresses(api: &Api, request: Addresses) -> Result<Value, ApiError> {
    let id = &request.nat_gateway_id;
    resource::change(api, id, &|state, gateway| request.add_to(state, gateway)).await?;
    let gateway = resource::describe_one::<NatGateway>(&api.newest(), id)?;
    Ok(json!({"natGatewayId": id, "natGatewayAddressSet": gateway["natGatewayAddressSet"]}))
}

stored_requests! {
    Removal { Text: NatGatewayId; Texts: AssociationId PrivateIpAddress; Number: MaxDrainDurationSeconds; }
}

pub(super) async fn remove_addresses(api: &Api, request: Removal) -> Result<Value, ApiError> {
    let id = request.0.text("NatGatewayId");
    let names = ["AssociationId", "PrivateIpAddress"].map(|field| request.0.list(field));
    resource::change(api, id, &|_, NatGateway { addresses, .. }| {
        for name in names.iter().copied().flatten().filter_map(Value::as_str) {
            let is_named = |old: &Value| old["associationId"] == name || old["privateIp"] == name;
            let unknown = || not_found("InvalidParameter", "secondary address", name);
            addresses.remove(addresses.iter().position(is_named).ok_or_else(unknown)?);
        }
        Ok(())
    })
    .await?;
    Ok(json!({"natGatewayId": id}))
}

pub(super) async fn delete(api: &Api, request: Removal) -> Result<Value, ApiError> {
    let id = request.0.text("NatGatewayId");
    resource::delete::<NatGateway>(api, id, |_, _| Ok(None)).await?;
    Ok(json!({"natGatewayId": id}))
}
