//! VPCs, subnets, peering connections, endpoints and flow logs.

use serde_json::{Value, json};

use super::tags::EC2;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure, filter, is_set, json_text};
use crate::value::{at, items};

const SUBNET_ATTRIBUTES: &[&str] = &[
    "VpcId",
    "CidrBlock",
    "AvailabilityZone",
    "AvailabilityZoneId",
];
const SUBNET_FLAGS: [&str; 3] = [
    "MapPublicIpOnLaunch",
    "AssignIpv6AddressOnCreation",
    "EnableDns64",
];

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EC2::VPC",
        properties: properties! {
            Replacing: CidrBlock;
            Unchangeable: InstanceTenancy = "default";
            Updatable: EnableDnsHostnames = false, EnableDnsSupport = true;
        },
        attributes: &[
            "CidrBlock",
            "DefaultNetworkAcl",
            "DefaultSecurityGroup",
            "Ipv6CidrBlocks",
        ],
        id_attribute: Some("VpcId"),
        tags: Some(EC2),
        put: put_vpc,
        delete: |change| change.send_id("ec2:DeleteVpc", "VpcId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCCidrBlock",
        properties: properties! { Replacing: VpcId, CidrBlock, AmazonProvidedIpv6CidrBlock = false; },
        attributes: &["Ipv6CidrBlock"],
        id_attribute: Some("Id"),
        put: |change| {
            let id = if change.has("CidrBlock") {
                "cidrBlockAssociation.associationId"
            } else {
                "ipv6CidrBlockAssociation.associationId"
            };
            let created = change.create("ec2:AssociateVpcCidrBlock", change.new.clone(), id)?;
            let range = at(&created, "ipv6CidrBlockAssociation.ipv6CidrBlock");
            change.set("Ipv6CidrBlock", range);
            Ok(())
        },
        delete: |change| change.send_id("ec2:DisassociateVpcCidrBlock", "AssociationId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::Subnet",
        properties: properties! {
            Replacing: VpcId, CidrBlock, AvailabilityZone, AvailabilityZoneId;
            Conditional: Ipv6CidrBlock;
            Updatable: MapPublicIpOnLaunch = false, AssignIpv6AddressOnCreation = false, EnableDns64 = false;
        },
        replaces_if: |old, new| is_set(old, "Ipv6CidrBlock") && is_set(new, "Ipv6CidrBlock"),
        attributes: SUBNET_ATTRIBUTES,
        id_attribute: Some("SubnetId"),
        tags: Some(EC2),
        put: put_subnet,
        delete: |change| change.send_id("ec2:DeleteSubnet", "SubnetId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCPeeringConnection",
        properties: properties! { Replacing: VpcId, PeerVpcId, PeerOwnerId, PeerRegion; },
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: |change| {
            if change.is_new() {
                let request = change.new.except(&["Tags"]);
                let id = "vpcPeeringConnection.vpcPeeringConnectionId";
                change.create("ec2:CreateVpcPeeringConnection", request, id)?;
                let connection = json!({"VpcPeeringConnectionId": change.id});
                change.send("ec2:AcceptVpcPeeringConnection", connection)?;
            }
            Ok(())
        },
        delete: |change| change.send_id("ec2:DeleteVpcPeeringConnection", "VpcPeeringConnectionId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCEndpoint",
        properties: properties! {
            Replacing: VpcId, ServiceName, VpcEndpointType = "Gateway";
            Updatable: PolicyDocument, PrivateDnsEnabled = false, RouteTableIds, SecurityGroupIds, SubnetIds;
        },
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: put_endpoint,
        delete: |change| change.send_ids("ec2:DeleteVpcEndpoints", "VpcEndpointId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::FlowLog",
        properties: properties! {
            Replacing: ResourceId, ResourceType, TrafficType, LogDestination, LogDestinationType = "cloud-watch-logs", LogGroupName,
                LogFormat, DeliverLogsPermissionArn, MaxAggregationInterval = 600;
        },
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: |change| {
            let resources = [&change["ResourceId"]];
            let request = change.new.except(&["Tags"]).with("ResourceId", resources);
            change.create("ec2:CreateFlowLogs", request, "flowLogIdSet.0")?;
            Ok(())
        },
        delete: |change| change.send_ids("ec2:DeleteFlowLogs", "FlowLogId"),
        ..BASE
    },
];

/// EC2 changes one flag in each call. `id_field` names the resource.
fn sync_flags(
    change: &mut Change<'_>,
    flags: &[&str],
    action: &'static str,
    id_field: &str,
) -> Progress {
    for &flag in flags {
        if change.changed(&[flag]) {
            let request = json!({id_field: change.id, flag: {"Value": change[flag]}});
            change.send(action, request)?;
        }
    }
    Ok(())
}

fn put_vpc(change: &mut Change<'_>) -> Progress {
    if change.is_new() {
        let request = change.new.only(&["CidrBlock", "InstanceTenancy"]);
        let created = change.create("ec2:CreateVpc", request, "vpc.vpcId")?;
        change.set("CidrBlock", at(&created, "vpc.cidrBlock"));

        let groups = change.call("ec2:DescribeSecurityGroups", filter("vpc-id", &change.id))?;
        change.set(
            "DefaultSecurityGroup",
            at(&groups, "securityGroupInfo.0.groupId"),
        );
        let acls = change.call("ec2:DescribeNetworkAcls", filter("vpc-id", &change.id))?;
        change.set(
            "DefaultNetworkAcl",
            at(&acls, "networkAclSet.0.networkAclId"),
        );
    }

    let flags = ["EnableDnsSupport", "EnableDnsHostnames"];
    sync_flags(change, &flags, "ec2:ModifyVpcAttribute", "VpcId")
}

fn put_subnet(change: &mut Change<'_>) -> Progress {
    if !change.is_new() && is_set(&change.old, "Ipv6CidrBlock") != change.has("Ipv6CidrBlock") {
        return Err(failure(
            "Ipv6CidrBlock cannot be added to or removed from a subnet. Declare a new subnet with another logical ID.",
        ));
    }

    let request = change.new.except(&SUBNET_FLAGS).except(&["Tags"]);
    let created = change.create("ec2:CreateSubnet", request, "subnet.subnetId")?;
    for name in SUBNET_ATTRIBUTES {
        change.set(name, at(&created["subnet"], name));
    }
    sync_flags(
        change,
        &SUBNET_FLAGS,
        "ec2:ModifySubnetAttribute",
        "SubnetId",
    )
}

/// Returns whether an endpoint's policy restricts nothing, as the default one does.
pub(crate) fn allows_everything(policy: &Value) -> bool {
    let is_wildcard = |value: &Value| items(value).iter().any(|item| item == "*");
    let is_open = |statement: &Value| {
        statement["Effect"] == "Allow"
            && statement["Condition"].is_null()
            && (is_wildcard(&statement["Principal"]) || is_wildcard(&statement["Principal"]["AWS"]))
            && is_wildcard(&statement["Action"])
            && is_wildcard(&statement["Resource"])
    };

    let parsed = policy
        .as_str()
        .and_then(|text| serde_json::from_str::<Value>(text).ok());
    let statements = items(&parsed.as_ref().unwrap_or(policy)["Statement"]);
    statements.iter().any(is_open)
        && statements
            .iter()
            .all(|statement| statement["Effect"] == "Allow")
}

fn put_endpoint(change: &mut Change<'_>) -> Progress {
    let policy = Some(&change["PolicyDocument"]).filter(|policy| !allows_everything(policy));
    let mut request = json!({"PrivateDnsEnabled": change["PrivateDnsEnabled"], "PolicyDocument": policy.map(json_text)});

    for kind in ["RouteTableId", "SecurityGroupId", "SubnetId"] {
        let (removed, added) = change.difference(&format!("{kind}s"));
        if change.is_new() {
            request[kind] = added.into();
        } else {
            request[format!("Remove{kind}")] = removed.into();
            request[format!("Add{kind}")] = added.into();
        }
    }

    if change.is_new() {
        let endpoint = change
            .new
            .only(&["VpcId", "ServiceName", "VpcEndpointType"]);
        let id = "vpcEndpoint.vpcEndpointId";
        change.create("ec2:CreateVpcEndpoint", request.merged(&endpoint), id)?;
        return Ok(());
    }
    let endpoint =
        json!({"VpcEndpointId": change.id, "ResetPolicy": request["PolicyDocument"].is_null()});
    change.send("ec2:ModifyVpcEndpoint", request.merged(&endpoint))
}
