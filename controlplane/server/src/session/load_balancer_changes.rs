//! Finds what has changed since a node's last routing table, so that a rollout or a new site sends only its own part.
//!
//! Changes only add and replace. A removal, and anything that can affect the listeners of other load balancers, needs a whole table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::id::{LoadBalancerName, TargetGroupName};
use roadstead_core::network::zones::names_pointing_to_balancers;
use roadstead_core::state::load_balancer::{Listener, LoadBalancer};
use roadstead_core::state::service::ServiceLoadBalancer;
use roadstead_core::targets;
use roadstead_core::weights::{Shares, Weights};
use roadstead_proto::console::Zone;
use roadstead_proto::lb::{Table, TargetGroup};

/// The table that a node has.
#[derive(Debug)]
pub(super) struct SentTable {
    revision: u64,
    servers: Vec<String>,
    zones: Vec<Zone>,
    /// By ARN.
    groups: BTreeMap<String, TargetGroup>,
    weights: Vec<(ServiceLoadBalancer, bool, Shares)>,
    /// The newest state that was compared. An older one would keep its memory in use.
    seen: Arc<ClusterState>,
    /// The groups whose services or tasks have changed.
    stale_groups: BTreeSet<TargetGroupName>,
    stale_routes: Vec<Route>,
    needs_whole: bool,
}

#[derive(Debug)]
enum Route {
    Balancer(LoadBalancerName),
    Group(TargetGroupName),
}

/// The part of a table that has to be built again.
#[derive(Debug)]
pub(super) struct Scope {
    /// The groups whose services or tasks have changed.
    pub(super) groups: BTreeSet<TargetGroupName>,
    /// The state with only the load balancers that are connected to a changed route. `None` if no route has changed.
    pub(super) routes: Option<Arc<ClusterState>>,
    /// The groups that are connected to a changed route. All their listeners are in `routes`.
    pub(super) routed_groups: BTreeSet<TargetGroupName>,
}

impl SentTable {
    pub(super) fn new(table: &Table, state: &Arc<ClusterState>) -> Self {
        let groups = table.target_groups.iter();
        Self {
            revision: table.revision,
            servers: table.servers.clone(),
            zones: table.zones.clone(),
            groups: groups
                .map(|group| (group.target_group_arn.clone(), group.clone()))
                .collect(),
            weights: Weights::from_state(state).inputs(),
            seen: Arc::clone(state),
            stale_groups: BTreeSet::new(),
            stale_routes: Vec::new(),
            needs_whole: false,
        }
    }

    pub(super) fn observe(&mut self, state: &Arc<ClusterState>) {
        let seen = std::mem::replace(&mut self.seen, Arc::clone(state));
        if Arc::ptr_eq(&seen, state) || self.needs_whole {
            return;
        }

        match changed_routes(&seen, state) {
            Some(routes) => self.stale_routes.extend(routes),
            None => self.needs_whole = true,
        }
        self.stale_groups
            .extend(targets::changed_groups(&seen, state).into_iter().cloned());
    }

    /// Returns what has changed up to the state that was observed last, or `None` if the node needs a whole table.
    pub(super) fn take_scope(&mut self, servers: &[String]) -> Option<Scope> {
        let state = &self.seen;
        if self.needs_whole
            || self.servers != servers
            || self.weights != Weights::from_state(state).inputs()
        {
            return None;
        }

        let mut scope = Scope {
            groups: std::mem::take(&mut self.stale_groups),
            routes: None,
            routed_groups: BTreeSet::new(),
        };
        if !self.stale_routes.is_empty() {
            let stale = std::mem::take(&mut self.stale_routes);
            scope.routes = Some(Arc::new(connected(state, stale, &mut scope.routed_groups)?));
        }
        Some(scope)
    }

