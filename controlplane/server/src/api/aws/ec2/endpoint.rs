//! VPC endpoints. They are stored and carry no traffic, so an endpoint policy is rejected until an admin accepts that.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::difference::VPC_ENDPOINT_POLICIES;
use roadstead_core::state::document::compute::Settings;
use roadstead_core::state::document::vpc::{RouteTable, Subnet, Vpc, VpcEndpoint};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use super::required;
use super::resource::{self, Context, Resource, describe_handler};
use super::stored::{self, response_form, stored_requests, with_settings};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::{ApiError, fault};
use crate::id;

/// The services that have gateway endpoints and prefix lists in every region.
const GATEWAY_SERVICES: [&str; 2] = ["s3", "dynamodb"];

stored_requests! {
    DnsOptions {
        Text: DnsRecordIpType PrivateDnsPreference;
        Texts: PrivateDnsSpecifiedDomain;
        Flag: PrivateDnsOnlyForInboundResolverEndpoint;
    }
}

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
        let fields = json!({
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
            "ipAddressType": "ipv4",
            "serviceRegion": context.state.identity.region,
        });
        with_settings(fields, response_form("", &self.settings.clone().into()))
    }
}

describe_handler!(describe, VpcEndpoint, vpc_endpoint_id, "vpcEndpointSet");

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateVpcEndpointRequest {
    vpc_id: String,
    service_name: String,
    vpc_endpoint_type: Option<String>,
    private_dns_enabled: bool,
    route_table_id: BTreeSet<String>,
    subnet_id: BTreeSet<String>,
    security_group_id: BTreeSet<String>,
    ip_address_type: Option<String>,
    dns_options: Option<DnsOptions>,
    service_region: Option<String>,
    service_network_arn: Option<String>,
    resource_configuration_arn: Option<String>,
    policy_document: Option<String>,
    client_token: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(
    api: &Api,
    request: CreateVpcEndpointRequest,
) -> Result<Value, ApiError> {
    if request.service_network_arn.is_none() && request.resource_configuration_arn.is_none() {
        required(&request.service_name, "ServiceName")?;
    }
    let state = api.read().await?;
    for id in &request.route_table_id {
        resource::find::<RouteTable>(&state, id)?;
    }
    for id in &request.subnet_id {
        resource::find::<Subnet>(&state, id)?;
    }
    let mut endpoint = VpcEndpoint {
        id: id::ec2("vpce", request.client_token.as_deref()),
        tags: tag::initial(request.tag_specification)?,
        vpc: resource::find::<Vpc>(&state, &request.vpc_id)?.id,
        service: request.service_name,
        endpoint_type: request
            .vpc_endpoint_type
            .unwrap_or_else(|| "Gateway".to_owned()),
        private_dns: request.private_dns_enabled,
        route_tables: request.route_table_id,
        subnets: request.subnet_id,
        security_groups: request.security_group_id,
        settings: Settings::new(),
    };
    check_policy(&state, request.policy_document.as_deref())?;
    let settings = json!({
        "PolicyDocument": request.policy_document,
        "IpAddressType": request.ip_address_type,
        "DnsOptions": request.dns_options.map(|DnsOptions(fields)| fields.0),
        "ServiceRegion": request.service_region,
        "ServiceNetworkArn": request.service_network_arn,
        "ResourceConfigurationArn": request.resource_configuration_arn,
    });
    stored::update(&mut endpoint.settings, settings);
    Ok(json!({"vpcEndpoint": resource::create(api, endpoint).await?}))
}

fn check_policy(state: &ClusterState, policy: Option<&str>) -> Result<(), ApiError> {
    if policy.is_none() {
        return Ok(());
    }
    let accepted = state
        .settings
        .require_accepted(&VPC_ENDPOINT_POLICIES, "PolicyDocument");
    accepted.map_err(|message| fault("UnsupportedOperation", message))
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyVpcEndpointRequest {
    vpc_endpoint_id: String,
    private_dns_enabled: Option<bool>,
    ip_address_type: Option<String>,
    dns_options: Option<DnsOptions>,
    policy_document: Option<String>,
    reset_policy: bool,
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
    resource::change::<VpcEndpoint>(api, &request.vpc_endpoint_id, &|state, endpoint| {
        check_policy(state, request.policy_document.as_deref())?;
        let policy = request.policy_document.as_deref().or(request.reset_policy.then_some(""));

        endpoint.private_dns = request.private_dns_enabled.unwrap_or(endpoint.private_dns);
        let dns = request.dns_options.as_ref().map(|DnsOptions(fields)| {
            let old = endpoint.settings.get("DnsOptions").cloned();
            with_settings(old.unwrap_or_else(|| json!({})), fields.0.clone().into())
        });
        let settings = json!({"IpAddressType": request.ip_address_type, "DnsOptions": dns, "PolicyDocument": policy});
        stored::update(&mut endpoint.settings, settings);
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

/// Each service has an empty prefix list, so that security groups can refer to it.
pub(super) async fn describe_prefix_lists(
    api: &Api,
    request: DescribePrefixListsRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("prefix-list-id", "prefixListId"),
        ("prefix-list-name", "prefixListName"),
    ];
    let services = services(&*api.read().await?)?;
    let lists = services
        .iter()
        .map(|service| (format!("pl-{}", name_id(service)), service));
    let lists = lists
        .filter(|(id, _)| request.prefix_list_id.is_empty() || request.prefix_list_id.contains(id));
    let lists = lists
        .map(|(id, service)| json!({"prefixListId": id, "prefixListName": service, "cidrSet": []}));
    Ok(json!({"prefixListSet": filter::select(lists.collect(), &request.filter, FILTERS)?}))
}

pub(super) fn services(state: &ClusterState) -> Result<BTreeSet<String>, ApiError> {
    let region = &state.identity.region;
    let gateways = GATEWAY_SERVICES.map(|name| format!("com.amazonaws.{region}.{name}"));
    let endpoints = resource::all::<VpcEndpoint>(state)?.into_iter();
    let names = endpoints.map(|endpoint| endpoint.service).chain(gateways);
    Ok(names.filter(|name| !name.is_empty()).collect())
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeVpcEndpointServicesRequest {
    service_name: BTreeSet<String>,
    filter: Vec<Filter>,
}

/// An endpoint can name any service, so every requested service exists.
pub(super) async fn describe_services(
    api: &Api,
    request: DescribeVpcEndpointServicesRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("service-name", "serviceName"),
        ("service-type", "serviceType.serviceType"),
    ];
    let (state, mut names) = (api.read().await?, request.service_name);
    crate::convert::within(names.len(), 1000, "ServiceName")?;
    if names.is_empty() {
        names = services(&state)?;
    }
    let details = names.iter().map(|name| {
        let has_gateway = GATEWAY_SERVICES.iter().any(|end| name.ends_with(end));
        let types = has_gateway
            .then_some("Gateway")
            .into_iter()
            .chain(["Interface"]);
        json!({
            "serviceName": name,
            "serviceId": id::ec2("vpce-svc", Some(name)),
            "serviceType": Vec::from_iter(types.map(|name| json!({"serviceType": name}))),
            "serviceRegion": state.identity.region,
        })
    });
    let details = filter::select(details.collect(), &request.filter, FILTERS)?;
    let names = Vec::from_iter(details.iter().map(|service| &service["serviceName"]));
    Ok(json!({"serviceNameSet": names, "serviceDetailSet": details}))
}
