//! Computes security group membership and the subset that each host needs.
//!
//! As in a VPC, tasks, load balancers and hosts (with their bridges) are in the default group unless they specify one.
//! A service from before 0.6.0 can name a group that does not exist. It stays in the default group until its next deployment,
//! which is rejected without a real group.

mod host_ports;
mod in_force;
mod listeners;
mod networks;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::network::vpc::Subnets;
use roadstead_core::network::{Member, nodes};
use roadstead_core::resources::Protocol;
use roadstead_core::state::document::project::express::is_express;
use roadstead_core::state::document::vpc::derived_id;
use roadstead_core::state::keys::LoadBalancerKey;
use roadstead_core::state::service::{Service, ServiceLoadBalancer, ServiceStatus};
use roadstead_core::state::task_definition::NetworkMode;
use roadstead_proto::agent::security_group_rule::Peer;
use roadstead_proto::agent::{GuardedTask, SecurityGroup, SecurityGroupRule, Vpc};

use super::report;
use in_force::{TCP, UDP, WHOLE_VPC, in_force};

pub(super) struct SecurityGroups {
    default: String,
    rules: BTreeMap<String, Vec<SecurityGroupRule>>,
    /// By the ID of a group or a subnet.
    members: BTreeMap<String, BTreeSet<Ipv4Addr>>,
    load_balancers: BTreeSet<Ipv4Addr>,
    hosts: BTreeSet<Ipv4Addr>,
    subnets: Arc<Subnets>,
    vpc_tasks: BTreeMap<String, Vec<Ipv4Addr>>,
}

impl SecurityGroups {
    pub(super) fn from_state(state: &ClusterState) -> Self {
        let subnets = Arc::new(Subnets::from_state(state));
        let default_vpc = &subnets.default_vpc;
        let load_balancers = nodes::sources(state);
        let mut groups = Self {
            default: derived_id("sg", default_vpc),
            rules: in_force(state, &subnets),
            vpc_tasks: subnets.task_addresses(state),
            subnets: Arc::clone(&subnets),
            members: BTreeMap::new(),
            load_balancers: load_balancers.clone(),
            hosts: BTreeSet::new(),
        };
        let instances = state.registered_hosts();
        for address in instances.filter_map(|instance| instance.address.parse().ok()) {
            groups.hosts.insert(address);
            groups.join(default_vpc, &[], address);
        }
        for host in state.members() {
            groups.join(default_vpc, &[], host.subnet.gateway());
            groups.join(default_vpc, &[], host.subnet.bridge());
            for task in state.live_tasks_on(&host.instance.id) {
                if let Some(address) = task.assigned_address {
                    let whole = (subnets.vpc(&task.settings.subnets) == default_vpc)
                        .then(|| WHOLE_VPC.to_owned());
                    for id in groups.add_networks(state, task).into_iter().chain(whole) {
                        groups.add_member(id, address);
                    }
                    if let Some(subnet) = subnets.of_task(task, host.instance) {
                        groups.add_member(subnet.id.clone(), address);
                    }
                }
            }
        }
        // Every node serves every load balancer, so it is in the groups and subnets of all.
        for address in load_balancers {
            groups.join(default_vpc, &[], address);
            for settings in state
                .load_balancers
                .find(LoadBalancerKey::InVpc)
                .map(|balancer| &balancer.settings)
            {
                groups.join(
                    subnets.vpc(&settings.subnets),
                    &settings.security_groups,
                    address,
                );
                for subnet in subnets.named(&settings.subnets) {
                    groups.add_member(subnet.id.clone(), address);
                }
            }
        }
        groups
    }

    /// Returns the tasks that each VPC can reach, unless there is nothing to isolate.
    pub(super) fn vpcs(&self) -> BTreeMap<String, Vpc> {
        let vpcs = self.vpc_tasks.keys().filter(|_| self.vpc_tasks.len() > 1);
        vpcs.map(|id| {
            let connected = self
                .vpc_tasks
                .iter()
                .filter(|(other, _)| self.subnets.are_connected(id, other));
            let tasks = connected
                .flat_map(|(_, tasks)| tasks)
                .map(|task| task.to_bits());
            (
                id.clone(),
                Vpc {
                    tasks: tasks.collect(),
                },
            )
        })
        .collect()
    }

    /// Returns a host's tasks and the group data needed to enforce their rules.
    pub(super) fn for_host(
        &self,
        state: &ClusterState,
        host: &Member,
    ) -> (Vec<GuardedTask>, BTreeMap<String, SecurityGroup>) {
        let tasks = state.live_tasks_on(&host.instance.id).filter_map(|task| {
            let address = task.assigned_address?.into();
            let vpc = self.subnets.vpc(&task.settings.subnets);
            let mut groups = self.groups_of(state, task);
            let mut published_ports = networks::published_ports(state, task);
            if self
                .subnets
                .of_task(task, host.instance)
                .is_some_and(|subnet| self.subnets.is_closed(subnet))
            {
                groups.clear();
                published_ports.clear();
            }
            Some(GuardedTask {
                address,
                security_groups: Vec::from_iter(groups),
                vpc: vpc.to_owned(),
                published_ports,
            })
        });
        let tasks: Vec<GuardedTask> = tasks.collect();
        let own: BTreeSet<&String> = tasks
            .iter()
            .flat_map(|task| &task.security_groups)
            .collect();
        let mut groups: BTreeMap<String, SecurityGroup> = BTreeMap::new();
        for (id, rules) in own
            .into_iter()
            .filter_map(|id| self.rules.get_key_value(id))
        {
            groups
                .entry(id.clone())
                .or_default()
                .rules
                .clone_from(rules);
            for rule in rules {
                if let Some(Peer::Group(named)) = &rule.peer {
                    let members = self.members.get(named).into_iter().flatten();
                    groups.entry(named.clone()).or_default().members =
                        members.map(|address| address.to_bits()).collect();
                }
            }
        }
        (tasks, groups)
    }

