//! VPCs and the resources in them. `network::vpc` decides what they mean for tasks.
//!
//! The default VPC, its subnets, and each VPC's main route table, default ACL and default security group have derived IDs. They are
//! stored only after they are changed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use serde::{Deserialize, Serialize};

use super::TagPairs;
use super::compute::Settings;
use crate::ClusterState;
use crate::arn::name_id;

#[must_use]
pub fn default_vpc_id(state: &ClusterState) -> String {
    format!("vpc-0{}", name_id(&state.identity.control_plane_id))
}

/// Returns the ID of a resource that every VPC has, such as its default security group.
#[must_use]
pub fn derived_id(prefix: &str, vpc: &str) -> String {
    vpc.replacen("vpc", prefix, 1)
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Vpc {
    pub id: String,
    pub tags: TagPairs,
    pub range: Ipv4Net,
    pub secondary_ranges: Vec<Ipv4Net>,
    pub ipv6_range: Option<Ipv6Net>,
    pub dns_support: bool,
    pub dns_hostnames: bool,
    pub address_usage_metrics: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dhcp_options: Option<String>,
}

impl Vpc {
    pub fn ranges(&self) -> impl Iterator<Item = &Ipv4Net> {
        [&self.range].into_iter().chain(&self.secondary_ranges)
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Subnet {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
    pub range: Ipv4Net,
    pub ipv6_range: Option<Ipv6Net>,
    pub zone: String,
    /// One of the subnets that the default VPC has for each zone.
    pub is_default: bool,
    /// `None` for the VPC's main route table.
    pub route_table: Option<String>,
    /// `None` for the VPC's default ACL.
    pub network_acl: Option<String>,
    pub launch: LaunchOptions,
}

impl Subnet {
    #[must_use]
    pub fn network_acl_id(&self) -> String {
        self.network_acl
            .clone()
            .unwrap_or_else(|| derived_id("acl", &self.vpc))
    }
}

/// A subnet's settings for EC2 instances.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LaunchOptions {
    pub public_ip: bool,
    pub ipv6_address: bool,
    pub dns64: bool,
    pub a_record: bool,
    pub aaaa_record: bool,
    pub hostname_type: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteTable {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
    /// The ID of the target for each address range or prefix list.
    pub routes: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkAcl {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
    pub entries: Vec<AclEntry>,
}

impl NetworkAcl {
    /// ACLs are stateless, so no connection works unless both directions are allowed.
    ///
    /// Filters are not enforced: one that denies is skipped, and one that allows counts for all traffic.
    #[must_use]
    pub fn is_open(&self) -> bool {
        let allows = |egress| {
            let entries = self
                .entries
                .iter()
                .filter(|entry| entry.egress == egress && !entry.ipv6);
            let deciding = entries.filter(|entry| !entry.denies || entry.filter.is_none());
            deciding
                .min_by_key(|entry| entry.number)
                .is_some_and(|entry| !entry.denies)
        };
        allows(true) && allows(false)
    }
}

/// Allows or denies traffic of one direction and address family.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AclEntry {
    pub number: u32,
    pub egress: bool,
    pub ipv6: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub denies: bool,
    /// `None` for all traffic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filter: Option<AclFilter>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AclFilter {
    /// A number, or -1 for all.
    pub protocol: String,
    pub range: IpNet,
    /// The first and the last port.
    pub ports: Option<[i32; 2]>,
    /// The type and the code.
    pub icmp: Option<[i32; 2]>,
}

/// Once accepted, it lets the tasks of two VPCs reach each other as their security groups allow.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PeeringConnection {
    pub id: String,
    pub tags: TagPairs,
    pub requester: PeeringSide,
    pub accepter: PeeringSide,
    pub is_accepted: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PeeringSide {
    pub vpc: String,
    pub resolves_names: bool,
}

/// Address ranges that security group rules can name together.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PrefixList {
    pub id: String,
    pub tags: TagPairs,
    pub name: String,
    pub is_ipv6: bool,
    /// 0 for one of AWS's own lists, which are empty here.
    pub max_entries: u32,
    /// Counts the changes of the entries.
    pub version: u32,
    pub is_modified: bool,
    /// Each range with its description.
    pub entries: BTreeMap<IpNet, Option<String>>,
}

/// Stored only: tasks do not use DHCP.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DhcpOptions {
    pub id: String,
    pub tags: TagPairs,
    pub options: BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct InternetGateway {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct EgressOnlyGateway {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NatGateway {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
    /// Empty for a regional gateway.
    pub subnet: String,
    /// The allocation ID. A private gateway has none.
    pub elastic_ip: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub private_ip: Option<String>,
    /// All addresses except the primary one, as in EC2's description.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<serde_json::Value>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ElasticIp {
    pub id: String,
    pub tags: TagPairs,
    /// A placeholder that is not routed on the internet.
    pub address: Ipv4Addr,
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VpcEndpoint {
    pub id: String,
    pub tags: TagPairs,
    pub vpc: String,
    pub service: String,
    pub endpoint_type: String,
    pub private_dns: bool,
    pub route_tables: BTreeSet<String>,
    pub subnets: BTreeSet<String>,
    pub security_groups: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

impl VpcEndpoint {
    #[must_use]
    pub fn has_policy(&self) -> bool {
        self.settings.contains_key("PolicyDocument")
    }
}

/// Stored only: no traffic is recorded.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FlowLog {
    pub id: String,
    pub tags: TagPairs,
    pub resource: String,
    /// The fields of EC2's description.
    pub settings: serde_json::Value,
}
