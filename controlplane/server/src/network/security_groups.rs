//! Who is in which security group, and what each host needs to know of that.
//!
//! As in a VPC, what names no group is in the default one: tasks, load balancers, and the hosts with their bridges. A group that
//! does not exist counts as the default one too, because files that come from AWS name groups that are there.

mod host_ports;
mod in_force;
mod listeners;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_core::ClusterState;
use roadstead_core::network::{Member, nodes};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::state::task_definition::NetworkMode;
use roadstead_proto::agent::security_group_rule::Peer;
use roadstead_proto::agent::{GuardedTask, SecurityGroup, SecurityGroupRule};

use super::report;
use in_force::{TCP, WHOLE_VPC, in_force};

pub(super) struct SecurityGroups {
    default: String,
    rules: BTreeMap<String, Vec<SecurityGroupRule>>,
    members: BTreeMap<String, BTreeSet<Ipv4Addr>>,
    load_balancers: BTreeSet<Ipv4Addr>,
    hosts: BTreeSet<Ipv4Addr>,
}

impl SecurityGroups {
    pub(super) fn of(state: &ClusterState) -> Self {
        let (default, rules) = in_force(state);
        let load_balancers = nodes::sources(state);
        let mut groups = Self {
            default,
            rules,
            members: BTreeMap::new(),
            load_balancers: load_balancers.clone(),
            hosts: BTreeSet::new(),
        };
        let instances = state
            .container_instances
            .values()
            .filter(|one| one.status != InstanceStatus::Inactive);
        for address in instances.filter_map(|one| one.address.parse().ok()) {
            groups.hosts.insert(address);
            groups.join(&[], address);
        }
        for host in state.members() {
            groups.join(&[], host.subnet.gateway());
            groups.join(&[], host.subnet.bridge());
            for task in state.live_tasks_on(&host.instance.id) {
                if let Some(address) = task.assigned_address {
                    groups.join(&task.settings.security_groups, address);
                }
            }
        }
        // Every node serves every load balancer, so it is in the groups of all.
        for address in load_balancers {
            groups.join(&[], address);
            for balancer in state.load_balancers.values() {
                groups.join(&balancer.settings.security_groups, address);
            }
        }
        groups
    }

    /// Returns the tasks of a host, and of each group what their rules need.
    pub(super) fn for_host(
        &self,
        state: &ClusterState,
        host: &Member,
    ) -> (Vec<GuardedTask>, BTreeMap<String, SecurityGroup>) {
        let tasks = state.live_tasks_on(&host.instance.id).filter_map(|task| {
            Some(GuardedTask {
                address: task.assigned_address?.into(),
                security_groups: self
                    .effective(&task.settings.security_groups)
                    .into_iter()
                    .collect(),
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
                        members.map(|one| one.to_bits()).collect();
                }
            }
        }
        (tasks, groups)
    }

    /// Says where the groups of a service do not do what its user must have meant.
    pub(super) fn problems_of(&self, state: &ClusterState, service: &Service) -> Vec<String> {
        let definition = state.task_definitions.get(&service.spec.task_definition);
        if service.status != ServiceStatus::Active
            || definition.is_none_or(|one| one.content.network_mode != NetworkMode::Awsvpc)
        {
            return Vec::new();
        }
        let (name, named) = (&service.id.service, service.spec.settings.security_groups());
        let unknown = named.iter().filter(|id| !self.rules.contains_key(*id));
        let unknown = unknown.map(|id| format!("Service {name} names security group {id:?}, which does not exist; the default group acts in its place."));
        let groups = Vec::from_iter(self.effective(named));
        let ports = service
            .spec
            .load_balancers
            .iter()
            .map(|one| one.container_port);
        let closed = ports.filter(|port| {
            !self.load_balancers.is_empty() && !self.lets_load_balancers_in(&groups, *port)
        });
        let closed = closed.map(|port| {
            format!(
                "No security group of service {name} ({}) lets load balancers in on TCP {port}. Add an ingress rule from the load balancer's group.",
                groups.join(", ")
            )
        });
        unknown.chain(closed).collect()
    }

    fn lets_load_balancers_in(&self, groups: &[String], port: u16) -> bool {
        let rules = groups.iter().filter_map(|id| self.rules.get(id)).flatten();
        let mut rules = rules.filter(|rule| {
            let has_port =
                rule.protocol() == TCP && (rule.from()..=rule.to()).contains(&port.into());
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

    fn join(&mut self, named: &[String], address: Ipv4Addr) {
        for id in self
            .effective(named)
            .into_iter()
            .chain([WHOLE_VPC.to_owned()])
        {
            self.members.entry(id).or_default().insert(address);
        }
    }

    fn effective(&self, named: &[String]) -> BTreeSet<String> {
        let known = named.iter().map(|id| {
            if self.rules.contains_key(id) {
                id
            } else {
                &self.default
            }
        });
        known
            .chain(named.is_empty().then_some(&self.default))
            .cloned()
            .collect()
    }
}
