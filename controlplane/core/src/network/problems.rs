//! Describes task network problems and how to fix them.

use super::Member;
use crate::ClusterState;
use crate::id::ContainerInstanceId;
use crate::state::container_instance::ContainerInstance;
use crate::state::keys::CertifiedName;
use crate::state::load_balancer::Listener;
use crate::state::network::{Link, Mode};
use std::collections::BTreeSet;

/// Returns the problems that concern any of the hosts that `wanted` selects.
pub fn of_hosts(
    state: &ClusterState,
    wanted: impl Fn(&ContainerInstanceId) -> bool,
) -> Vec<String> {
    let members: Vec<Member> = state.members().collect();
    let instances = state
        .registered_hosts()
        .filter(|instance| wanted(&instance.id));
    let mut problems: Vec<String> = instances
        .filter_map(|instance| of_host(state, instance, &members))
        .collect();
    // Most hosts have no route near any subnet, and so have problems only with the hosts that they probe.
    let subnets = members.iter().map(|member| member.subnet.0);
    let lowest = subnets.clone().min().unwrap_or_default();
    let highest = subnets.max().unwrap_or_default();
    let hosts = Vec::from_iter(members.iter().map(|member| {
        let may_overlap = member.facts.networks.iter().any(|network| {
            network.network() <= highest.broadcast() && network.broadcast() >= lowest.network()
        });
        (member, wanted(&member.instance.id), may_overlap)
    }));
    for (index, &(one, is_wanted, may_overlap)) in hosts.iter().enumerate() {
        for &(other, other_is_wanted, other_may_overlap) in &hosts[..index] {
            if (is_wanted || other_is_wanted)
                && (may_overlap || other_may_overlap || one.probes(other))
            {
                problems.extend(between(state, other, one));
            }
        }
    }
    problems
}

fn of_host(
    state: &ClusterState,
    instance: &ContainerInstance,
    members: &[Member],
) -> Option<String> {
    let name = name(instance);
    let Some(member) = state.member(&instance.id) else {
        let host = state.network.hosts.get(&instance.id);
        if host.is_some_and(|host| host.facts.is_some()) {
            return Some(format!(
                "Host {name} has no subnet, so it gets no tasks in awsvpc mode: the range is full, or no range is free on all hosts. Set another or a larger range with `ctl network update --range`, or deregister hosts that are gone."
            ));
        }
        return (!members.is_empty()).then(|| format!("Host {name} is not in the task network, so it gets no tasks in awsvpc mode: upgrade its agent."));
    };
    if let Some(trouble) = &member.facts.trouble {
        return Some(format!(
            "Host {name} cannot set up its part of the task network: {trouble}."
        ));
    }
    let has_peers = members.iter().any(|other| !member.shares_host_with(other));
    (has_peers && member.address().is_none())
        .then(|| format!("Host {name} has no IPv4 address that other hosts reach: give its agent one with --address."))
}

fn between(state: &ClusterState, one: &Member, other: &Member) -> Option<String> {
    let meanwhile = match state.network.settings.mode {
        Mode::Auto | Mode::Vxlan => {
            "they reach each other's tasks only by host ports, where no rule for the client's security group holds"
        }
        Mode::WireGuard => "they do not reach each other's tasks",
    };
    for (one, other) in [(one, other), (other, one)] {
        if let Some(network) = one.overlap_with(other) {
            return Some(format!(
                "Host {} has a route to {network}, which overlaps subnet {} of host {}. Until that route is gone, {meanwhile}.",
                name(one.instance),
                other.subnet,
                name(other.instance)
            ));
        }
    }
    // No probe reaches a host that is down or has moved, regardless of its firewall.
    if !one.instance.agent_connected || !other.instance.agent_connected {
        return None;
    }
    // The host's own report names the cause, which need not be the tunnel's port.
    if one.facts.trouble.is_some() || other.facts.trouble.is_some() {
        return None;
    }
    let Link::Down { dropped_at } = state.link(one, other)? else {
        return None;
    };
    let settings = state.network.settings;
    let (transport, port) = settings.tunnel();
    let (first, second) = (name(one.instance), name(other.instance));
    let what = match dropped_at {
        Some(id) if id == one.instance.id => {
            format!("Host {first} drops UDP {port} from host {second}")
        }
        Some(_) => format!("Host {second} drops UDP {port} from host {first}"),
        None => format!("UDP {port} does not pass between hosts {first} and {second}"),
    };
    let meanwhile = if one.meshes_with(other) {
        meanwhile
    } else {
        "the hosts beyond the first 256, which have no fallback, may not reach their tasks"
    };
    Some(format!(
        "{what}. Open that port for {transport}, or choose another with `ctl network update`; until then {meanwhile}."
    ))
}

fn name(instance: &ContainerInstance) -> String {
    format!("{} ({})", instance.host_name, instance.address)
}

impl ClusterState {
    /// Reports conflicts, and internet-facing load balancers that no public name selects.
    #[must_use]
    pub fn shared_port_problems(&self) -> Vec<String> {
        let mut problems = crate::network::zones::ambiguous_names(self);
        let aliases = crate::network::zones::names_pointing_to_balancers(self);
        let aliased = BTreeSet::from_iter(aliases.values());
        for (name, balancer) in &self.load_balancers {
            problems.extend(self.port_conflicts(name));
            let hidden = self
                .listeners_of(name)
                .find(|listener| !self.is_default_on_port(listener));
            let Some(listener) = hidden.filter(|_| !balancer.settings.internal) else {
                continue;
            };
            let claims = self.claims(balancer);
            let is_taken = |certified: &String| self.is_claimed_before(listener, certified);
            if claims.hosts.len() == 1
                && !aliased.contains(name)
                && claims.certificates.keys().all(is_taken)
            {
                problems.insert(format!(
                    "Load balancer {name} shares port {} with an older one and has no public host name of its own, so clients outside the cluster \
                     reach the older one. Run `ctl setting set load-balancer-domain DOMAIN`, or add a host rule.",
                    listener.port
                ));
            }
        }
        problems.into_iter().collect()
    }

    /// Returns whether the load balancer of an older listener on the same port claims a name.
    fn is_claimed_before(&self, listener: &Listener, name: &String) -> bool {
        let certificates = self.certificates.find(CertifiedName(name.clone()));
        let certified = certificates.flat_map(|certificate| self.listeners_with(&certificate.id));
        let candidates = certified
            .map(|other| &other.id.load_balancer)
            .chain(self.possible_owners(name));

        let is_older = |other: &Listener| {
            other.port_rank < listener.port_rank && self.share_port(listener, other)
        };
        candidates
            .filter(|balancer| self.listeners_of(balancer).any(is_older))
            .filter_map(|balancer| self.load_balancers.get(balancer))
            .map(|balancer| self.claims(balancer))
            .any(|claims| claims.hosts.contains(name) || claims.certificates.contains_key(name))
    }
}
