//! The resources of EC2 requests.

use roadstead_core::state::document::{self, vpc::PeeringConnection};

use super::Subject;
use crate::api::aws::ec2::launch_template;

/// The request field, ID prefix and ARN type of each resource.
const TYPES: [(&str, &str, &str); 14] = [
    ("DhcpOptionsId", "dopt-", "dhcp-options/"),
    ("PrefixListId", "pl-", "prefix-list/"),
    ("FlowLogId", "fl-", "vpc-flow-log/"),
    ("VpcId", "vpc-", "vpc/"),
    ("SubnetId", "subnet-", "subnet/"),
    ("RouteTableId", "rtb-", "route-table/"),
    ("NetworkAclId", "acl-", "network-acl/"),
    ("InternetGatewayId", "igw-", "internet-gateway/"),
    (
        "EgressOnlyInternetGatewayId",
        "eigw-",
        "egress-only-internet-gateway/",
    ),
    ("NatGatewayId", "nat-", "natgateway/"),
    ("AllocationId", "eipalloc-", "elastic-ip/"),
    ("VpcEndpointId", "vpce-", "vpc-endpoint/"),
    ("LaunchTemplateId", "lt-", "launch-template/"),
    ("KeyName", "key-", "key-pair/"),
];

/// A route also has this field, but needs no permission for the connection.
const PEERING: (&str, &str, &str) = ("VpcPeeringConnectionId", "pcx-", "vpc-peering-connection/");

/// The accepter's VPC counts too, so that a policy for one VPC cannot open another.
pub(crate) fn peering(subject: &Subject<'_>) -> Vec<String> {
    let (field, _, kind) = PEERING;
    let mut arns = subject.each(&[field], |id| Some(subject.arn("ec2", kind, id)));
    arns.extend(subject.each(&[field], |id| {
        let connection = document::find::<PeeringConnection>(subject.state, id).ok()??;
        Some(subject.arn("ec2", "vpc/", &connection.accepter.vpc))
    }));
    arns
}

pub(crate) fn resources(subject: &Subject<'_>) -> Vec<String> {
    let named = TYPES.iter().flat_map(|(field, _, kind)| {
        subject.each(&[field], |id| Some(subject.arn("ec2", kind, id)))
    });
    let templates = subject.each(&["LaunchTemplateName"], |name| {
        Some(subject.arn("ec2", "launch-template/", &launch_template::id_for(name)))
    });
    // An association's ID contains that of its address, VPC or subnet.
    let associated = subject.each(&["AssociationId"], |id| {
        if let Some(digits) = id.strip_prefix("eipassoc-") {
            return Some(subject.arn("ec2", "elastic-ip/eipalloc-", digits));
        }
        let kind = if id.starts_with("vpc-") {
            "vpc"
        } else {
            "subnet"
        };
        let digits = id.split_once("assoc-")?.1.get(..17)?;
        Some(
            subject
                .state
                .arns()
                .of("ec2", &format!("{kind}/{kind}-{digits}")),
        )
    });
    named.chain(templates).chain(associated).collect()
}

pub(crate) fn tagged(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["GroupId", "ResourceId"], |id| {
        let kind = TYPES
            .iter()
            .chain([&PEERING])
            .find(|(_, prefix, _)| id.starts_with(prefix));
        Some(subject.arn("ec2", kind.map_or("security-group/", |(.., kind)| kind), id))
    })
}
