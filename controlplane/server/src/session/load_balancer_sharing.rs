//! Adds to a routing table what a node needs to select one of the listeners on a port.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::id::LoadBalancerName;
use roadstead_core::network::names;
use roadstead_proto::lb;

/// The table must already have its zones.
pub(super) fn add(table: &mut lb::Table, state: &ClusterState) {
    let arns = state.arns();
    let listeners = state.listeners.values();
    let listeners: BTreeMap<_, _> = listeners.map(|one| (arns.listener(&one.id), one)).collect();
    let aliases = aliases(table, state);
    for entry in &mut table.listeners {
        let Some((listener, balancer)) = listeners.get(&entry.listener_arn).and_then(|listener| {
            Some((
                listener,
                state.load_balancers.get(&listener.id.load_balancer)?,
            ))
        }) else {
            continue;
        };
        entry.addresses = balancer
            .settings
            .addresses
            .iter()
            .map(ToString::to_string)
            .collect();
        if state.sharing_port_with(listener).next().is_none() {
            continue;
        }
        let mut claims = state.claims(balancer);
        // A DNS record says where a name really points, whatever the rules of another load balancer say.
        for (alias, target) in &aliases {
            if **target == balancer.name {
                claims.hosts.insert(alias.clone());
            } else {
                claims.hosts.remove(alias);
            }
        }
        entry.host_names = claims.hosts.into_iter().collect();
        entry.certificate_names = claims.certificates.into_keys().collect();
    }
}

/// Leaves only the listeners that a node of version 0.2.0 serves correctly. It rejects a table in which two have one port.
pub(super) fn remove_for_older_node(table: &mut lb::Table) {
    let mut ports = std::collections::BTreeSet::new();
    table
        .listeners
        .retain(|listener| listener.addresses.is_empty() && ports.insert(listener.port));
}

/// Returns the names whose CNAME records point to a load balancer.
fn aliases<'a>(
    table: &lb::Table,
    state: &'a ClusterState,
) -> BTreeMap<String, &'a LoadBalancerName> {
    let normal = |name: &str| name.trim_end_matches('.').to_ascii_lowercase();
    let mut targets = BTreeMap::new();
    for (name, balancer) in &state.load_balancers {
        let own = state
            .public_name(balancer)
            .into_iter()
            .chain([names::of_load_balancer(name)]);
        targets.extend(own.map(|dns_name| (dns_name, name)));
    }
    let records = table.zones.iter().flat_map(|zone| &zone.records);
    let aliases = records
        .filter(|record| record.r#type() == "CNAME")
        .filter_map(|record| {
            let (alias, target) = (normal(record.name()), targets.get(&normal(record.value()))?);
            (!targets.contains_key(&alias)).then_some((alias, *target))
        });
    aliases.collect()
}
