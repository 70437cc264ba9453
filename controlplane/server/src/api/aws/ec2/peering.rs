//! Peering connections between two VPCs of this control plane.

use roadstead_core::ClusterState;
use roadstead_core::state::document::vpc::{PeeringConnection, PeeringSide, Vpc};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, invalid};
use super::tag::{self, TagSpecification};
use super::vpc::overlap;
use crate::api::Api;
use crate::error::ApiError;
use crate::id;

impl Resource for PeeringConnection {
    const NOT_FOUND: (&str, &str) = (
        "InvalidVpcPeeringConnectionID.NotFound",
        "VPC peering connection",
    );
    const FILTERS: FilterPaths = &[
        ("vpc-peering-connection-id", "vpcPeeringConnectionId"),
        ("status-code", "status.code"),
        ("requester-vpc-info.vpc-id", "requesterVpcInfo.vpcId"),
        (
            "requester-vpc-info.cidr-block",
            "requesterVpcInfo.cidrBlock",
        ),
        ("accepter-vpc-info.vpc-id", "accepterVpcInfo.vpcId"),
        ("accepter-vpc-info.cidr-block", "accepterVpcInfo.cidrBlock"),
    ];

    fn fields(&self, Context { state, .. }: &Context<'_>) -> Value {
        let status = if self.is_accepted {
            "active"
        } else {
            "pending-acceptance"
        };
        json!({
            "vpcPeeringConnectionId": self.id,
            "status": {"code": status, "message": status},
            "requesterVpcInfo": describe_side(state, &self.requester),
            "accepterVpcInfo": describe_side(state, &self.accepter),
        })
    }
}

fn describe_side(state: &ClusterState, side: &PeeringSide) -> Value {
    let vpc = resource::find::<Vpc>(state, &side.vpc).ok();
    let ranges = vpc
        .iter()
        .flat_map(Vpc::ranges)
        .map(|range| json!({"cidrBlock": range}));
    json!({
        "vpcId": side.vpc,
        "ownerId": state.identity.account,
        "region": state.identity.region,
        "cidrBlock": vpc.as_ref().map(|vpc| vpc.range),
        "cidrBlockSet": Vec::from_iter(ranges),
        "peeringOptions": {"allowDnsResolutionFromRemoteVpc": side.resolves_names},
    })
}

describe_handler!(
    describe,
    PeeringConnection,
    vpc_peering_connection_id,
    "vpcPeeringConnectionSet"
);

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreatePeeringRequest {
    vpc_id: String,
    peer_vpc_id: String,
    peer_owner_id: Option<String>,
    peer_region: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(api: &Api, request: CreatePeeringRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let is_local = request
        .peer_owner_id
        .is_none_or(|account| account == state.identity.account)
        && request
            .peer_region
            .is_none_or(|region| region == state.identity.region);
    if !is_local {
        return Err(invalid(
            "A VPC can be peered only with another VPC of this control plane. Tasks reach other networks through their host, so remove the connection.",
        ));
    }

    // A security group rule for a range could otherwise match the wrong VPC's tasks.
    let requester: Vpc = resource::find(&state, &request.vpc_id)?;
    let accepter: Vpc = resource::find(&state, &request.peer_vpc_id)?;
    if requester
        .ranges()
        .any(|own| accepter.ranges().any(|other| overlap(*own, *other)))
    {
        return Err(invalid(format!(
            "The address ranges of {} and {} overlap",
            requester.id, accepter.id
        )));
    }

    let side = |vpc: Vpc| PeeringSide {
        vpc: vpc.id,
        resolves_names: false,
    };
    let connection = PeeringConnection {
        id: id::ec2("pcx", None),
        tags: tag::initial(request.tag_specification)?,
        requester: side(requester),
        accepter: side(accepter),
        is_accepted: false,
    };
    Ok(json!({"vpcPeeringConnection": resource::create(api, connection).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PeeringRequest {
    vpc_peering_connection_id: String,
}

pub(super) async fn accept(api: &Api, request: PeeringRequest) -> Result<Value, ApiError> {
    let id = &request.vpc_peering_connection_id;
    resource::change::<PeeringConnection>(api, id, &|_, connection| {
        connection.is_accepted = true;
        Ok(())
    })
    .await?;
    Ok(
        json!({"vpcPeeringConnection": resource::describe_one::<PeeringConnection>(&api.newest(), id)?}),
    )
}

pub(super) async fn delete(api: &Api, request: PeeringRequest) -> Result<Value, ApiError> {
    resource::delete::<PeeringConnection>(api, &request.vpc_peering_connection_id, |_, _| Ok(None))
        .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyPeeringRequest {
    vpc_peering_connection_id: String,
    requester_peering_connection_options: PeeringOptions,
    accepter_peering_connection_options: PeeringOptions,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PeeringOptions {
    allow_dns_resolution_from_remote_vpc: Option<bool>,
}

pub(super) async fn modify(api: &Api, request: ModifyPeeringRequest) -> Result<Value, ApiError> {
    resource::change::<PeeringConnection>(
        api,
        &request.vpc_peering_connection_id,
        &|_, connection| {
            for (side, options) in [
                (
                    &mut connection.requester,
                    &request.requester_peering_connection_options,
                ),
                (
                    &mut connection.accepter,
                    &request.accepter_peering_connection_options,
                ),
            ] {
                side.resolves_names = options
                    .allow_dns_resolution_from_remote_vpc
                    .unwrap_or(side.resolves_names);
            }
            Ok(())
        },
    )
    .await
}
