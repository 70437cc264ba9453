//! Mount targets. Their VPC and security groups decide which tasks may mount a file system.

use std::net::Ipv4Addr;

use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::state::document::file_system::MountTarget;
use roadstead_core::state::document::security_group;
use roadstead_core::state::document::vpc::{Subnet, derived_id};
use roadstead_wire::ErrorKind;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Kind, change, change_owner, conflict, find, invalid, page, without_nulls};
use crate::api::Api;
use crate::api::aws::ec2::resource;
use crate::error::{ApiError, limit_exceeded, not_found};
use crate::id;

const MAX_SECURITY_GROUPS: usize = 5;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateMountTargetRequest {
    file_system_id: String,
    subnet_id: String,
    ip_address: Option<String>,
    ip_address_type: Option<String>,
    security_groups: Vec<String>,
}

pub(super) async fn create(
    api: &Api,
    request: CreateMountTargetRequest,
) -> Result<Value, ApiError> {
    super::choice(
        "IpAddressType",
        request.ip_address_type.as_deref(),
        &["IPV4_ONLY"],
    )?;
    let state = api.read().await?;
    let subnet = resource::find::<Subnet>(&state, &request.subnet_id)
        .map_err(|error| not_found("SubnetNotFound", error.into_message()))?;
    let address: Option<Ipv4Addr> = match &request.ip_address {
        Some(text) => text.parse().ok(),
        // The first address that AWS does not reserve.
        None => subnet.range.hosts().nth(3),
    };
    let address = address
        .filter(|address| subnet.range.contains(address))
        .ok_or_else(|| invalid(format!("IpAddress must be in {}.", subnet.range)))?;
    let target = MountTarget {
        security_groups: groups(&state, &subnet.vpc, &request.security_groups)?,
        address: address.to_string(),
        subnet: subnet.id,
        vpc: subnet.vpc,
        zone: subnet.zone,
        range: subnet.range,
    };
    let id = id::ec2("fsmt", None);
    let system = change(api, &request.file_system_id, &|_, system| {
        let targets = &mut system.mount_targets;
        if targets
            .values()
            .any(|other| other.vpc != target.vpc || other.zone == target.zone)
        {
            let message = "Mount targets must be in one VPC and in different zones.";
            return Err(conflict(
                ErrorKind::AlreadyExists,
                "MountTargetConflict",
                message.to_owned(),
            ));
        }
        targets.insert(id.clone(), target.clone());
        Ok(())
    })
    .await?;
    Ok(description(&state, &system.id, &id, &target))
}

/// Validates security groups. An empty list means the VPC's default group.
fn groups(state: &ClusterState, vpc: &str, ids: &[String]) -> Result<Vec<String>, ApiError> {
    if ids.is_empty() {
        return Ok(vec![derived_id("sg", vpc)]);
    }
    if ids.len() > MAX_SECURITY_GROUPS {
        return Err(limit_exceeded(
            "SecurityGroupLimitExceeded",
            format!("A mount target can have {MAX_SECURITY_GROUPS} security groups."),
        ));
    }
    for id in ids {
        if security_group::find(state, id)?.is_none_or(|group| group.vpc_id(state) != vpc) {
            return Err(not_found(
                "SecurityGroupNotFound",
                format!("Security group '{id:.128}' does not exist in {vpc}."),
            ));
        }
    }
    Ok(ids.to_vec())
}

fn description(state: &ClusterState, system: &str, id: &str, target: &MountTarget) -> Value {
    // A default subnet disappears with its zone.
    let subnet = resource::describe_one::<Subnet>(state, &target.subnet).unwrap_or(Value::Null);
    without_nulls(json!({
        "MountTargetId": id,
        "FileSystemId": system,
        "OwnerId": state.identity.account,
        "LifeCycleState": "available",
        "SubnetId": target.subnet,
        "VpcId": target.vpc,
        "IpAddress": target.address,
        "NetworkInterfaceId": id.replacen("fsmt", "eni", 1),
        "AvailabilityZoneName": subnet["availabilityZone"],
        "AvailabilityZoneId": subnet["availabilityZoneId"],
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeMountTargetsRequest {
    file_system_id: Option<String>,
    mount_target_id: Option<String>,
    access_point_id: Option<String>,
    marker: String,
    max_items: Option<u32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeMountTargetsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let only = request.mount_target_id.as_deref().map(short_name);
    let system = match (only, &request.file_system_id, &request.access_point_id) {
        (Some(id), None, None) => find(&state, Kind::MountTarget, id)?,
        (None, Some(id), None) => find(&state, Kind::FileSystem, id)?,
        (None, None, Some(id)) => find(&state, Kind::AccessPoint, id)?,
        _ => {
            return Err(invalid(
                "Specify one of MountTargetId, FileSystemId and AccessPointId.",
            ));
        }
    };
    let items = system
        .mount_targets
        .iter()
        .filter(|(id, _)| only.is_none_or(|only| only == id.as_str()))
        .map(|(id, target)| (id.clone(), description(&state, &system.id, id, target)));
    page(
        ["MountTargets", "NextMarker"],
        items.collect(),
        &request.marker,
        request.max_items,
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct MountTargetRequest {
    mount_target_id: String,
}

pub(super) async fn delete(api: &Api, request: MountTargetRequest) -> Result<Value, ApiError> {
    let id = short_name(&request.mount_target_id);
    change_owner(api, Kind::MountTarget, id, &|_, system| {
        system.mount_targets.remove(id);
        Ok(())
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn describe_groups(
    api: &Api,
    request: MountTargetRequest,
) -> Result<Value, ApiError> {
    let id = &request.mount_target_id;
    let system = find(&*api.read().await?, Kind::MountTarget, id)?;
    Ok(json!({"SecurityGroups": system.mount_targets[short_name(id)].security_groups}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyMountTargetSecurityGroupsRequest {
    mount_target_id: String,
    security_groups: Vec<String>,
}

pub(super) async fn modify_groups(
    api: &Api,
    request: ModifyMountTargetSecurityGroupsRequest,
) -> Result<Value, ApiError> {
    let id = short_name(&request.mount_target_id);
    change_owner(api, Kind::MountTarget, id, &|state, system| {
        if let Some(target) = system.mount_targets.get_mut(id) {
            target.security_groups = groups(state, &target.vpc, &request.security_groups)?;
        }
        Ok(())
    })
    .await?;
    Ok(json!({}))
}
