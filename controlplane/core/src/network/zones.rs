//! Turns stored DNS zones into the records that name servers answer with.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::nodes;
use super::withdrawal::Withdrawal;
use crate::id::LoadBalancerName;
use crate::state::document;
use crate::state::document::zone::{Record, Zone};
use crate::state::load_balancer::LoadBalancer;
use crate::{ClusterState, Rejection};

const ALIAS_TTL: u32 = 60;

/// Returns the public zones, with addresses in place of aliases.
pub fn public(state: &ClusterState) -> Result<Vec<Zone>, Rejection> {
    let mut zones = resolve_aliases(state, Zone::public(state)?);
    Withdrawal::current(state).lower_weights(&mut zones);
    Ok(zones)
}

fn resolve_aliases(state: &ClusterState, stored: Vec<Zone>) -> Vec<Zone> {
    if stored.iter().all(|zone| zone.route53.is_none()) {
        return stored;
    }
    let nodes = node_addresses(state);
    let balancers = state
        .load_balancers
        .iter()
        .map(|(name, balancer)| (name, balancer_records(state, balancer, &stored, &nodes)));
    let balancers = BTreeMap::from_iter(balancers);
    let resolve = |zone: &Zone| {
        let mut records = Vec::new();
        for record in without_local_aliases(zone) {
            match target_balancer(&record) {
                Some(name) => {
                    records.extend(renamed(balancers.get(name).into_iter().flatten(), &record));
                }
                None => records.push(record),
            }
        }
        let server = default_name_server(&zone.name);
        if zone.route53.is_some()
            && zone.name_servers.contains(&server)
            && records.iter().all(|record| record.name != server)
        {
            records.extend(address_records(&server, &nodes));
        }
        Zone {
            name: zone.name.clone(),
            name_servers: zone.name_servers.clone(),
            records,
            route53: None,
        }
    };
    stored.iter().map(resolve).collect()
}

#[must_use]
pub fn default_name_server(zone: &str) -> String {
    format!("ns.{zone}")
}

#[must_use]
pub fn target_balancer(record: &Record) -> Option<&LoadBalancerName> {
    record.alias.as_ref()?.load_balancer.as_ref()
}

#[must_use]
pub fn is_local_alias(record: &Record) -> bool {
    record.alias.is_some() && target_balancer(record).is_none()
}

/// Replaces each alias to another name of the zone with that name's records. Only aliases to load balancers remain.
#[must_use]
pub fn without_local_aliases(zone: &Zone) -> Vec<Record> {
    let (aliases, others): (Vec<_>, Vec<_>) = zone
        .records
        .iter()
        .partition(|record| is_local_alias(record));
    let resolved = aliases.iter().flat_map(|alias| {
        renamed(
            others
                .iter()
                .copied()
                .filter(|record| record.name == alias.value),
            alias,
        )
    });
    others.iter().copied().cloned().chain(resolved).collect()
}

fn renamed<'a>(records: impl Iterator<Item = &'a Record>, alias: &Record) -> Vec<Record> {
    let matching = records.filter(|record| record.r#type == alias.r#type);
    matching
        .map(|record| Record {
            name: alias.name.clone(),
            ..record.clone()
        })
        .collect()
}

/// The operator's records for the load balancer's DNS name come first, because hosts behind NAT do not know their public addresses.
fn balancer_records(
    state: &ClusterState,
    balancer: &LoadBalancer,
    zones: &[Zone],
    nodes: &BTreeSet<IpAddr>,
) -> Vec<Record> {
    let own = &balancer.settings.addresses;
    let name = state.public_name(balancer);
    let wildcard = name
        .as_ref()
        .filter(|_| own.is_empty())
        .and_then(|name| Some(format!("*.{}", name.split_once('.')?.1)));
    for name in [name, wildcard].into_iter().flatten() {
        let records = zones.iter().flat_map(|zone| &zone.records);
        let found = records.filter(|record| {
            record.name == name
                && record.alias.is_none()
                && ["A", "AAAA"].contains(&record.r#type.as_str())
        });
        let found = Vec::from_iter(found.cloned());
        if !found.is_empty() {
            return found;
        }
    }
    address_records("", if own.is_empty() { nodes } else { own })
}

fn node_addresses(state: &ClusterState) -> BTreeSet<IpAddr> {
    let addresses = state
        .load_balancer_nodes
        .values()
        .filter_map(|node| nodes::client_address(state, node));
    addresses.map(IpAddr::V4).collect()
}

fn address_records(name: &str, addresses: &BTreeSet<IpAddr>) -> Vec<Record> {
    let record = |address: &IpAddr| Record {
        name: name.to_owned(),
        r#type: if address.is_ipv4() { "A" } else { "AAAA" }.to_owned(),
        value: address.to_string(),
        ttl: Some(ALIAS_TTL),
        ..Record::default()
    };
    addresses.iter().map(record).collect()
}

/// Returns each load balancer by its own DNS names.
#[must_use]
pub fn balancer_names(state: &ClusterState) -> BTreeMap<String, &LoadBalancerName> {
    let all = state.load_balancers.iter().flat_map(|(name, balancer)| {
        let own = state
            .public_name(balancer)
            .into_iter()
            .chain([crate::state::load_balancer::of_load_balancer(name)]);
        own.map(move |dns_name| (dns_name, name))
    });
    all.collect()
}

/// Returns the names that lead to a load balancer by an alias, a CNAME, or a CNAME to either of those.
#[must_use]
pub fn names_pointing_to_balancers(state: &ClusterState) -> BTreeMap<String, LoadBalancerName> {
    let mut zones = document::readable::<Zone>(state);
    if zones.is_empty() {
        return BTreeMap::new();
    }
    let own = balancer_names(state);
    // Later entries win, and a private zone must not take a public name's traffic.
    zones.sort_by_key(|zone| !zone.is_private());
    let records = Vec::from_iter(zones.iter().flat_map(without_local_aliases));
    let mut names = BTreeMap::new();
    for record in records
        .iter()
        .chain(&records)
        .filter(|record| !own.contains_key(&record.name))
    {
        let by_cname = own
            .get(&record.value)
            .copied()
            .or_else(|| names.get(&record.value))
            .filter(|_| record.r#type == "CNAME");
        if let Some(balancer) = target_balancer(record).or(by_cname).cloned() {
            names.insert(record.name.clone(), balancer);
        }
    }
    names
}

/// Reports names that point to different load balancers in different zones. On a shared port, a name can select only one.
#[must_use]
pub fn ambiguous_names(state: &ClusterState) -> BTreeSet<String> {
    let (own, selected) = (balancer_names(state), names_pointing_to_balancers(state));
    let zones = document::readable::<Zone>(state);
    let problem = |record: Record| {
        let by_cname = own
            .get(&record.value)
            .copied()
            .or(selected.get(&record.value))
            .filter(|_| record.r#type == "CNAME");
        let intended = target_balancer(&record).or(by_cname)?;
        let actual = selected.get(&record.name)?;
        let listener = state.listeners_of(intended).find(|listener| {
            state
                .listeners_of(actual)
                .any(|other| state.share_port(listener, other))
        })?;
        Some(format!(
            "The name {} points to load balancers {intended} and {actual}, which share port {}, so all its requests reach {actual}. \
             Use different names or ports.",
            record.name, listener.port
        ))
    };
    zones
        .iter()
        .flat_map(without_local_aliases)
        .filter_map(problem)
        .collect()
}
