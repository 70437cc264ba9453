//! Subnets and security groups of a load balancer. Subnets select its VPC, but every node serves every listener.

use roadstead_core::network::vpc::check_one_vpc;
use roadstead_core::state::document::security_group;
use roadstead_core::state::document::vpc::Subnet;
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::elb::{SetSecurityGroupsRequest, SetSecurityGroupsResponse};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{change, zones};
use crate::api::Api;
use crate::api::aws::ec2;
use crate::convert::name;
use crate::error::{ApiError, fault, not_found};

/// Rejects unknown subnets and security groups.
pub(super) fn check(state: &ClusterState, settings: &LoadBalancerSettings) -> Result<(), ApiError> {
    let unknown = |id: &&String| ec2::resource::find::<Subnet>(state, id).is_err();
    if let Some(subnet) = settings.subnets.iter().find(unknown) {
        let text = format!("The subnet ID '{subnet}' does not exist");
        return Err(not_found("SubnetNotFound", text));
    }
    for group in &settings.security_groups {
        if security_group::find(state, group)?.is_none() {
            let text = format!("The security group '{group}' does not exist");
            return Err(fault("InvalidSecurityGroup", text));
        }
    }
    Ok(())
}

/// Validates `IpAddressType`.
pub(super) fn ip_address_type(given: Option<String>) -> Result<Option<String>, Rejection> {
    const KNOWN: [&str; 3] = ["ipv4", "dualstack", "dualstack-without-public-ipv4"];
    match given {
        Some(other) if !KNOWN.contains(&other.as_str()) => Err(Rejection::validation(format!(
            "IpAddressType '{other}' is unknown; use one of {}",
            KNOWN.join(", ")
        ))),
        given => Ok(given),
    }
}

pub(super) async fn set_security_groups(
    api: &Api,
    request: SetSecurityGroupsRequest,
) -> Result<SetSecurityGroupsResponse, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let wanted = LoadBalancerSettings {
        security_groups: request.security_groups,
        ..LoadBalancerSettings::default()
    };
    check(&*api.read().await?, &wanted)?;
    let settings = change(api, &name, |state, settings| {
        check_one_vpc(state, &settings.subnets, &wanted.security_groups)?;
        settings.security_groups.clone_from(&wanted.security_groups);
        settings.enforces_security_groups = !wanted.security_groups.is_empty();
        Ok(())
    });
    Ok(SetSecurityGroupsResponse {
        security_group_ids: settings.await?.security_groups,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SubnetMapping {
    subnet_id: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SetSubnetsRequest {
    load_balancer_arn: Option<String>,
    subnets: Vec<String>,
    subnet_mappings: Vec<SubnetMapping>,
}

pub(super) async fn set_subnets(api: &Api, request: SetSubnetsRequest) -> Result<Value, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let mut subnets = request.subnets;
    let mapped = request.subnet_mappings.into_iter();
    subnets.extend(mapped.map(|mapping| mapping.subnet_id));
    let wanted = LoadBalancerSettings {
        subnets,
        ..LoadBalancerSettings::default()
    };
    check(&*api.read().await?, &wanted)?;
    let settings = change(api, &name, |state, settings| {
        check_one_vpc(state, &wanted.subnets, &settings.security_groups)?;
        settings.subnets.clone_from(&wanted.subnets);
        Ok(())
    });
    let settings = settings.await?;
    Ok(json!({"AvailabilityZones": zones(&api.newest(), &settings.subnets)}))
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SetIpAddressTypeRequest {
    load_balancer_arn: Option<String>,
    ip_address_type: Option<String>,
}

pub(super) async fn set_ip_address_type(
    api: &Api,
    request: SetIpAddressTypeRequest,
) -> Result<Value, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let wanted = ip_address_type(request.ip_address_type)?;
    let settings = change(api, &name, |_, settings| {
        settings.ip_address_type.clone_from(&wanted);
        Ok(())
    });
    Ok(json!({"IpAddressType": settings.await?.ip_address_type}))
}
