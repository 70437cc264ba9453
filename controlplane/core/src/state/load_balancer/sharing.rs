//! The DNS names of load balancers, and the rules for load balancers that share a port.
//!
//! In AWS each load balancer has addresses of its own. Here every node serves all of them, so a request's host name selects one.

use std::collections::{BTreeMap, BTreeSet};

use super::{Condition, Listener, LoadBalancer};
use crate::Rejection;
use crate::advice::SET_ADDRESS;
use crate::id::{CertificateId, ListenerId, ListenerRef, LoadBalancerName};
use crate::state::ClusterState;
use crate::state::keys::{CertifiedName, ListenerKey, LoadBalancerKey};

/// The host names that select a load balancer, in lower case. They may contain wildcards.
#[derive(Debug, Default)]
pub struct Claims<'a> {
    /// Its own names, and those in its rules.
    pub hosts: BTreeSet<String>,
    /// The names in its certificates.
    pub certificates: BTreeMap<String, BTreeSet<&'a CertificateId>>,
}

impl Claims<'_> {
    /// Returns the names for which a request could mean either load balancer.
    ///
    /// Teams put one certificate, or one wildcard, on several load balancers and tell them apart by DNS. That is no conflict.
    fn conflicts_with<'c>(&'c self, other: &'c Self) -> impl Iterator<Item = &'c String> {
        let certified = self.certificates.iter().filter(|(name, own)| {
            let others = other.certificates.get(*name);
            !name.contains('*')
                && !self.hosts.contains(*name)
                && !other.hosts.contains(*name)
                && others.is_some_and(|others| others.is_disjoint(own))
        });
        let hosts = self.hosts.intersection(&other.hosts);
        hosts.chain(certified.map(|(name, _)| name))
    }
}

impl ClusterState {
    /// Returns the name of an internet-facing load balancer, if there is a domain for it.
    #[must_use]
    pub fn public_name(&self, balancer: &LoadBalancer) -> Option<String> {
        let domain = self.settings.load_balancer_domain.as_ref();
        let domain = domain.or(balancer.settings.domain.as_ref())?;
        (!balancer.settings.internal)
            .then(|| format!("{}.{domain}", balancer.name).to_ascii_lowercase())
    }

    /// Returns the name or address at which clients reach all listeners of a load balancer.
    #[must_use]
    pub fn dns_name(&self, balancer: &LoadBalancer) -> Option<String> {
        let mut listeners = self.listeners_of(&balancer.name);
        let needs_name = balancer.settings.domain.is_some()
            || listeners.any(|listener| !self.is_default_on_port(listener));
        self.host_for(balancer, needs_name)
    }

    /// Returns the name or address for a URL of one listener. An address is preferred to `NAME.localhost`, which only some clients
    /// resolve.
    #[must_use]
    pub fn listener_host(&self, listener: &Listener) -> Option<String> {
        let balancer = self.load_balancers.get(&listener.id.load_balancer)?;
        self.host_for(balancer, !self.is_default_on_port(listener))
    }

    fn host_for(&self, balancer: &LoadBalancer, needs_name: bool) -> Option<String> {
        let internal_name = crate::state::load_balancer::of_load_balancer(&balancer.name);
        if balancer.settings.internal {
            return Some(internal_name);
        }
        if self.settings.load_balancer_domain.is_some() {
            return self.public_name(balancer);
        }
        match balancer.settings.addresses.first() {
            Some(address) if !needs_name || balancer.settings.domain.is_some() => {
                Some(address.to_string())
            }
            _ if needs_name => self.public_name(balancer).or(Some(internal_name)),
            _ => self.load_balancer_addresses().next().map(str::to_owned),
        }
    }

