//! Routes, gateways and network ACLs.

use serde_json::json;

use super::tags::{EC2, Tags};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure, filter};
use crate::value::{at, is_true, items};

const DESTINATION: &[&str] = &[
    "RouteTableId",
    "DestinationCidrBlock",
    "DestinationIpv6CidrBlock",
    "DestinationPrefixListId",
];

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EC2::InternetGateway",
        id_attribute: Some("InternetGatewayId"),
        tags: Some(EC2),
        put: |change| {
            create(
                change,
                "ec2:CreateInternetGateway",
                "internetGateway.internetGatewayId",
            )
        },
        delete: |change| change.send_id("ec2:DeleteInternetGateway", "InternetGatewayId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::EgressOnlyInternetGateway",
        properties: properties! { Replacing: VpcId; },
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: |change| {
            let id = "egressOnlyInternetGateway.egressOnlyInternetGatewayId";
            create(change, "ec2:CreateEgressOnlyInternetGateway", id)
        },
        delete: |change| {
            change.send_id(
                "ec2:DeleteEgressOnlyInternetGateway",
                "EgressOnlyInternetGatewayId",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCGatewayAttachment",
        // A gateway has one VPC and a VPC has one gateway, so the old attachment must be removed first.
        properties: properties! { Updatable: VpcId, InternetGatewayId; },
        put: |change| {
            if !change.is_new() {
                change.send("ec2:DetachInternetGateway", change.old.clone())?;
            }
            change.id = format!("IGW|{}", change.text("VpcId"));
            change.send("ec2:AttachInternetGateway", change.new.clone())
        },
        delete: |change| change.send("ec2:DetachInternetGateway", change.old.clone()),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::RouteTable",
        properties: properties! { Replacing: VpcId; },
        id_attribute: Some("RouteTableId"),
        tags: Some(EC2),
        put: |change| create(change, "ec2:CreateRouteTable", "routeTable.routeTableId"),
        delete: |change| change.send_id("ec2:DeleteRouteTable", "RouteTableId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::Route",
        properties: properties! {
            Replacing: RouteTableId, DestinationCidrBlock, DestinationIpv6CidrBlock, DestinationPrefixListId;
            Updatable: GatewayId, NatGatewayId, EgressOnlyInternetGatewayId, TransitGatewayId, VpcPeeringConnectionId,
                InstanceId, NetworkInterfaceId;
        },
        put: |change| {
            change.join_id(DESTINATION);
            change.create_or_update(["ec2:CreateRoute", "ec2:ReplaceRoute"], change.new.clone())?;
            Ok(())
        },
        delete: |change| change.send("ec2:DeleteRoute", change.values(DESTINATION)),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::SubnetRouteTableAssociation",
        properties: properties! {
            Replacing: SubnetId;
            Updatable: RouteTableId;
        },
        id_attribute: Some("Id"),
        put: |change| {
            if change.is_new() {
                return create(change, "ec2:AssociateRouteTable", "associationId");
            }
            let request =
                json!({"AssociationId": change.id, "RouteTableId": change["RouteTableId"]});
            let response = change.call("ec2:ReplaceRouteTableAssociation", request)?;
            change.take_id(&response, "newAssociationId")
        },
        delete: |change| change.send_id("ec2:DisassociateRouteTable", "AssociationId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::EIP",
        properties: properties! {
            Replacing: NetworkBorderGroup;
            Updatable: Domain = "vpc";
        },
        attributes: &["AllocationId"],
        id_attribute: Some("PublicIp"),
        tags: Some(Tags {
            resource: |change| json!({"ResourceId": [change.attribute("AllocationId")]}),
            ..EC2
        }),
        put: |change| {
            let request = change.new.except(&["Tags"]);
            let created = change.create("ec2:AllocateAddress", request, "publicIp")?;
            change.set("AllocationId", at(&created, "allocationId"));
            Ok(())
        },
        delete: |change| {
            let request = json!({"AllocationId": change.attribute("AllocationId")});
            change.send("ec2:ReleaseAddress", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::NatGateway",
        properties: properties! { Replacing: SubnetId, AllocationId, ConnectivityType = "public"; },
        id_attribute: Some("NatGatewayId"),
        tags: Some(EC2),
        put: |change| create(change, "ec2:CreateNatGateway", "natGateway.natGatewayId"),
        delete: |change| change.send_id("ec2:DeleteNatGateway", "NatGatewayId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::NetworkAcl",
        properties: properties! { Replacing: VpcId; },
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: |change| create(change, "ec2:CreateNetworkAcl", "networkAcl.networkAclId"),
        delete: |change| change.send_id("ec2:DeleteNetworkAcl", "NetworkAclId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::NetworkAclEntry",
        properties: properties! {
            Replacing: NetworkAclId, RuleNumber, Egress = false;
            Updatable: Protocol, RuleAction, CidrBlock, Ipv6CidrBlock, PortRange, Icmp;
        },
        id_attribute: Some("Id"),
        put: |change| {
            let is_egress = is_true(&change["Egress"]);
            change.join_id(&["NetworkAclId", "RuleNumber"]);
            change.id += if is_egress { "|egress" } else { "|ingress" };
            let calls = ["ec2:CreateNetworkAclEntry", "ec2:ReplaceNetworkAclEntry"];
            change.create_or_update(calls, change.new.clone()).map(drop)
        },
        delete: |change| {
            let request = change.values(&["NetworkAclId", "RuleNumber", "Egress"]);
            change.send("ec2:DeleteNetworkAclEntry", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::SubnetNetworkAclAssociation",
        properties: properties! {
            Replacing: SubnetId;
            Updatable: NetworkAclId;
        },
        id_attribute: Some("AssociationId"),
        put: associate_acl,
        delete: |change| {
            let request =
                json!({"AssociationId": change.id, "NetworkAclId": change.attribute("Original")});
            change.send("ec2:ReplaceNetworkAclAssociation", request)
        },
        ..BASE
    },
];

/// For a resource whose properties are the fields of its request.
fn create(change: &mut Change<'_>, action: &'static str, id: &str) -> Progress {
    let request = change.new.except(&["Tags"]);
    change.create(action, request, id).map(drop)
}

/// A subnet always has an ACL, so the deletion restores the one that it had first.
fn associate_acl(change: &mut Change<'_>) -> Progress {
    if change.is_new() {
        let subnet = change.text("SubnetId");
        let request = filter("association.subnet-id", &subnet);
        let acls = change.call("ec2:DescribeNetworkAcls", request)?;
        let association = items(at(&acls, "networkAclSet.0.associationSet"))
            .iter()
            .find(|association| association["subnetId"] == *subnet)
            .ok_or_else(|| failure(format!("The subnet {subnet} does not exist.")))?;

        change.take_id(association, "networkAclAssociationId")?;
        change.set("Original", &association["networkAclId"]);
    }

    let request = json!({"AssociationId": change.id, "NetworkAclId": change["NetworkAclId"]});
    let response = change.call("ec2:ReplaceNetworkAclAssociation", request)?;
    change.take_id(&response, "newAssociationId")
}
