//! Route tables. They are stored, and tasks use the routes of their host.

use ipnet::IpNet;
use roadstead_core::ClusterState;
use roadstead_core::state::document::vpc::{
    EgressOnlyGateway, InternetGateway, NatGateway, RouteTable, Subnet, Vpc, derived_id,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{
    self, Context, CreateInVpcRequest, Resource, association_id, describe_handler, first, invalid,
    parse_range,
};
use super::stored::{self, response_form, stored_requests};
use super::{not_found, tag};
use crate::api::Api;
use crate::error::{ApiError, already_exists};
use crate::id;

/// The prefix of a target's ID, and its field in a request. A VPC endpoint is not a valid target, because it would be a firewall.
const TARGETS: [(&str, &str); 11] = [
    ("igw-", "GatewayId"),
    ("nat-", "NatGatewayId"),
    ("eigw-", "EgressOnlyInternetGatewayId"),
    ("eni-", "NetworkInterfaceId"),
    ("i-", "InstanceId"),
    ("tgw-", "TransitGatewayId"),
    ("pcx-", "VpcPeeringConnectionId"),
    ("lgw-", "LocalGatewayId"),
    ("cagw-", "CarrierGatewayId"),
    ("arn:aws:networkmanager:", "CoreNetworkArn"),
    ("arn:aws:odb:", "OdbNetworkArn"),
];
const DESTINATIONS: [&str; 3] = [
    "DestinationCidrBlock",
    "DestinationIpv6CidrBlock",
    "DestinationPrefixListId",
];

impl Resource for RouteTable {
    const NOT_FOUND: (&str, &str) = ("InvalidRouteTableID.NotFound", "routeTable ID");
    const FILTERS: FilterPaths = &[
        ("vpc-id", "vpcId"),
        ("route-table-id", "routeTableId"),
        ("association.main", "associationSet.main"),
        ("association.subnet-id", "associationSet.subnetId"),
        (
            "association.route-table-association-id",
            "associationSet.routeTableAssociationId",
        ),
        (
            "route.destination-cidr-block",
            "routeSet.destinationCidrBlock",
        ),
        ("route.gateway-id", "routeSet.gatewayId"),
        ("route.nat-gateway-id", "routeSet.natGatewayId"),
    ];

    fn implicit(state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        let main = |vpc: Vpc| Self {
            id: derived_id("rtb", &vpc.id),
            vpc: vpc.id,
            ..Self::default()
        };
        Ok(resource::all(state)?.into_iter().map(main).collect())
    }

    fn fields(&self, Context { state, subnets, .. }: &Context<'_>) -> Value {
        let vpc = resource::find::<Vpc>(state, &self.vpc);
        let local = vpc
            .iter()
            .flat_map(Vpc::ranges)
            .map(|range| describe_route(&range.to_string(), "local", "CreateRouteTable"));
        let routes = self
            .routes
            .iter()
            .map(|(range, target)| describe_route(range, target, "CreateRoute"));
        let subnets = subnets
            .iter()
            .filter(|subnet| subnet.route_table.as_ref() == Some(&self.id));
        let main = (self.id == derived_id("rtb", &self.vpc)).then_some(None);
        let associations = subnets.map(|subnet| Some(&subnet.id)).chain(main).map(|subnet| {
            json!({
                "routeTableAssociationId": association_id("rtb", subnet.unwrap_or(&self.vpc), &self.id),
                "routeTableId": self.id,
                "subnetId": subnet,
                "main": subnet.is_none(),
                "associationState": {"state": "associated"},
            })
        });
        json!({
            "routeTableId": self.id,
            "vpcId": self.vpc,
            "ownerId": state.identity.account,
            "routeSet": Vec::from_iter(local.chain(routes)),
            "associationSet": Vec::from_iter(associations),
        })
    }
}

fn describe_route(range: &str, target: &str, origin: &str) -> Value {
    let [ipv4, ipv6, prefix_list] = DESTINATIONS;
    let destination = match range.parse() {
        Ok(IpNet::V4(_)) => ipv4,
        Ok(IpNet::V6(_)) => ipv6,
        Err(_) => prefix_list,
    };
    let field = TARGETS
        .iter()
        .find(|(prefix, _)| target.starts_with(prefix))
        .map_or("GatewayId", |(_, field)| field);
    let route = json!({destination: range, field: target, "Origin": origin, "State": "active"});
    response_form("", &route)
}

describe_handler!(describe, RouteTable, route_table_id, "routeTableSet");

pub(super) async fn create(api: &Api, request: CreateInVpcRequest) -> Result<Value, ApiError> {
    let table = RouteTable {
        id: id::ec2("rtb", request.client_token.as_deref()),
        vpc: resource::find::<Vpc>(&*api.read().await?, &request.vpc_id)?.id,
        tags: tag::initial(request.tag_specification)?,
        ..RouteTable::default()
    };
    Ok(json!({"routeTable": resource::create(api, table).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteRouteTableRequest {
    route_table_id: String,
}

pub(super) async fn delete(api: &Api, request: DeleteRouteTableRequest) -> Result<Value, ApiError> {
    resource::delete::<RouteTable>(api, &request.route_table_id, |state, table| {
        first(state, |subnet: &Subnet| {
            subnet.route_table.as_ref() == Some(&table.id)
        })
    })
    .await
}

stored_requests! {
    RouteRequest {
        Text: RouteTableId DestinationCidrBlock DestinationIpv6CidrBlock DestinationPrefixListId GatewayId NatGatewayId
            EgressOnlyInternetGatewayId NetworkInterfaceId InstanceId TransitGatewayId VpcPeeringConnectionId LocalGatewayId
            CarrierGatewayId CoreNetworkArn OdbNetworkArn;
    }
}

impl RouteRequest {
    fn destination(&self) -> Result<String, ApiError> {
        match DESTINATIONS.map(|field| self.0.text(field)) {
            ["", "", list] if list.starts_with("pl-") => Ok(list.to_owned()),
            [range, "", ""] | ["", range, ""] if !range.is_empty() => {
                Ok(parse_range::<IpNet>(range)?.to_string())
            }
            _ => Err(invalid("A route needs exactly one destination")),
        }
    }

    fn target(&self, state: &ClusterState) -> Result<String, ApiError> {
        let mut targets = Vec::from(TARGETS.map(|(prefix, field)| (prefix, self.0.text(field))));
        targets.retain(|(_, id)| !id.is_empty());
        match targets[..] {
            // As in AWS, `GatewayId` also takes a NAT gateway or a VPN gateway.
            [("igw-" | "nat-", id)] if id.starts_with("nat-") => {
                Ok(resource::find::<NatGateway>(state, id)?.id)
            }
            [("igw-", id)] if id.starts_with("vgw-") => Ok(id.to_owned()),
            [("igw-", id)] => Ok(resource::find::<InternetGateway>(state, id)?.id),
            [("eigw-", id)] => Ok(resource::find::<EgressOnlyGateway>(state, id)?.id),
            // Roadstead does not manage the other types.
            [(prefix, id)] if id.starts_with(prefix) => Ok(id.to_owned()),
            _ => Err(invalid("A route needs exactly one valid target ID")),
        }
    }
}

pub(super) async fn create_route(api: &Api, request: RouteRequest) -> Result<Value, ApiError> {
    let destination = request.destination()?;
    resource::change::<RouteTable>(api, request.0.text("RouteTableId"), &|state, table| {
        let target = request.target(state)?;
        match table.routes.insert(destination.clone(), target.clone()) {
            Some(old) if old != target => Err(already_exists(
                "RouteAlreadyExists",
                format!("The route to {destination} already exists"),
            )),
            _ => Ok(()),
        }
    })
    .await
}

pub(super) async fn replace_route(api: &Api, request: RouteRequest) -> Result<Value, ApiError> {
    let destination = request.destination()?;
    resource::change::<RouteTable>(api, request.0.text("RouteTableId"), &|state, table| {
        let old = table
            .routes
            .insert(destination.clone(), request.target(state)?);
        old.map(drop).ok_or_else(|| no_route(&destination))
    })
    .await
}

pub(super) async fn delete_route(api: &Api, request: RouteRequest) -> Result<Value, ApiError> {
    let destination = request.destination()?;
    resource::change::<RouteTable>(api, request.0.text("RouteTableId"), &|_, table| {
        table
            .routes
            .remove(&destination)
            .map(drop)
            .ok_or_else(|| no_route(&destination))
    })
    .await
}

fn no_route(destination: &str) -> ApiError {
    not_found("InvalidRoute.NotFound", "route", destination)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AssociationRequest {
    route_table_id: String,
    subnet_id: String,
    association_id: String,
}

pub(super) async fn associate(api: &Api, request: AssociationRequest) -> Result<Value, ApiError> {
    let subnet: Subnet = resource::find(&*api.read().await?, &request.subnet_id)?;
    if let Some(other) = subnet
        .route_table
        .filter(|table| *table != request.route_table_id)
    {
        return Err(already_exists(
            "Resource.AlreadyAssociated",
            format!("{} is already associated with {other}", subnet.id),
        ));
    }
    Ok(json!({"associationId": set_table(api, &subnet.id, &request.route_table_id).await?}))
}

pub(super) async fn replace_association(
    api: &Api,
    request: AssociationRequest,
) -> Result<Value, ApiError> {
    let subnet = associated_subnet(&*api.read().await?, &request.association_id)?;
    Ok(json!({"newAssociationId": set_table(api, &subnet, &request.route_table_id).await?}))
}

pub(super) async fn disassociate(
    api: &Api,
    request: AssociationRequest,
) -> Result<Value, ApiError> {
    let subnet = associated_subnet(&*api.read().await?, &request.association_id)?;
    resource::change::<Subnet>(api, &subnet, &|_, subnet| {
        subnet.route_table = None;
        Ok(())
    })
    .await
}

/// Returns the ID of the new association.
async fn set_table(api: &Api, subnet: &str, table: &str) -> Result<String, ApiError> {
    resource::change::<Subnet>(api, subnet, &|state, subnet| {
        if resource::find::<RouteTable>(state, table)?.vpc != subnet.vpc {
            return Err(invalid(format!(
                "{table} and {} are in different VPCs",
                subnet.id
            )));
        }
        subnet.route_table = Some(table.to_owned());
        Ok(())
    })
    .await?;
    Ok(association_id("rtb", subnet, table))
}

fn associated_subnet(state: &ClusterState, id: &str) -> Result<String, ApiError> {
    let subnet = first(state, |subnet: &Subnet| {
        subnet
            .route_table
            .as_ref()
            .is_some_and(|table| association_id("rtb", &subnet.id, table) == id)
    })?;
    subnet.ok_or_else(|| not_found("InvalidAssociationID.NotFound", "subnet association", id))
}