    /// Turns the table of `scope` into a message of changes. Returns `None` if the node needs a whole table.
    pub(super) fn complete(&mut self, mut table: Table, scope: &Scope) -> Option<Table> {
        if scope.routes.is_some() && std::mem::take(&mut table.zones) != self.zones {
            return None;
        }

        let arns = self.seen.arns();
        let routed = scope.routed_groups.iter();
        let routed = BTreeSet::from_iter(routed.map(|name| arns.target_group(name)));
        for mut group in std::mem::take(&mut table.target_groups) {
            let arn = group.target_group_arn.clone();
            if !routed.contains(&arn) {
                // These also depend on its listeners, which have not changed.
                let sent = self.groups.get(&arn)?;
                group.health_check.clone_from(&sent.health_check);
                group.prefers_own_zone = sent.prefers_own_zone;
                if group == *sent {
                    continue;
                }
            }
            self.groups.insert(arn, group.clone());
            table.target_groups.push(group);
        }

        table.base_revision = std::mem::replace(&mut self.revision, table.revision);
        // A base of 0 would mean a whole table.
        (table.base_revision != 0).then_some(table)
    }
}

/// Returns the routes that differ between two states, or `None` if nodes need a whole table.
fn changed_routes(before: &ClusterState, after: &ClusterState) -> Option<Vec<Route>> {
    if before.whole_table_version.0 != after.whole_table_version.0 {
        return None;
    }

    let mut routes = Vec::new();
    for (old, new) in after.load_balancers.changes_since(&before.load_balancers) {
        if old.is_some_and(|old| !is_self_contained(old)) {
            return None;
        }
        routes.push(Route::Balancer(new?.name.clone()));
    }
    // A DNS record for a new load balancer takes its name from the rules of the others.
    if !routes.is_empty()
        && names_pointing_to_balancers(before) != names_pointing_to_balancers(after)
    {
        return None;
    }

    for (old, new) in after.listeners.changes_since(&before.listeners) {
        let new = new?;
        if old.is_some_and(|old| place(old) != place(new)) {
            return None;
        }
        routes.push(balancer_of(new));
        let former_groups = old.into_iter().flat_map(|old| old.target_groups());
        routes.extend(former_groups.cloned().map(Route::Group));

        // A listener that was alone on its port was sent without its host names.
        let oldest = after.sharing_port_with(new).next();
        let was_alone = oldest.filter(|oldest| before.sharing_port_with(oldest).next().is_none());
        routes.extend(was_alone.map(balancer_of));
    }

    for (_, new) in after.certificates.changes_since(&before.certificates) {
        routes.extend(after.listeners_with(&new?.id).map(balancer_of));
    }
    let groups = targets::changed_settings(before, after);
    routes.extend(groups.cloned().map(Route::Group));
    Some(routes)
}

/// Returns the state with only the load balancers that are connected to `routes` by target groups, and adds those to `groups`.
///
/// A group's health check depends on all its listeners, and a node checks a listener together with its groups. Returns `None` if the
/// node needs a whole table.
fn connected(
    state: &ClusterState,
    mut routes: Vec<Route>,
    groups: &mut BTreeSet<TargetGroupName>,
) -> Option<ClusterState> {
    let mut part = ClusterState::clone(state);
    part.load_balancers = Default::default();
    part.listeners = Default::default();

    while let Some(route) = routes.pop() {
        match route {
            Route::Balancer(name) if !part.load_balancers.contains_key(&name) => {
                let balancer = state.load_balancers.get(&name);
                let balancer = balancer.filter(|balancer| is_self_contained(balancer))?;
                for listener in state.listeners_of(&name) {
                    routes.extend(listener.target_groups().cloned().map(Route::Group));
                    part.listeners
                        .insert(listener.id.clone(), Arc::new(listener.clone()));
                }
                part.load_balancers.insert(name, Arc::clone(balancer));
            }
            Route::Group(name) if !groups.contains(&name) => {
                if !state.target_groups.contains_key(&name) {
                    return None;
                }
                routes.extend(state.listeners_to(&name).map(balancer_of));
                // A rule that names one group of a service's pair forwards to both.
                for service in state.services_of_group(&name) {
                    routes.extend(service.spec.target_groups().cloned().map(Route::Group));
                }
                groups.insert(name);
            }
            Route::Balancer(_) | Route::Group(_) => {}
        }
    }
    Some(part)
}

/// Addresses decide which other listeners share a port, and security groups which clients other listeners admit.
fn is_self_contained(balancer: &LoadBalancer) -> bool {
    balancer.settings.addresses.is_empty() && balancer.settings.security_groups.is_empty()
}

fn place(listener: &Listener) -> (u16, u32, &'static str) {
    (listener.port, listener.port_rank, listener.protocol.name())
}

fn balancer_of(listener: &Listener) -> Route {
    Route::Balancer(listener.id.load_balancer.clone())
}
