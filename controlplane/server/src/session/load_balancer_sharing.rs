//! Adds the routing data that a node needs to choose between listeners on a shared port.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::network::zones;
use roadstead_proto::lb;

/// `routes` has the listeners of the table, and `state` also their neighbours.
pub(super) fn add(table: &mut lb::Table, state: &ClusterState, routes: &ClusterState) {
    let arns = state.arns();
    let listeners = routes.listeners.values();
    let listeners: BTreeMap<_, _> = listeners
        .map(|listener| (arns.listener(&listener.id), listener))
        .collect();
    let aliases = zones::names_pointing_to_balancers(state);
    let mut aliases_of = BTreeMap::<_, Vec<_>>::new();
    for (alias, target) in &aliases {
        aliases_of.entry(target).or_default().push(alias);
    }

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
        // A DNS record takes precedence over another load balancer's rules for the same name.
        claims.hosts.retain(|host| !aliases.contains_key(host));
        claims.hosts.extend(
            aliases_of
                .get(&balancer.name)
                .into_iter()
                .flatten()
                .copied()
                .cloned(),
        );
        entry.host_names = claims.hosts.into_iter().collect();
        entry.certificate_names = claims.certificates.into_keys().collect();
    }
}
