//! VPC endpoints. They are stored and carry no traffic, so a request with an endpoint policy is rejected.

use std::collections::BTreeSet;

use roadstead_core::arn::name_id;
use roadstead_core::state::document::vpc::{RouteTable, Subnet, Vpc, VpcEndpoint};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use super::required;
use super::resource::{self, Context, Resource, describe_handler};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::ApiError;
use crate::id;

impl Resource for VpcEndpoint {
    const NOT_FOUND: (&str, &str) = ("InvalidVpcEndpointId.NotFound", "VPC endpoint");
    const FILTERS: FilterPaths = &[
        ("vpc-id", "vpcId"),
        ("vpc-endpoint-id", "vpcEndpointId"),
        ("service-name", "serviceName"),
        ("vpc-endpoint-state", "state"),
        ("vpc-endpoint-type", "vpcEndpointType"),
    ];

    fn fields(&self, context: &Context<'_>) -> Value {
        json!({
            "vpcEndpointId": self.id,
            "vpcEndpointType": self.endpoint_type,
            "vpcId": self.vpc,
            "ownerId": context.state.identity.account,
            "serviceName": self.service,
            "state": "available",
            "privateDnsEnabled": self.private_dns,
            "routeTableIdSet": self.route_tables,
            "subnetIdSet": self.subnets,
            "groupSet": Vec::from_iter(self.security_groups.iter().map(|id| json!({"groupId": id}))),
        })
    }
}

describe_handler!(
    describe,
    DescribeVpcEndpointsRequest,
    VpcEndpoint,
    vpc_endpoint_id,
    "vpcEndpointSet"
);

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateVpcEndpointRequest {
    vpc_id: String,
    service_name: String,
    vpc_endpoint_type: Option<String>,
    private_dns_enabled: bool,
    route_table_id: BTreeSet<String>,
    subnet_id: BTreeSet<String>,
    security_group_id: BTreeSet<String>,
    client_token: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(
    api: &Api,
    request: CreateVpcEndpointRequest,
) -> Result<Value, ApiError> {
    required(&request.service_name, "ServiceName")?;
    let state = api.read().await?;
    for id in &request.route_table_id {
        resource::find::<RouteTable>(&state, id)?;
    }
    for id in &request.subnet_id {
        resource::find::<Subnet>(&state, id)?;
    }
    let endpoint = VpcEndpoint {
        id: id::ec2("vpce", request.client_token.as_deref()),
        tags: tag::initial(request.tag_specification),
        vpc: resource::find::<Vpc>(&state, &request.vpc_id)?.id,
        service: request.service_name,
        endpoint_type: request
            .vpc_endpoint_type
            .unwrap_or_else(|| "Gateway".to_owned()),
        private_dns: request.private_dns_enabled,
        route_tables: request.route_table_id,
        subnets: request.subnet_id,
        security_groups: request.security_group_id,
    };
    Ok(json!({"vpcEndpoint": resource::create(api, endpoint).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyVpcEndpointRequest {
    vpc_endpoint_id: String,
    private_dns_enabled: Option<bool>,
    add_route_table_id: BTreeSet<String>,
    remove_route_table_id: BTreeSet<String>,
    add_subnet_id: BTreeSet<String>,
    remove_subnet_id: BTreeSet<String>,
    add_security_group_id: BTreeSet<String>,
    remove_security_group_id: BTreeSet<String>,
}

pub(super) async fn modify(
    api: &Api,
    request: ModifyVpcEndpointRequest,
) -> Result<Value, ApiError> {
    resource::change::<VpcEndpoint>(api, &request.vpc_endpoint_id, &|_, endpoint| {
        endpoint.private_dns = request.private_dns_enabled.unwrap_or(endpoint.private_dns);
        for (ids, added, removed) in [
            (
                &mut endpoint.route_tables,
                &request.add_route_table_id,
                &request.remove_route_table_id,
            ),
            (
                &mut endpoint.subnets,
                &request.add_subnet_id,
                &request.remove_subnet_id,
            ),
            (
                &mut endpoint.security_groups,
                &request.add_security_group_id,
                &request.remove_security_group_id,
            ),
        ] {
            *ids = ids.difference(removed).chain(added).cloned().collect();
        }
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteVpcEndpointsRequest {
    vpc_endpoint_id: Vec<String>,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteVpcEndpointsRequest,
) -> Result<Value, ApiError> {
    resource::delete_all::<VpcEndpoint>(api, &request.vpc_endpoint_id).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribePrefixListsRequest {
    prefix_list_id: Vec<String>,
    filter: Vec<Filter>,
}

/// The service of each endpoint has an empty prefix list, so that security groups can refer to it.
pub(super) async fn describe_prefix_lists(
    api: &Api,
    request: DescribePrefixListsRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("prefix-list-id", "prefixListId"),
        ("prefix-list-name", "prefixListName"),
    ];
    let endpoints = resource::all::<VpcEndpoint>(&*api.read().await?)?;
    let services = BTreeSet::from_iter(endpoints.into_iter().map(|endpoint| endpoint.service));
    let lists = services
        .iter()
        .map(|service| (format!("pl-{}", name_id(service)), service));
    let lists = lists
        .filter(|(id, _)| request.prefix_list_id.is_empty() || request.prefix_list_id.contains(id));
    let lists = lists
        .map(|(id, service)| json!({"prefixListId": id, "prefixListName": service, "cidrSet": []}));
    Ok(json!({"prefixListSet": filter::select(lists.collect(), &request.filter, FILTERS)?}))
}
