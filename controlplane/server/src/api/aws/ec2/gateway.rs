//! Internet and egress-only gateways. They are stored, and tasks reach the internet through their host.

use roadstead_core::state::document::vpc::{EgressOnlyGateway, InternetGateway, Vpc};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, CreateInVpcRequest, Resource, describe_handler};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::{ApiError, already_exists, not_found};
use crate::id;

impl Resource for InternetGateway {
    const NOT_FOUND: (&str, &str) = ("InvalidInternetGatewayID.NotFound", "internetGateway ID");
    const FILTERS: FilterPaths = &[
        ("internet-gateway-id", "internetGatewayId"),
        ("attachment.vpc-id", "attachmentSet.vpcId"),
        ("attachment.state", "attachmentSet.state"),
    ];

    fn fields(&self, context: &Context<'_>) -> Value {
        let attachments = self
            .vpc
            .iter()
            .map(|vpc| json!({"vpcId": vpc, "state": "available"}));
        json!({
            "internetGatewayId": self.id,
            "ownerId": context.state.identity.account,
            "attachmentSet": Vec::from_iter(attachments),
        })
    }
}

describe_handler!(
    describe_internet,
    InternetGateway,
    internet_gateway_id,
    "internetGatewaySet"
);

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateInternetGatewayRequest {
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create_internet(
    api: &Api,
    request: CreateInternetGatewayRequest,
) -> Result<Value, ApiError> {
    let gateway = InternetGateway {
        id: id::ec2("igw", None),
        tags: tag::initial(request.tag_specification)?,
        vpc: None,
    };
    Ok(json!({"internetGateway": resource::create(api, gateway).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct InternetGatewayRequest {
    internet_gateway_id: String,
    vpc_id: String,
}

pub(super) async fn attach(api: &Api, request: InternetGatewayRequest) -> Result<Value, ApiError> {
    resource::change::<InternetGateway>(api, &request.internet_gateway_id, &|state, gateway| {
        match gateway
            .vpc
            .replace(resource::find::<Vpc>(state, &request.vpc_id)?.id)
        {
            Some(vpc) => Err(already_exists(
                "Resource.AlreadyAssociated",
                format!("{} is already attached to {vpc}", gateway.id),
            )),
            None => Ok(()),
        }
    })
    .await
}

pub(super) async fn detach(api: &Api, request: InternetGatewayRequest) -> Result<Value, ApiError> {
    resource::change::<InternetGateway>(api, &request.internet_gateway_id, &|_, gateway| {
        let detached = gateway.vpc.take_if(|vpc| *vpc == request.vpc_id);
        detached.map(drop).ok_or_else(|| {
            not_found(
                "Gateway.NotAttached",
                format!("{} is not attached to {}", gateway.id, request.vpc_id),
            )
        })
    })
    .await
}

pub(super) async fn delete_internet(
    api: &Api,
    request: InternetGatewayRequest,
) -> Result<Value, ApiError> {
    resource::delete::<InternetGateway>(api, &request.internet_gateway_id, |_, gateway| {
        Ok(gateway.vpc.clone())
    })
    .await
}

impl Resource for EgressOnlyGateway {
    const NOT_FOUND: (&str, &str) = ("InvalidGatewayID.NotFound", "gateway ID");
    const FILTERS: FilterPaths = &[];

    fn fields(&self, _: &Context<'_>) -> Value {
        json!({"egressOnlyInternetGatewayId": self.id, "attachmentSet": [{"vpcId": self.vpc, "state": "attached"}]})
    }
}

describe_handler!(
    describe_egress_only,
    EgressOnlyGateway,
    egress_only_internet_gateway_id,
    "egressOnlyInternetGatewaySet"
);

pub(super) async fn create_egress_only(
    api: &Api,
    request: CreateInVpcRequest,
) -> Result<Value, ApiError> {
    let gateway = EgressOnlyGateway {
        id: id::ec2("eigw", request.client_token.as_deref()),
        vpc: resource::find::<Vpc>(&*api.read().await?, &request.vpc_id)?.id,
        tags: tag::initial(request.tag_specification)?,
    };
    Ok(json!({"egressOnlyInternetGateway": resource::create(api, gateway).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteEgressOnlyGatewayRequest {
    egress_only_internet_gateway_id: String,
}

pub(super) async fn delete_egress_only(
    api: &Api,
    request: DeleteEgressOnlyGatewayRequest,
) -> Result<Value, ApiError> {
    resource::delete::<EgressOnlyGateway>(api, &request.egress_only_internet_gateway_id, |_, _| {
        Ok(None)
    })
    .await?;
    Ok(json!({"returnCode": true}))
}