    pub fn listeners_of<'a>(
        &'a self,
        name: &'a LoadBalancerName,
    ) -> impl Iterator<Item = &'a Listener> {
        let first = ListenerRef {
            load_balancer: name.clone(),
            listener: ListenerId::new(""),
        };
        let all = self.listeners.range(first..);
        all.take_while(move |(id, _)| id.load_balancer == *name)
            .map(|(_, listener)| listener.as_ref())
    }

    /// Returns the other listeners that the same connections reach, oldest first.
    pub fn sharing_port_with<'a>(
        &'a self,
        listener: &'a Listener,
    ) -> impl Iterator<Item = &'a Listener> {
        self.listeners_on(listener.port)
            .filter(move |other| self.share_port(listener, other))
    }

    pub(crate) fn share_port(&self, one: &Listener, other: &Listener) -> bool {
        other.port == one.port
            && other.id != one.id
            && self.share_address(&other.id.load_balancer, &one.id.load_balancer)
    }

    /// Returns whether a listener gets the requests whose host name selects no load balancer.
    #[must_use]
    pub fn is_default_on_port(&self, listener: &Listener) -> bool {
        let oldest = self.sharing_port_with(listener).next();
        oldest.is_none_or(|other| other.port_rank > listener.port_rank)
    }

    /// Returns whether one address reaches both load balancers.
    pub(crate) fn share_address(&self, one: &LoadBalancerName, other: &LoadBalancerName) -> bool {
        let addresses = |name| Some(&self.load_balancers.get(name)?.settings.addresses);
        let both = addresses(one).zip(addresses(other));
        both.is_none_or(|(one, other)| one == other || !one.is_disjoint(other))
    }

    /// The names of all its listeners count, so that a redirect on port 80 gets the names that are certified on port 443.
    #[must_use]
    pub fn claims<'a>(&'a self, balancer: &'a LoadBalancer) -> Claims<'a> {
        let mut claims = Claims::default();
        claims
            .hosts
            .insert(crate::state::load_balancer::of_load_balancer(
                &balancer.name,
            ));
        claims.hosts.extend(self.public_name(balancer));
        for listener in self.listeners_of(&balancer.name) {
            for condition in listener.rules.iter().flat_map(|(_, rule)| &rule.conditions) {
                if let Condition::HostHeader(patterns) = condition {
                    // A pattern such as `*` would take the traffic of all other load balancers.
                    let specific = patterns
                        .iter()
                        .filter(|pattern| pattern.contains(char::is_alphanumeric));
                    claims
                        .hosts
                        .extend(specific.map(|pattern| pattern.to_ascii_lowercase()));
                }
            }
            let certificates = listener.protocol.certificates().iter();
            for certificate in certificates.filter_map(|id| self.certificates.get(id)) {
                for domain in &certificate.domains {
                    let ids = claims.certificates.entry(domain.to_ascii_lowercase());
                    ids.or_default().insert(&certificate.id);
                }
            }
        }
        claims
    }

    /// Rejects a change that gives a load balancer a new conflict. An old one, which a renewed certificate can cause, blocks nothing.
    pub(crate) fn check_shared_ports(
        &self,
        after: &Self,
        name: &LoadBalancerName,
    ) -> Result<(), Rejection> {
        let conflicts = after.port_conflicts(name);
        if conflicts.is_empty() {
            return Ok(());
        }
        let known = self.port_conflicts(name);
        let new = conflicts.difference(&known).next();
        new.map_or(Ok(()), |conflict| {
            Err(Rejection::validation(conflict.clone()))
        })
    }

    /// Describes everything that keeps a load balancer from sharing its ports cleanly.
    pub(crate) fn port_conflicts(&self, name: &LoadBalancerName) -> BTreeSet<String> {
        let mut conflicts = BTreeSet::new();
        for listener in self.listeners_of(name) {
            for other in self
                .possibly_incompatible(listener)
                .filter(|other| self.share_port(listener, other))
            {
                conflicts.extend(self.incompatibility(listener, other).map(|reason| {
                    format!(
                        "Load balancers '{name}' and '{}' cannot share port {}: {reason}. Use another port, or give one of them its \
                         own address with {SET_ADDRESS}.",
                        other.id.load_balancer, listener.port
                    )
                }));
            }
        }

        let Some(balancer) = self.load_balancers.get(name) else {
            return conflicts;
        };
        let claims = self.claims(balancer);
        let is_neighbour = |other: &&LoadBalancerName| {
            let mut own = self.listeners_of(name);
            own.any(|own| {
                self.listeners_of(other)
                    .any(|theirs| self.share_port(own, theirs))
            })
        };
        let rivals = self
            .possible_rivals(&claims)
            .into_iter()
            .filter(|other| *other != name);
        for other in rivals
            .filter(is_neighbour)
            .filter_map(|name| self.load_balancers.get(name))
        {
            let [first, second] = [name.min(&other.name), name.max(&other.name)];
            conflicts.extend(claims.conflicts_with(&self.claims(other)).map(|host| {
                format!(
                    "Load balancers '{first}' and '{second}' share a port, and both claim the host name {host} in a rule or \
                     certificate. Remove the name from one of them."
                )
            }));
        }
        conflicts
    }

    /// Leaves out the listeners that cannot be incompatible. On ports 80 and 443, those are usually all.
    fn possibly_incompatible(&self, listener: &Listener) -> impl Iterator<Item = &Listener> {
        let (port, proxy_protocol) = (listener.port, listener.attributes.proxy_protocol);
        let own = ListenerKey::Protocol(port, listener.protocol.name(), proxy_protocol);
        let suits_its_kind = listener.protocol.is_http()
            && !(proxy_protocol && self.load_balancers.has(LoadBalancerKey::Internal));

        let kinds = self
            .listeners
            .keys_from(ListenerKey::Protocol(port, "", false));
        kinds
            .take_while(
                move |kind| matches!(kind, ListenerKey::Protocol(other, ..) if *other == port),
            )
            .filter(move |kind| *kind != own || !suits_its_kind)
            .flat_map(|kind| self.listeners.find(kind).map(AsRef::as_ref))
    }

    /// Returns every load balancer whose claims can conflict with these.
    fn possible_rivals(&self, claims: &Claims<'_>) -> BTreeSet<&LoadBalancerName> {
        let mut rivals = BTreeSet::from_iter(
            claims
                .hosts
                .iter()
                .flat_map(|host| self.possible_owners(host)),
        );

        for (name, own) in claims
            .certificates
            .iter()
            .filter(|(name, _)| !name.contains('*'))
        {
            let certificates = self.certificates.find(CertifiedName(name.clone()));
            let others = certificates.filter(|certificate| !own.contains(&certificate.id));
            let listeners = others.flat_map(|certificate| self.listeners_with(&certificate.id));
            rivals.extend(listeners.map(|listener| &listener.id.load_balancer));
        }
        rivals
    }

    /// Returns every load balancer that can have this name in its [`Claims::hosts`].
    pub(crate) fn possible_owners(
        &self,
        host: &str,
    ) -> impl Iterator<Item = &LoadBalancerName> + use<'_> {
        let label = host.split_once('.').map_or(host, |(label, _)| label);
        let named = self
            .load_balancers
            .find(LoadBalancerKey::Label(label.to_owned()));
        let with_rule = self.listeners.find(ListenerKey::Host(host.to_owned()));
        let with_rule = with_rule.map(|listener| &listener.id.load_balancer);
        named.map(|balancer| &balancer.name).chain(with_rule)
    }

    fn incompatibility(&self, one: &Listener, other: &Listener) -> Option<String> {
        let is_internal = |listener: &Listener| {
            let balancer = self.load_balancers.get(&listener.id.load_balancer);
            balancer.is_some_and(|balancer| balancer.settings.internal)
        };
        let protocols = [one.protocol.name(), other.protocol.name()];
        if !one.protocol.is_http() || !other.protocol.is_http() {
            let has_udp = protocols.contains(&"UDP");
            Some(format!(
                "a {} has no host name",
                if has_udp {
                    "UDP datagram"
                } else {
                    "TCP connection"
                }
            ))
        } else if protocols[0] != protocols[1] {
            Some(format!(
                "one uses {} and the other {}",
                protocols[0], protocols[1]
            ))
        } else if one.attributes.proxy_protocol != other.attributes.proxy_protocol {
            Some("only one of them expects the PROXY protocol".to_owned())
        } else if one.attributes.proxy_protocol && is_internal(one) != is_internal(other) {
            // The proxy has a private address, so an internal listener would admit every client behind it.
            Some("one is internal, and the proxy in front of the other would expose it".to_owned())
        } else {
            None
        }
    }
}
