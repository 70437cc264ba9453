//! The effect of VPCs and subnets on tasks and load balancers.
//!
//! All tasks get their addresses from the single task network. A user-created subnet acts as a label: it selects a
//! zone, puts the task in a VPC, and lets security group rules refer to the task by the subnet's range. Default and
//! unknown subnets do none of that.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::{IpNet, Ipv4Net};

use crate::id::ClusterName;
use crate::state::container_instance::ContainerInstance;
use crate::state::document::vpc::{
    NetworkAcl, PeeringConnection, PrefixList, Subnet, default_vpc_id,
};
use crate::state::document::{self, DocumentKind, security_group};
use crate::state::task::Task;
use crate::state::task_definition::NetworkMode;
use crate::{ClusterState, Rejection};

const ZONE: &str = "ecs.availability-zone";

#[must_use]
pub fn has_subnets(state: &ClusterState) -> bool {
    state.documents_of(DocumentKind::Subnet).next().is_some()
}

/// The subnets, peering connections and prefix lists that users have created, parsed once for many lookups.
#[derive(Debug)]
pub struct Subnets {
    pub default_vpc: String,
    by_id: BTreeMap<String, Subnet>,
    /// Includes the unreadable ACLs.
    closed_acls: BTreeSet<String>,
    /// The IDs of the subnets and ACLs that cannot be read.
    unreadable: BTreeSet<String>,
    /// The VPCs that each VPC is peered with.
    peers: BTreeMap<String, BTreeSet<String>>,
    prefix_lists: BTreeMap<String, Vec<IpNet>>,
}

impl Subnets {
    #[must_use]
    pub fn from_state(state: &ClusterState) -> Self {
        let mut subnets = Self {
            default_vpc: default_vpc_id(state),
            by_id: BTreeMap::new(),
            closed_acls: BTreeSet::new(),
            unreadable: BTreeSet::new(),
            peers: peers(state),
            prefix_lists: document::readable::<PrefixList>(state)
                .into_iter()
                .map(|list| (list.id, list.entries.into_keys().collect()))
                .collect(),
        };
        for (id, stored) in document::each::<Subnet>(state) {
            let subnet = stored.unwrap_or_else(|| {
                subnets.unreadable.insert(id.to_owned());
                // Its VPC is unknown, so it gets one of its own. Otherwise its tasks would join the default VPC.
                Subnet {
                    id: id.to_owned(),
                    vpc: format!("vpc-of-{id}"),
                    ..Subnet::default()
                }
            });
            if !subnet.is_default {
                subnets.by_id.insert(id.to_owned(), subnet);
            }
        }
        for (id, acl) in document::each::<NetworkAcl>(state) {
            if acl.is_none() {
                subnets.unreadable.insert(id.to_owned());
            }
            if acl.is_none_or(|acl| !acl.is_open()) {
                subnets.closed_acls.insert(id.to_owned());
            }
        }
        subnets
    }

    pub fn named<'a>(&'a self, ids: &'a [String]) -> impl Iterator<Item = &'a Subnet> {
        ids.iter().filter_map(|id| self.by_id.get(id))
    }

    /// Returns the VPC of a task or load balancer that names these subnets.
    #[must_use]
    pub fn vpc<'a>(&'a self, ids: &'a [String]) -> &'a str {
        self.named(ids)
            .min_by_key(|subnet| self.unreadable.contains(&subnet.id))
            .map_or(&self.default_vpc, |subnet| &subnet.vpc)
    }

    /// Returns the task's subnet in the zone of its host, or else its first one. An unreadable subnet may be in any zone, so it wins.
    #[must_use]
    pub fn of_task<'a>(&'a self, task: &'a Task, host: &ContainerInstance) -> Option<&'a Subnet> {
        self.named(&task.settings.subnets).min_by_key(|subnet| {
            (
                !self.unreadable.contains(&subnet.id),
                zone(host) != Some(&subnet.zone),
            )
        })
    }

    /// Returns whether two VPCs are the same, or are peered. Peering is not transitive.
    #[must_use]
    pub fn are_connected(&self, vpc: &str, other: &str) -> bool {
        vpc == other
            || self
                .peers
                .get(vpc)
                .is_some_and(|peers| peers.contains(other))
    }

    /// Returns the ranges of a prefix list. An unknown or unreadable list has none.
    #[must_use]
    pub fn prefix_list(&self, id: &str) -> &[IpNet] {
        self.prefix_lists.get(id).map_or(&[], Vec::as_slice)
    }

    /// Returns the subnets of a VPC and of its peers that are entirely inside a range.
    pub fn within<'a>(&'a self, vpc: &'a str, range: Ipv4Net) -> impl Iterator<Item = &'a Subnet> {
        self.by_id.values().filter(move |subnet| {
            self.are_connected(vpc, &subnet.vpc) && range.contains(&subnet.range)
        })
    }

    /// Returns whether all traffic of the subnet is blocked: by its network ACL, or because the subnet or the ACL is unreadable.
    #[must_use]
    pub fn is_closed(&self, subnet: &Subnet) -> bool {
        self.unreadable.contains(&subnet.id) || self.closed_acls.contains(&subnet.network_acl_id())
    }

    /// Returns the ID of the subnet or its ACL, if one of them is unreadable.
    #[must_use]
    pub fn unreadable_id(&self, subnet: &Subnet) -> Option<String> {
        [subnet.id.clone(), subnet.network_acl_id()]
            .into_iter()
            .find(|id| self.unreadable.contains(id))
    }

