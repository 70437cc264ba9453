//! The names and virtual addresses in named networks, such as those of a Compose file.
//!
//! A name resolves to an address that outlives deployments, because programs such as nginx resolve a name only once.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, TaskDefinitionId};
use roadstead_core::id::{ServiceId, ServiceName};
use roadstead_core::network::Member;
use roadstead_core::network::names::{has_primary_check, named_tasks};
use roadstead_core::state::keys::{RevisionKey, ServiceKey};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::state::task::{DesiredStatus, Task};
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::state::task_definition::extensions::NetworkMembership;
use roadstead_proto::agent::{AliasScope, Records, VirtualAddress};

/// A service in a network.
struct Endpoint<'a> {
    membership: &'a NetworkMembership,
    targets: Vec<u32>,
    follows_primary: bool,
    /// All of the service's tasks, if they resolve its name to each other.
    peers: Vec<u32>,
}

pub(super) struct NamedNetworks<'a>(BTreeMap<(&'a ClusterName, &'a str), Vec<Endpoint<'a>>>);

impl<'a> NamedNetworks<'a> {
    pub(super) fn from_state(state: &'a ClusterState) -> Self {
        // Only the networks that have a task are ever looked up.
        let of_services = state
            .services_with_tasks()
            .flat_map(|service| state.live_tasks_of(&service.id));
        let tasks = of_services.chain(state.live_standalone_tasks());
        let revisions =
            BTreeSet::from_iter(tasks.map(|task| (&task.cluster, &task.task_definition)));

        let mut networks = BTreeMap::new();
        for (cluster, revision) in revisions {
            for network in memberships(state, revision) {
                networks
                    .entry((cluster, network.name.as_str()))
                    .or_insert_with(|| {
                        let members = members(state, cluster, &network.name).into_iter();
                        Vec::from_iter(members.map(|(service, membership)| Endpoint {
                            membership,
                            targets: targets(state, service, &membership.name),
                            follows_primary: has_primary_check(state, service),
                            peers: peers(state, service, membership),
                        }))
                    });
            }
        }
        Self(networks)
    }

    /// Returns the aliases and virtual addresses for the tasks on a host.
    pub(super) fn for_host(
        &self,
        state: &ClusterState,
        host: &Member,
    ) -> (Vec<AliasScope>, Vec<VirtualAddress>) {
        let mut clients = BTreeMap::<_, Vec<u32>>::new();
        for task in state
            .live_tasks_on(&host.instance.id)
            .filter(|_| !self.0.is_empty())
        {
            for membership in memberships(state, &task.task_definition) {
                clients
                    .entry((&task.cluster, membership.name.as_str()))
                    .or_default()
                    .extend(task.assigned_address.map(u32::from));
            }
        }
        let (mut scopes, mut addresses) = (Vec::new(), Vec::new());
        for (network, clients) in clients
            .into_iter()
            .filter(|(_, clients)| !clients.is_empty())
        {
            let mut scope = AliasScope {
                clients,
                search_domain: super::names::zone(network.0),
                ..AliasScope::default()
            };
            for Endpoint {
                membership,
                targets,
                follows_primary,
                peers,
            } in self.0.get(&network).into_iter().flatten()
            {
                // The first scope that has a name answers, so this one precedes the network's.
                scopes.extend(peer_scope(&scope, membership, peers));

                let address = membership.virtual_address.map(u32::from);
                for alias in &membership.aliases {
                    let records = scope.records.entry(alias.to_ascii_lowercase()).or_default();
                    records.addresses.extend(if address.is_some() {
                        address.as_slice()
                    } else {
                        targets
                    });
                }
                addresses.extend(address.map(|address| VirtualAddress {
                    address,
                    clients: scope.clients.clone(),
                    targets: targets.clone(),
                    follows_primary: *follows_primary,
                }));
            }
            scopes.push(scope);
        }
        (scopes, addresses)
    }
}