    /// Lists likely mistakes in a service's security groups.
    pub(super) fn problems_of(&self, state: &ClusterState, service: &Service) -> Vec<String> {
        let definition = state.task_definitions.get(&service.spec.task_definition);
        if service.status != ServiceStatus::Active
            || definition
                .is_none_or(|definition| definition.content.network_mode != NetworkMode::Awsvpc)
        {
            return Vec::new();
        }
        let (name, named) = (&service.id.service, service.spec.settings.security_groups());
        let unknown = named.iter().filter(|id| !self.rules.contains_key(*id));
        let unknown = unknown.map(|id| format!("Service {name} names security group {id:?}, which does not exist. Its tasks are in the default group, and it cannot be deployed until you replace that ID."));
        let subnets = service.spec.settings.subnets();
        let groups = Vec::from_iter(self.effective(self.subnets.vpc(subnets), named));
        let ports = service.spec.load_balancers.iter().flat_map(|balancer| {
            transports(state, balancer)
                .iter()
                .map(|transport| (*transport, balancer.container_port))
        });
        let closed = ports.filter(|(transport, port)| {
            !self.load_balancers.is_empty()
                && !is_express(service)
                && !self.lets_load_balancers_in(&groups, *transport, *port)
        });
        let closed = closed.map(|(transport, port)| {
            format!(
                "No security group of service {name} ({}) lets load balancers in on {} {port}. Add an ingress rule from the load balancer's group.",
                groups.join(", "), transport.name().to_uppercase()
            )
        });
        unknown
            .chain(closed)
            .chain(acl_problem(
                &self.subnets,
                subnets,
                &format!("service {name}"),
            ))
            .collect()
    }

    fn lets_load_balancers_in(&self, groups: &[String], transport: Protocol, port: u16) -> bool {
        let number = match transport {
            Protocol::Tcp => TCP,
            Protocol::Udp => UDP,
        };
        let rules = groups.iter().filter_map(|id| self.rules.get(id)).flatten();
        let mut rules = rules.filter(|rule| {
            let has_port =
                rule.protocol() == number && (rule.from()..=rule.to()).contains(&port.into());
            !rule.egress && (rule.protocol.is_none() || has_port)
        });
        rules.any(|rule| {
            self.load_balancers.iter().any(|address| match &rule.peer {
                Some(Peer::Group(id)) => self
                    .members
                    .get(id)
                    .is_some_and(|all| all.contains(address)),
                Some(Peer::Range(range)) => {
                    report::network(*range).is_some_and(|range| range.contains(address))
                }
                None => false,
            })
        })
    }

    fn join(&mut self, vpc: &str, named: &[String], address: Ipv4Addr) {
        let whole = (vpc == self.subnets.default_vpc).then(|| WHOLE_VPC.to_owned());
        for id in self.effective(vpc, named).into_iter().chain(whole) {
            self.add_member(id, address);
        }
    }

    fn add_member(&mut self, id: String, address: Ipv4Addr) {
        self.members.entry(id).or_default().insert(address);
    }

    fn effective(&self, vpc: &str, named: &[String]) -> BTreeSet<String> {
        let default = || derived_id("sg", vpc);
        let known = named.iter().map(|id| {
            if self.rules.contains_key(id) && !id.starts_with("network:") {
                id.clone()
            } else {
                default()
            }
        });
        known.chain(named.is_empty().then(default)).collect()
    }
}

/// Returns the protocols with which load balancers reach a service's port.
fn transports(state: &ClusterState, balancer: &ServiceLoadBalancer) -> &'static [Protocol] {
    state
        .target_groups
        .get(&balancer.target_group)
        .map_or(&[Protocol::Tcp], |group| group.spec.protocol.transports())
}

/// Reports a network ACL that blocks one of the subnets of `owner`.
fn acl_problem(subnets: &Subnets, ids: &[String], owner: &str) -> Option<String> {
    let subnet = subnets
        .named(ids)
        .find(|subnet| subnets.is_closed(subnet))?;
    if let Some(id) = subnets.unreadable_id(subnet) {
        return Some(format!(
            "All traffic of {owner} in {} is blocked, because {id} cannot be read.",
            subnet.id
        ));
    }
    Some(format!(
        "Network ACL {} blocks all traffic of {owner} in {}. Add an inbound and an outbound entry that allow all traffic.",
        subnet.network_acl_id(),
        subnet.id
    ))
}
