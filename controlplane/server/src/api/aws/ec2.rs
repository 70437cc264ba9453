//! The parts of Amazon EC2 that ECS projects declare. `resource` has the code that all resource types share.

mod address;
mod dhcp_options;
mod endpoint;
pub(super) mod filter;
mod flow_log;
mod gateway;
pub(in crate::api) mod image;
mod inventory;
mod key_pair;
pub(in crate::api) mod launch_template;
mod nat_gateway;
mod network_acl;
mod peering;
mod prefix_list;
pub(super) mod resource;
mod route_table;
pub(in crate::api) mod security_group;
pub(super) mod stored;
mod subnet;
mod tag;
mod vpc;
pub(super) mod zone;

use roadstead_core::Rejection;
use security_group::rule;

use crate::api::operations;
use crate::error::ApiError;

/// The direction of a security group's rules.
const INGRESS: bool = false;
const EGRESS: bool = true;

operations! {
    [aws(Ec2)] {
        DescribeRegions: zone::describe_regions, read(InAnyCluster(Viewer));
        DescribeAvailabilityZones: zone::describe, read(InAnyCluster(Viewer));
        CreateVpc: vpc::create, write(Global(Operator));
        DescribeVpcs: vpc::describe, read(InAnyCluster(Viewer));
        DescribeVpcAttribute: vpc::describe_attribute, read(InAnyCluster(Viewer));
        ModifyVpcAttribute: vpc::modify_attribute, write(Global(Operator)).on(&[on::ec2::resources]);
        AssociateVpcCidrBlock: vpc::associate_range, write(Global(Operator)).on(&[on::ec2::resources]);
        DisassociateVpcCidrBlock: vpc::disassociate_range, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteVpc: vpc::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateSubnet: subnet::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeSubnets: subnet::describe, read(InAnyCluster(Viewer));
        ModifySubnetAttribute: subnet::modify_attribute, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteSubnet: subnet::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeNetworkInterfaces: inventory::describe_interfaces, read(InAnyCluster(Viewer));
        DescribeVpnGateways: inventory::describe_vpn_gateways, read(InAnyCluster(Viewer));
        DescribeInstances: inventory::describe_instances, read(InAnyCluster(Viewer));
        CreateRouteTable: route_table::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeRouteTables: route_table::describe, read(InAnyCluster(Viewer));
        CreateRoute: route_table::create_route, write(Global(Operator)).on(&[on::ec2::resources]);
        ReplaceRoute: route_table::replace_route, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteRoute: route_table::delete_route, write(Global(Operator)).on(&[on::ec2::resources]);
        AssociateRouteTable: route_table::associate, write(Global(Operator)).on(&[on::ec2::resources]);
        ReplaceRouteTableAssociation: route_table::replace_association, write(Global(Operator)).on(&[on::ec2::resources]);
        DisassociateRouteTable: route_table::disassociate, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteRouteTable: route_table::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateNetworkAcl: network_acl::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeNetworkAcls: network_acl::describe, read(InAnyCluster(Viewer));
        CreateNetworkAclEntry: network_acl::create_entry, write(Global(Operator)).on(&[on::ec2::resources]);
        ReplaceNetworkAclEntry: network_acl::replace_entry, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteNetworkAclEntry: network_acl::delete_entry, write(Global(Operator)).on(&[on::ec2::resources]);
        ReplaceNetworkAclAssociation: network_acl::replace_association, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteNetworkAcl: network_acl::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateInternetGateway: gateway::create_internet, write(Global(Operator));
        DescribeInternetGateways: gateway::describe_internet, read(InAnyCluster(Viewer));
        AttachInternetGateway: gateway::attach, write(Global(Operator)).on(&[on::ec2::resources]);
        DetachInternetGateway: gateway::detach, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteInternetGateway: gateway::delete_internet, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateEgressOnlyInternetGateway: gateway::create_egress_only, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeEgressOnlyInternetGateways: gateway::describe_egress_only, read(InAnyCluster(Viewer));
        DeleteEgressOnlyInternetGateway: gateway::delete_egress_only, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateNatGateway: nat_gateway::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeNatGateways: nat_gateway::describe, read(InAnyCluster(Viewer));
        AssociateNatGatewayAddress: nat_gateway::add_addresses, write(Global(Operator)).on(&[on::ec2::resources]);
        DisassociateNatGatewayAddress: nat_gateway::remove_addresses, write(Global(Operator)).on(&[on::ec2::resources]);
        AssignPrivateNatGatewayAddress: nat_gateway::add_addresses, write(Global(Operator)).on(&[on::ec2::resources]);
        UnassignPrivateNatGatewayAddress: nat_gateway::remove_addresses, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteNatGateway: nat_gateway::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        AllocateAddress: address::allocate, write(Global(Operator));
        DescribeAddresses: address::describe, read(InAnyCluster(Viewer));
        DescribeAddressesAttribute: address::describe_attribute, read(InAnyCluster(Viewer));
        ReleaseAddress: address::release, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateVpcEndpoint: endpoint::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeVpcEndpoints: endpoint::describe, read(InAnyCluster(Viewer));
        ModifyVpcEndpoint: endpoint::modify, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteVpcEndpoints: endpoint::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeVpcEndpointServices: endpoint::describe_services, read(InAnyCluster(Viewer));
        DescribePrefixLists: endpoint::describe_prefix_lists, read(InAnyCluster(Viewer));
        CreateManagedPrefixList: prefix_list::create, write(Global(Operator));
        DescribeManagedPrefixLists: prefix_list::describe, read(InAnyCluster(Viewer));
        GetManagedPrefixListEntries: prefix_list::entries, read(InAnyCluster(Viewer));
        ModifyManagedPrefixList: prefix_list::modify, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteManagedPrefixList: prefix_list::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateVpcPeeringConnection: peering::create, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeVpcPeeringConnections: peering::describe, read(InAnyCluster(Viewer));
        AcceptVpcPeeringConnection: peering::accept, write(Global(Operator)).on(&[on::ec2::peering]);
        ModifyVpcPeeringConnectionOptions: peering::modify, write(Global(Operator)).on(&[on::ec2::peering]);
        DeleteVpcPeeringConnection: peering::delete, write(Global(Operator)).on(&[on::ec2::peering]);
        CreateDhcpOptions: dhcp_options::create, write(Global(Operator));
        DescribeDhcpOptions: dhcp_options::describe, read(InAnyCluster(Viewer));
        AssociateDhcpOptions: dhcp_options::associate, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteDhcpOptions: dhcp_options::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateFlowLogs: flow_log::create, write(Global(Operator));
        DescribeFlowLogs: flow_log::describe, read(InAnyCluster(Viewer));
        DeleteFlowLogs: flow_log::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateSecurityGroup: security_group::create, write(Global(Operator));
        DescribeSecurityGroups: security_group::describe, read(InAnyCluster(Viewer)).on(&[on::security_group]);
        DescribeSecurityGroupRules: rule::describe_rules, read(InAnyCluster(Viewer));
        AuthorizeSecurityGroupIngress: rule::authorize::<INGRESS>, write(Global(Operator)).on(&[on::security_group]);
        AuthorizeSecurityGroupEgress: rule::authorize::<EGRESS>, write(Global(Operator)).on(&[on::security_group]);
        RevokeSecurityGroupIngress: rule::revoke::<INGRESS>, write(Global(Operator)).on(&[on::security_group]);
        RevokeSecurityGroupEgress: rule::revoke::<EGRESS>, write(Global(Operator)).on(&[on::security_group]);
        ModifySecurityGroupRules: rule::modify, write(Global(Operator)).on(&[on::security_group]);
        UpdateSecurityGroupRuleDescriptionsIngress: rule::update_descriptions::<INGRESS>,
            write(Global(Operator)).on(&[on::security_group]);
        UpdateSecurityGroupRuleDescriptionsEgress: rule::update_descriptions::<EGRESS>,
            write(Global(Operator)).on(&[on::security_group]);
        DeleteSecurityGroup: security_group::delete, write(Global(Operator)).on(&[on::security_group]);
        DescribeImages: image::describe, read(InAnyCluster(Viewer));
        ImportKeyPair: key_pair::import, write(Global(Operator)).on(&[on::ec2::resources]);
        DescribeKeyPairs: key_pair::describe, read(InAnyCluster(Viewer));
        DeleteKeyPair: key_pair::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateLaunchTemplate: launch_template::create, write(Global(Operator));
        DescribeLaunchTemplates: launch_template::describe, read(InAnyCluster(Viewer));
        CreateLaunchTemplateVersion: launch_template::create_version, write(Global(Operator)).on(&[on::ec2::resources]);
        // User data often contains credentials.
        DescribeLaunchTemplateVersions: launch_template::describe_versions, read(Global(Operator));
        DeleteLaunchTemplateVersions: launch_template::delete_versions, write(Global(Operator)).on(&[on::ec2::resources]);
        ModifyLaunchTemplate: launch_template::modify, write(Global(Operator)).on(&[on::ec2::resources]);
        DeleteLaunchTemplate: launch_template::delete, write(Global(Operator)).on(&[on::ec2::resources]);
        CreateTags: tag::create, write(Global(Operator)).on(&[on::ec2::tagged]);
        DescribeTags: tag::describe, read(InAnyCluster(Viewer));
        DeleteTags: tag::delete, write(Global(Operator)).on(&[on::ec2::tagged]);
    }
}

/// Builds a not-found error with the given EC2 error code.
fn not_found(code: &str, what: &str, id: &str) -> ApiError {
    crate::error::not_found(code, format!("The {what} '{id}' does not exist"))
}

/// Rejects a missing or empty parameter.
fn required(text: &str, member: &str) -> Result<(), Rejection> {
    if text.is_empty() {
        let text = format!("The request must contain the parameter {member}");
        return Err(Rejection::invalid(text));
    }
    Ok(())
}
