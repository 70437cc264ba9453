//! Describes hosts as EC2 instances, and the addresses of `awsvpc` tasks as network interfaces.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::id::ClusterName;
use roadstead_core::policy::Context;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document::security_group;
use roadstead_core::state::document::user::OperatorRole::Viewer;
use roadstead_core::state::document::vpc::derived_id;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use super::not_found;
use crate::access::grant::MinimumRole::InCluster;
use crate::access::permission::Permission;
use crate::api::Api;
use crate::convert::task::network::{Interface, Location};
use crate::convert::{date, within};
use crate::error::ApiError;

const INTERFACE_FILTERS: FilterPaths = &[
    ("network-interface-id", "networkInterfaceId"),
    ("vpc-id", "vpcId"),
    ("subnet-id", "subnetId"),
    ("availability-zone", "availabilityZone"),
    ("group-id", "groupSet.groupId"),
    ("group-name", "groupSet.groupName"),
    ("private-ip-address", "privateIpAddress"),
    ("addresses.private-ip-address", "privateIpAddress"),
    ("private-dns-name", "privateDnsName"),
    ("mac-address", "macAddress"),
    ("description", "description"),
    ("status", "status"),
    ("interface-type", "interfaceType"),
    ("requester-managed", "requesterManaged"),
    ("owner-id attachment.instance-owner-id", "ownerId"),
    ("attachment.attachment-id", "attachment.attachmentId"),
    ("attachment.instance-id", "attachment.instanceId"),
    ("attachment.status", "attachment.status"),
    ("association.public-ip", "association.publicIp"),
    // No interface has these fields.
    ("requester-id", "requesterId"),
    ("association.allocation-id", "association.allocationId"),
];

