//! VPCs, subnets, routes, gateways and network ACLs.

use serde_json::{Value, json};

use super::tags::{EC2, Tags};
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, failure, filter};
use crate::value::{at, items};

const ACL_ENTRY: &str = "NetworkAclId RuleNumber Egress|false";
const DESTINATION: &str =
    "RouteTableId DestinationCidrBlock DestinationIpv6CidrBlock DestinationPrefixListId";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EC2::VPC",
        fixed: "CidrBlock InstanceTenancy",
        mutable: "EnableDnsHostnames EnableDnsSupport",
        attributes: "VpcId=$ CidrBlock DefaultNetworkAcl DefaultSecurityGroup Ipv6CidrBlocks",
        tags: Some(EC2),
        put: put_vpc,
        delete: |change| change.send("ec2:DeleteVpc", "VpcId=$"),
    },
    ResourceType {
        name: "AWS::EC2::VPCCidrBlock",
        fixed: "VpcId CidrBlock AmazonProvidedIpv6CidrBlock",
        attributes: "Id=$ Ipv6CidrBlock",
        put: |change| {
            let id = if change.has("CidrBlock") {
                "cidrBlockAssociation.associationId"
            } else {
                "ipv6CidrBlockAssociation.associationId"
            };
            let block = change.create("ec2:AssociateVpcCidrBlock", "*", id)?;
            change.keep(
                &block,
                "Ipv6CidrBlock=ipv6CidrBlockAssociation.ipv6CidrBlock",
            );
            Ok(())
        },
        delete: |change| change.send("ec2:DisassociateVpcCidrBlock", "AssociationId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::Subnet",
        fixed: "VpcId CidrBlock Ipv6CidrBlock AvailabilityZone AvailabilityZoneId",
        mutable: "MapPublicIpOnLaunch AssignIpv6AddressOnCreation EnableDns64",
        attributes: "SubnetId=$ VpcId CidrBlock AvailabilityZone AvailabilityZoneId",
        tags: Some(EC2),
        put: put_subnet,
        delete: |change| change.send("ec2:DeleteSubnet", "SubnetId=$"),
    },
    ResourceType {
        name: "AWS::EC2::InternetGateway",
        attributes: "InternetGatewayId=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create(
                    "ec2:CreateInternetGateway",
                    "",
                    "internetGateway.internetGatewayId",
                )
                .map(drop)
        },
        delete: |change| change.send("ec2:DeleteInternetGateway", "InternetGatewayId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::EgressOnlyInternetGateway",
        fixed: "VpcId",
        attributes: "Id=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create(
                    "ec2:CreateEgressOnlyInternetGateway",
                    "VpcId",
                    "egressOnlyInternetGateway.egressOnlyInternetGatewayId",
                )
                .map(drop)
        },
        delete: |change| {
            change.send(
                "ec2:DeleteEgressOnlyInternetGateway",
                "EgressOnlyInternetGatewayId=$",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCGatewayAttachment",
        // A gateway has one VPC and a VPC has one gateway, so the old attachment must go first.
        mutable: "VpcId InternetGatewayId",
        put: |change| {
            if !change.is_new() {
                change.call_with("ec2:DetachInternetGateway", "", change.old.clone())?;
            }
            change.id = format!("IGW|{}", change.text("VpcId"));
            change.send("ec2:AttachInternetGateway", "*")
        },
        delete: |change| change.send("ec2:DetachInternetGateway", "*"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::RouteTable",
        fixed: "VpcId",
        attributes: "RouteTableId=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create("ec2:CreateRouteTable", "VpcId", "routeTable.routeTableId")
                .map(drop)
        },
        delete: |change| change.send("ec2:DeleteRouteTable", "RouteTableId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::Route",
        fixed: DESTINATION,
        mutable: "GatewayId NatGatewayId EgressOnlyInternetGatewayId TransitGatewayId VpcPeeringConnectionId",
        put: |change| {
            change.id = join(change, DESTINATION);
            change.send(
                if change.is_new() {
                    "ec2:CreateRoute"
                } else {
                    "ec2:ReplaceRoute"
                },
                "*",
            )
        },
        delete: |change| change.send("ec2:DeleteRoute", DESTINATION),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::SubnetRouteTableAssociation",
        fixed: "SubnetId",
        mutable: "RouteTableId",
        attributes: "Id=$",
        put: |change| {
            if change.is_new() {
                return change
                    .create("ec2:AssociateRouteTable", "*", "associationId")
                    .map(drop);
            }
            let response = change.call(
                "ec2:ReplaceRouteTableAssociation",
                "AssociationId=$ RouteTableId",
            )?;
            change.take_id(&response, "newAssociationId")
        },
        delete: |change| change.send("ec2:DisassociateRouteTable", "AssociationId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::EIP",
        fixed: "NetworkBorderGroup",
        mutable: "Domain",
        attributes: "PublicIp=$ AllocationId",
        tags: Some(Tags {
            resource: "ResourceId[]=$AllocationId",
            ..EC2
        }),
        put: |change| {
            let address = change.create(
                "ec2:AllocateAddress",
                "Domain NetworkBorderGroup",
                "publicIp",
            )?;
            change.keep(&address, "AllocationId=allocationId");
            Ok(())
        },
        delete: |change| change.send("ec2:ReleaseAddress", "AllocationId=$AllocationId"),
    },
    ResourceType {
        name: "AWS::EC2::NatGateway",
        fixed: "SubnetId AllocationId ConnectivityType",
        attributes: "NatGatewayId=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create("ec2:CreateNatGateway", "* -Tags", "natGateway.natGatewayId")
                .map(drop)
        },
        delete: |change| change.send("ec2:DeleteNatGateway", "NatGatewayId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::NetworkAcl",
        fixed: "VpcId",
        attributes: "Id=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create("ec2:CreateNetworkAcl", "VpcId", "networkAcl.networkAclId")
                .map(drop)
        },
        delete: |change| change.send("ec2:DeleteNetworkAcl", "NetworkAclId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::NetworkAclEntry",
        fixed: "NetworkAclId RuleNumber Egress",
        mutable: "Protocol RuleAction CidrBlock Ipv6CidrBlock PortRange Icmp",
        attributes: "Id=$",
        put: |change| {
            let direction = if crate::value::is_true(&change.new["Egress"]) {
                "egress"
            } else {
                "ingress"
            };
            change.id = format!("{}|{direction}", join(change, "NetworkAclId RuleNumber"));
            change.send(
                if change.is_new() {
                    "ec2:CreateNetworkAclEntry"
                } else {
                    "ec2:ReplaceNetworkAclEntry"
                },
                "*",
            )
        },
        delete: |change| change.send("ec2:DeleteNetworkAclEntry", ACL_ENTRY),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::SubnetNetworkAclAssociation",
        fixed: "SubnetId",
        mutable: "NetworkAclId",
        attributes: "AssociationId=$",
        put: associate_acl,
        delete: |change| {
            change.send(
                "ec2:ReplaceNetworkAclAssociation",
                "AssociationId=$ NetworkAclId=$Original",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::VPCEndpoint",
        fixed: "VpcId ServiceName VpcEndpointType",
        mutable: "PolicyDocument PrivateDnsEnabled RouteTableIds SecurityGroupIds SubnetIds",
        attributes: "Id=$",
        tags: Some(EC2),
        put: put_endpoint,
        delete: |change| change.send("ec2:DeleteVpcEndpoints", "VpcEndpointId[]=$"),
    },
    ResourceType {
        name: "AWS::EC2::FlowLog",
        fixed: "ResourceId ResourceType TrafficType LogDestination LogDestinationType LogGroupName LogFormat DeliverLogsPermissionArn \
            MaxAggregationInterval",
        attributes: "Id=$",
        tags: Some(EC2),
        put: |change| {
            change
                .create(
                    "ec2:CreateFlowLogs",
                    "* -Tags ResourceId[]=ResourceId",
                    "flowLogIdSet.0",
                )
                .map(drop)
        },
        delete: |change| change.send("ec2:DeleteFlowLogs", "FlowLogId[]=$"),
        ..BASE
    },
];

/// Returns an ID for a resource that has none of its own.
pub(super) fn join(change: &Change<'_>, properties: &str) -> String {
    let parts = properties
        .split_whitespace()
        .filter(|property| change.has(property));
    Vec::from_iter(parts.map(|property| change.text(property))).join("|")
}

fn put_vpc(change: &mut Change<'_>) -> Progress {
    if change.is_new() {
        let vpc = change.create("ec2:CreateVpc", "CidrBlock InstanceTenancy", "vpc.vpcId")?;
        change.keep(&vpc, "CidrBlock=vpc.cidrBlock");

        let groups = change.call_with(
            "ec2:DescribeSecurityGroups",
            "",
            filter(&[("vpc-id", &change.id)]),
        )?;
        change.keep(&groups, "DefaultSecurityGroup=securityGroupInfo.0.groupId");
        let acls = change.call_with(
            "ec2:DescribeNetworkAcls",
            "",
            filter(&[("vpc-id", &change.id)]),
        )?;
        change.keep(&acls, "DefaultNetworkAcl=networkAclSet.0.networkAclId");
    }

    change.sync(
        "EnableDnsSupport",
        "ec2:ModifyVpcAttribute",
        "VpcId=$ EnableDnsSupport.Value=EnableDnsSupport|true",
    )?;
    change.sync(
        "EnableDnsHostnames",
        "ec2:ModifyVpcAttribute",
        "VpcId=$ EnableDnsHostnames.Value=EnableDnsHostnames|false",
    )
}

fn put_subnet(change: &mut Change<'_>) -> Progress {
    let subnet = change.create(
        "ec2:CreateSubnet",
        "VpcId CidrBlock Ipv6CidrBlock AvailabilityZone AvailabilityZoneId",
        "subnet.subnetId",
    )?;
    change.keep(
        &subnet["subnet"],
        "VpcId=vpcId CidrBlock=cidrBlock AvailabilityZone=availabilityZone AvailabilityZoneId=availabilityZoneId",
    );

    for flag in [
        "MapPublicIpOnLaunch",
        "AssignIpv6AddressOnCreation",
        "EnableDns64",
    ] {
        change.sync(
            flag,
            "ec2:ModifySubnetAttribute",
            &format!("SubnetId=$ {flag}.Value={flag}|false"),
        )?;
    }
    Ok(())
}

/// A subnet always has an ACL, so the deletion restores the one that it had first.
fn associate_acl(change: &mut Change<'_>) -> Progress {
    if change.is_new() {
        let subnet = change.text("SubnetId");
        let acls = change.call_with(
            "ec2:DescribeNetworkAcls",
            "",
            filter(&[("association.subnet-id", &subnet)]),
        )?;
        let mut associations = items(at(&acls, "networkAclSet.0.associationSet")).iter();
        let association = associations.find(|association| association["subnetId"] == *subnet);
        let association =
            association.ok_or_else(|| failure(format!("The subnet {subnet} does not exist.")))?;

        change.take_id(association, "networkAclAssociationId")?;
        change.keep(association, "Original=networkAclId");
    }

    let response = change.call(
        "ec2:ReplaceNetworkAclAssociation",
        "AssociationId=$ NetworkAclId",
    )?;
    change.take_id(&response, "newAssociationId")
}

fn put_endpoint(change: &mut Change<'_>) -> Progress {
    if change.is_new() {
        let fields = "VpcId ServiceName VpcEndpointType PrivateDnsEnabled|false PolicyDocument=~PolicyDocument \
            RouteTableId=RouteTableIds SecurityGroupId=SecurityGroupIds SubnetId=SubnetIds";
        return change
            .create("ec2:CreateVpcEndpoint", fields, "vpcEndpoint.vpcEndpointId")
            .map(drop);
    }

    let mut request = json!({"ResetPolicy": !change.has("PolicyDocument")});
    for kind in ["RouteTableId", "SecurityGroupId", "SubnetId"] {
        let (removed, added) = change.difference(&format!("{kind}s"));
        request[format!("Remove{kind}")] = Value::Array(removed);
        request[format!("Add{kind}")] = Value::Array(added);
    }
    let fields = "VpcEndpointId=$ PrivateDnsEnabled|false PolicyDocument=~PolicyDocument";
    change
        .call_with("ec2:ModifyVpcEndpoint", fields, request)
        .map(drop)
}