/// Returns the services in a network, by ID.
fn members<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    network: &str,
) -> Vec<(&'a Service, &'a NetworkMembership)> {
    let mut members = Vec::new();
    for revision in state
        .task_definitions
        .find(RevisionKey::Network(network.to_owned()))
    {
        let services = state
            .services
            .find(ServiceKey::Revision(revision.id.clone()));
        for service in services.filter(|service| {
            service.id.cluster == *cluster
                && service.status != ServiceStatus::Inactive
                && service.spec.task_definition == revision.id
        }) {
            let own = revision
                .content
                .networks()
                .iter()
                .filter(|own| own.name == network);
            members.extend(own.map(|membership| (service.as_ref(), membership)));
        }
    }
    members.sort_by_key(|(service, _)| &service.id);
    members
}

/// Replicas see each other whatever their health, because they may need each other to become healthy.
fn peers(state: &ClusterState, service: &Service, membership: &NetworkMembership) -> Vec<u32> {
    if membership.virtual_address.is_some() || has_primary_check(state, service) {
        return Vec::new();
    }
    let tasks = state
        .live_tasks_of(&service.id)
        .filter(|task| task.desired_status == DesiredStatus::Running);
    tasks
        .filter_map(|task| task.assigned_address.map(u32::from))
        .collect()
}

fn peer_scope(
    network: &AliasScope,
    membership: &NetworkMembership,
    peers: &[u32],
) -> Option<AliasScope> {
    let clients = Vec::from_iter(
        peers
            .iter()
            .copied()
            .filter(|peer| network.clients.contains(peer)),
    );
    let records = membership.aliases.iter().map(|alias| {
        (
            alias.to_ascii_lowercase(),
            Records {
                addresses: peers.to_vec(),
                ..Records::default()
            },
        )
    });
    (!clients.is_empty()).then(|| AliasScope {
        clients,
        records: records.collect(),
        search_domain: network.search_domain.clone(),
        ..AliasScope::default()
    })
}

/// Removes the names that stand for all replicas from a container's own names, because `/etc/hosts` would hide the other replicas.
pub(crate) fn remove_shared_names(
    own_names: &mut Vec<String>,
    definition: &NewTaskDefinition,
    task: &Task,
    hostname: Option<&str>,
) {
    if own_names.is_empty() || task.service.is_none() || definition.has_primary_check() {
        return;
    }
    for network in definition
        .networks()
        .iter()
        .filter(|network| network.virtual_address.is_none())
    {
        own_names.retain(|name| !network.aliases.contains(name) || Some(name.as_str()) == hostname);
    }

    // Agents serve Docker's resolver address only to a container that has an own name.
    if own_names.is_empty() {
        own_names.push(task.id.to_string());
    }
}

pub(super) fn memberships<'a>(
    state: &'a ClusterState,
    definition: &TaskDefinitionId,
) -> &'a [NetworkMembership] {
    state
        .task_definitions
        .get(definition)
        .map_or(&[], |definition| definition.content.networks())
}

/// Returns the healthy tasks, or all if none is healthy: members of a cluster may need each other to become healthy.
/// A service that has a primary check gets no such fallback.
fn targets(state: &ClusterState, service: &Service, network: &str) -> Vec<u32> {
    let address = |task: &Task| {
        let is_member = memberships(state, &task.task_definition)
            .iter()
            .any(|membership| membership.name == network);
        task.assigned_address.filter(|_| is_member).map(u32::from)
    };
    let healthy = Vec::from_iter(named_tasks(state, service).filter_map(address));
    if healthy.is_empty() && !has_primary_check(state, service) {
        state
            .live_tasks_of(&service.id)
            .filter(|task| task.desired_status == DesiredStatus::Running)
            .filter_map(|task| address(task))
            .collect()
    } else {
        healthy
    }
}

/// Returns the names in a task's networks that are also the names of services in its cluster.
pub(crate) fn names_for(state: &ClusterState, task: &Task) -> Vec<String> {
    let own = memberships(state, &task.task_definition);
    let shared = own
        .iter()
        .flat_map(|own| members(state, &task.cluster, &own.name));
    let aliases = BTreeSet::from_iter(
        shared
            .flat_map(|(_, membership)| &membership.aliases)
            .map(String::as_str),
    );

    let is_service = |name: &&str| {
        let id = ServiceId::new(&task.cluster, ServiceName::new(name));
        let service = state.services.get(&id);
        service.is_some_and(|service| service.status != ServiceStatus::Inactive)
    };
    aliases
        .into_iter()
        .filter(is_service)
        .map(str::to_owned)
        .collect()
}