const INSTANCE_FILTERS: FilterPaths = &[
    ("instance-id", "instanceId"),
    ("instance-state-name", "instanceState.name"),
    ("instance-state-code", "instanceState.code"),
    ("instance-type", "instanceType"),
    ("image-id", "imageId"),
    ("architecture", "architecture"),
    ("availability-zone", "placement.availabilityZone"),
    ("private-ip-address", "privateIpAddress"),
    ("private-dns-name", "privateDnsName"),
    ("vpc-id", "vpcId"),
    ("subnet-id", "subnetId"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeNetworkInterfacesRequest {
    network_interface_id: Vec<String>,
    filter: Vec<Filter>,
    _max_results: Option<i32>,
}

/// Before Terraform deletes a subnet or a group, it deletes the interfaces of Lambda and some other services. It recognises
/// them by their description, and leaves those of ECS alone.
pub(super) async fn describe_interfaces(
    api: &Api,
    request: DescribeNetworkInterfacesRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let ids = requested(&request.network_interface_id)?;
    let clusters = visible_clusters(api, &state, "ec2:DescribeNetworkInterfaces");
    let (mut found, mut missing, mut names) = (Vec::new(), ids.clone(), BTreeMap::new());
    for task in state.tasks.values().filter(|task| !task.stopped()) {
        if clusters.contains(&task.cluster)
            && let Some(interface) = Interface::of_task(&state, task)
            && (missing.remove(&interface.id) || ids.is_empty())
            && let Some(host) = state.container_instances.get(&task.container_instance)
        {
            let location = Location::new(&state, host, &task.settings.subnets);
            let mut groups = task.settings.security_groups.clone();
            if groups.is_empty() {
                groups.push(derived_id("sg", &location.vpc));
            }
            let groups = groups.iter().map(|id| {
                let find = || Some(security_group::find(&state, id).ok()??.name);
                json!({"groupId": id, "groupName": names.entry(id.clone()).or_insert_with(find)})
            });
            let tags = task.settings.tags.iter();
            let tags = tags.filter(|(key, _)| key.starts_with("aws:ecs:"));
            found.push(json!({
                "networkInterfaceId": interface.id,
                "description": state.arns().of("ecs", &format!("attachment/{}", task.id)),
                "interfaceType": "interface",
                "status": "in-use",
                "requesterManaged": true,
                "ownerId": state.identity.account,
                "vpcId": location.vpc,
                "subnetId": location.subnet,
                "availabilityZone": location.zone,
                "macAddress": interface.mac,
                "privateDnsName": interface.dns_name,
                "privateIpAddress": interface.address,
                "privateIpAddressesSet": [{"primary": true, "privateIpAddress": interface.address}],
                // Clients that asked for a public address connect to this one.
                "association": task.settings.public_ip.then(|| json!({"publicIp": interface.address})),
                "groupSet": Vec::from_iter(groups),
                "attachment": {
                    "attachmentId": interface.id.replace("eni", "eni-attach"),
                    "instanceId": host.host_name,
                    "status": "attached",
                },
                "tagSet": Vec::from_iter(tags.map(|(key, value)| json!({"key": key, "value": value}))),
            }));
        }
    }
    if let Some(id) = missing.first() {
        let code = "InvalidNetworkInterfaceID.NotFound";
        return Err(not_found(code, "networkInterface ID", id));
    }
    Ok(json!({"networkInterfaceSet": filter::select(found, &request.filter, INTERFACE_FILTERS)?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeInstancesRequest {
    instance_id: Vec<String>,
    filter: Vec<Filter>,
    _max_results: Option<i32>,
}

/// An instance's ID is its host name, as in `DescribeContainerInstances`.
pub(super) async fn describe_instances(
    api: &Api,
    request: DescribeInstancesRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let ids = requested(&request.instance_id)?;
    let clusters = visible_clusters(api, &state, "ec2:DescribeInstances");
    let (mut found, mut missing) = (Vec::new(), ids.clone());
    for host in state.container_instances.values() {
        let may_use = |cluster: &ClusterName| state.may_use_hosts(cluster, &host.cluster);
        if host.status != InstanceStatus::Inactive
            && clusters.iter().any(may_use)
            && (missing.remove(&host.host_name) || ids.is_empty())
        {
            let location = Location::new(&state, host, &[]);
            found.push(json!({
                "instanceId": host.host_name,
                // Tasks outlive their agent, and proxies stop routing to an instance in any other state.
                "instanceState": {"code": 16, "name": "running"},
                // Prometheus requires these two fields.
                "instanceType": host.attribute("ecs.instance-type").unwrap_or("unknown"),
                "imageId": host.attribute("ecs.ami-id").unwrap_or("unknown"),
                "architecture": host.attribute("ecs.cpu-architecture"),
                "launchTime": date(host.registered_at),
                "privateIpAddress": host.address,
                "privateDnsName": host.host_name,
                "placement": {"availabilityZone": location.zone},
                "vpcId": location.vpc,
                "subnetId": location.subnet,
                "tagSet": [
                    {"key": "Name", "value": host.host_name},
                    {"key": "aws:ecs:clusterName", "value": host.cluster},
                ],
            }));
        }
    }
    if let Some(id) = missing.first() {
        return Err(not_found("InvalidInstanceID.NotFound", "instance ID", id));
    }
    let found = filter::select(found, &request.filter, INSTANCE_FILTERS)?;
    let reservations = found.iter().map(|instance| {
        let id = format!("r-0{}", name_id(&instance["instanceId"].to_string()));
        json!({"reservationId": id, "ownerId": state.identity.account, "instancesSet": [instance]})
    });
    Ok(json!({"reservationSet": Vec::from_iter(reservations)}))
}

fn requested(ids: &[String]) -> Result<BTreeSet<String>, ApiError> {
    within(ids.len(), 1000, "The list of IDs")?;
    Ok(ids.iter().cloned().collect())
}

/// The request names no cluster, so the caller's permission is checked again for each one.
fn visible_clusters(api: &Api, state: &ClusterState, action: &str) -> BTreeSet<ClusterName> {
    let user = api.context.to_author(state);
    let actor = api.context.actor(&user);
    let need = Permission::new(action, "*".to_owned(), InCluster(Viewer));
    let visible = state.clusters.keys().filter(|cluster| {
        let needs = [need.clone().in_cluster(state, cluster)];
        actor.check(state, &needs, Context::new()).is_ok()
    });
    visible.cloned().collect()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeVpnGatewaysRequest {
    _filter: Vec<Filter>,
}

/// There are none. CDK asks for them when it looks up a VPC.
pub(super) async fn describe_vpn_gateways(
    _api: &Api,
    _request: DescribeVpnGatewaysRequest,
) -> Result<Value, ApiError> {
    Ok(json!({"vpnGatewaySet": []}))
}