    /// Returns the addresses of the tasks in each VPC.
    #[must_use]
    pub fn task_addresses(
        &self,
        state: &ClusterState,
    ) -> BTreeMap<String, Vec<std::net::Ipv4Addr>> {
        let mut vpcs = BTreeMap::<&str, Vec<_>>::new();
        for host in state.members() {
            for task in state.live_tasks_on(&host.instance.id) {
                if let Some(address) = task.assigned_address {
                    vpcs.entry(self.vpc(&task.settings.subnets))
                        .or_default()
                        .push(address);
                }
            }
        }
        vpcs.into_iter()
            .map(|(vpc, tasks)| (vpc.to_owned(), tasks))
            .collect()
    }
}

fn peers(state: &ClusterState) -> BTreeMap<String, BTreeSet<String>> {
    let mut peers = BTreeMap::<_, BTreeSet<_>>::new();
    let connections = document::readable::<PeeringConnection>(state).into_iter();
    for connection in connections.filter(|connection| connection.is_accepted) {
        let (requester, accepter) = (connection.requester.vpc, connection.accepter.vpc);
        peers
            .entry(requester.clone())
            .or_default()
            .insert(accepter.clone());
        peers.entry(accepter).or_default().insert(requester);
    }
    peers
}

fn created(state: &ClusterState, id: &str) -> Option<Subnet> {
    document::find::<Subnet>(state, id)
        .ok()?
        .filter(|subnet| !subnet.is_default)
}

fn zone(host: &ContainerInstance) -> Option<&str> {
    host.attribute(ZONE).filter(|zone| !zone.is_empty())
}

/// The hosts that a task's subnets allow.
#[derive(Debug, Default)]
pub struct SubnetPlacement {
    pub names_created_subnet: bool,
    /// Empty if no host is in any of the subnets' zones. The task then runs anywhere, so that a project from AWS works unchanged.
    pub zones: BTreeSet<String>,
}

impl SubnetPlacement {
    #[must_use]
    pub fn new(state: &ClusterState, cluster: &ClusterName, subnets: &[String]) -> Self {
        let mut zones: BTreeSet<_> = subnets
            .iter()
            .filter_map(|id| Some(created(state, id)?.zone))
            .collect();
        if zones.is_empty() {
            return Self::default();
        }
        let cluster = state.host_cluster(cluster);
        let has_host = state
            .hosts_of(cluster)
            .any(|host| zone(host).is_some_and(|zone| zones.contains(zone)));
        if !has_host {
            zones.clear();
        }
        Self {
            names_created_subnet: true,
            zones,
        }
    }

    #[must_use]
    pub fn allows(&self, host: &ContainerInstance) -> bool {
        self.zones.is_empty() || zone(host).is_some_and(|zone| self.zones.contains(zone))
    }
}

/// Returns the first ID that names a subnet from `CreateSubnet`, or an unreadable one.
fn first_created<'a>(state: &ClusterState, subnets: &'a [String]) -> Option<&'a String> {
    subnets
        .iter()
        .find(|id| match document::find::<Subnet>(state, id) {
            Ok(stored) => stored.is_some_and(|subnet| !subnet.is_default),
            Err(_) => true,
        })
}

/// Rejects a created subnet for a task without its own address, because neither isolation nor the subnet's ACL would apply.
pub fn check_network_mode(
    state: &ClusterState,
    subnets: &[String],
    mode: NetworkMode,
) -> Result<(), Rejection> {
    match first_created(state, subnets) {
        Some(id) if mode != NetworkMode::Awsvpc => Err(Rejection::invalid(format!(
            "Only a task definition with the networkMode awsvpc can run in {id}."
        ))),
        _ => Ok(()),
    }
}

/// Rejects subnets and security groups that are not all in one VPC. An unknown ID counts as part of the default VPC.
pub fn check_one_vpc(
    state: &ClusterState,
    subnets: &[String],
    groups: &[String],
) -> Result<(), Rejection> {
    check_groups_exist(state, groups)?;

    let mut vpcs = BTreeMap::new();
    for id in subnets {
        let subnet = document::find::<Subnet>(state, id)?.filter(|subnet| !subnet.is_default);
        vpcs.insert(
            subnet.map_or_else(|| default_vpc_id(state), |subnet| subnet.vpc),
            id.as_str(),
        );
    }
    if subnets.is_empty() {
        vpcs.insert(default_vpc_id(state), "a resource without subnets");
    }
    for id in groups {
        let vpc = security_group::find(state, id)?.and_then(|group| group.vpc);
        vpcs.insert(vpc.unwrap_or_else(|| default_vpc_id(state)), id);
    }
    if vpcs.len() == 1 {
        return Ok(());
    }
    let places = vpcs.iter().map(|(vpc, id)| {
        if *vpc == default_vpc_id(state) {
            format!("{id} is in the default VPC or does not exist")
        } else {
            format!("{id} is in {vpc}")
        }
    });
    Err(Rejection::invalid(format!(
        "Subnets and security groups must be in one VPC, but {}.",
        Vec::from_iter(places).join(", and ")
    )))
}

/// # Errors
/// Rejects a missing security group, because its rules cannot be enforced.
pub fn check_groups_exist(state: &ClusterState, groups: &[String]) -> Result<(), Rejection> {
    for id in groups {
        if security_group::find(state, id)?.is_none() {
            return Err(Rejection::invalid(format!(
                "The security group '{id:.100}' does not exist. Create a group here and use its ID, or name no group to use the default one."
            )));
        }
    }
    Ok(())
}
