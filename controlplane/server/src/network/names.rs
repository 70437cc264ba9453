//! DNS records for services, load balancers, Cloud Map and Service Connect.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::network::Member;
use roadstead_core::network::names::{TTL, address, named_tasks, registered_port};
use roadstead_core::state::document::cloud_map::{self, DnsName};
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::load_balancer::{LOAD_BALANCER_ZONE, of_load_balancer};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::agent::{AliasScope, Names, Records, ServiceRecord};
use tracing::warn;

/// Unknown names in other clusters' zones are forwarded, because the operator may also use a domain such as
/// `prod.internal`.
const OWN_ZONES: [&str; 2] = ["default.internal", LOAD_BALANCER_ZONE];

/// Returns the names that are the same on every host, without those of [`fixed`].
pub(super) fn of(state: &ClusterState) -> Names {
    let mut names = Names {
        zones: OWN_ZONES.map(str::to_owned).into(),
        ttl_seconds: TTL.as_secs(),
        private_zones: super::private_zones::from_state(state),
        ..Names::default()
    };
    let mut scopes = BTreeMap::new();
    let services = state
        .services_with_tasks()
        .chain(state.services.find(ServiceKey::Registered));
    let services = BTreeMap::from_iter(services.map(|service| (&service.id, service)));
    for service in services
        .into_values()
        .filter(|service| service.status != ServiceStatus::Inactive)
    {
        let tasks: Vec<&Task> = named_tasks(state, service).collect();
        add(
            &mut names.records,
            &service_name(&service.id),
            addresses(state, &tasks),
        );
        add_aliases(&mut scopes, state, service, &tasks);
    }
    add_replicas(&mut names, state);
    names.aliases = scopes
        .into_values()
        .flat_map(Namespace::into_scopes)
        .collect();
    if let Err(error) = add_cloud_map(&mut names, state) {
        warn!(%error, "some Cloud Map names will not resolve");
    }
    names
}

/// Returns the records that depend on no task. They change rarely, so an agent keeps them between views.
pub(super) fn fixed(state: &ClusterState, host: &Member) -> BTreeMap<String, Records> {
    let mut records = BTreeMap::new();
    for service in state
        .services
        .values()
        .filter(|service| service.status != ServiceStatus::Inactive)
    {
        add(&mut records, &service_name(&service.id), []);
    }

    for (name, balancer) in &state.load_balancers {
        let own = &balancer.settings.addresses;
        let mut addresses = Vec::from_iter(own.iter().filter_map(|address| match address {
            IpAddr::V4(address) => Some(*address),
            IpAddr::V6(_) => None,
        }));
        addresses.extend(own.is_empty().then(|| host.subnet.listeners()));
        // No other name server resolves `NAME.localhost` to the load balancer.
        let local = state
            .public_name(balancer)
            .filter(|name| name.ends_with(".localhost"));
        for name in local.into_iter().chain([of_load_balancer(name)]) {
            add(&mut records, &name, addresses.iter().copied());
        }
    }
    records
}

/// Returns whether [`fixed`] can differ between two states, for a host that keeps its subnet.
pub(crate) fn has_other_fixed_names(before: &ClusterState, after: &ClusterState) -> bool {
    let has_name = |service: Option<&Arc<Service>>| {
        service.is_some_and(|service| service.status != ServiceStatus::Inactive)
    };
    let mut services = after.services.changes_since(&before.services);
    services.any(|(old, new)| has_name(old) != has_name(new))
        || !before.load_balancers.ptr_eq(&after.load_balancers)
        || before.settings.load_balancer_domain != after.settings.load_balancer_domain
}

fn service_name(id: &ServiceId) -> String {
    format!("{}.{}", id.service, zone(&id.cluster))
}

pub(super) fn zone(cluster: &ClusterName) -> String {
    format!("{cluster}.internal").to_ascii_lowercase()
}

/// A replica's name resolves whatever its health, because replicas need each other to become healthy.
fn add_replicas(names: &mut Names, state: &ClusterState) {
    let is_numbered = |service: &&Arc<Service>| {
        state
            .task_definitions
            .get(&service.spec.task_definition)
            .is_some_and(|definition| definition.content.has_replica_volumes())
    };
    for task in state
        .services_with_tasks()
        .filter(is_numbered)
        .flat_map(|service| state.live_tasks_of(&service.id))
    {
        // A service with the same name takes precedence.
        let namesake = task.replica_name().and_then(|name| {
            let id = ServiceId::new(&task.cluster, ServiceName::new(name));
            state.services.get(&id)
        });
        let is_free = |name: &String| {
            !names.records.contains_key(name)
                && namesake.is_none_or(|service| service.status == ServiceStatus::Inactive)
        };
        if let Some(name) = replica_host(task).filter(is_free) {
            add(&mut names.records, &name, address(state, task));
        }
    }
}

pub(crate) fn replica_host(task: &Task) -> Option<String> {
    Some(format!("{}.{}", task.replica_name()?, zone(&task.cluster)).to_ascii_lowercase())
}

fn addresses(state: &ClusterState, tasks: &[&Task]) -> BTreeSet<Ipv4Addr> {
    tasks
        .iter()
        .filter_map(|task| address(state, task))
        .collect()
}

fn add_cloud_map(names: &mut Names, state: &ClusterState) -> Result<(), Rejection> {
    names.zones.extend(cloud_map::zones(state)?);
    for service in state.services.find(ServiceKey::Registered) {
        for registry in &service.spec.settings.registries {
            let Some(DnsName {
                name,
                has_a,
                has_srv,
            }) = cloud_map::dns_name(state, &registry.arn)?
            else {
                continue;
            };
            let tasks: Vec<&Task> = named_tasks(state, service).collect();
            if has_a {
                add(&mut names.records, &name, addresses(state, &tasks));
            }
            for task in tasks.iter().filter(|_| has_srv) {
                let target = format!("{}.{name}", task.id);
                add(&mut names.records, &target, address(state, task));
                let record = registered_port(task, registry).map(|port| ServiceRecord {
                    target,
                    port: port.into(),
                });
                add(&mut names.records, &name, []).services.extend(record);
            }
        }
    }
    Ok(())
}

/// The aliases of one Service Connect namespace, and the addresses of its clients by cluster.
#[derive(Default)]
struct Namespace<'a> {
    clients: BTreeMap<&'a ClusterName, Vec<u32>>,
    records: BTreeMap<String, Records>,
}

impl Namespace<'_> {
    fn into_scopes(self) -> Vec<AliasScope> {
        let scope = |(cluster, clients)| AliasScope {
            clients,
            records: self.records.clone(),
            search_domain: zone(cluster),
            needs_virtual_addresses: true,
        };
        self.clients.into_iter().map(scope).collect()
    }
}

/// Adds a service's tasks to their namespaces: all tasks as clients, and those in `named` as alias targets.
fn add_aliases<'a>(
    scopes: &mut BTreeMap<&'a str, Namespace<'a>>,
    state: &ClusterState,
    service: &'a Service,
    named: &[&Task],
) {
    let connected = |task: &Task| {
        let connect = service.service_connect_of(task)?;
        Some((
            connect.namespace.as_deref()?,
            task.assigned_address?,
            &connect.aliases,
        ))
    };
    for (namespace, address, _) in state
        .live_tasks_of(&service.id)
        .filter_map(|task| connected(task))
    {
        let clients = &mut scopes.entry(namespace).or_default().clients;
        clients
            .entry(&service.id.cluster)
            .or_default()
            .push(address.into());
    }
    // An alias resolves even without a healthy task, because nginx does not start otherwise.
    if named.is_empty()
        && let Some(connect) = &service.spec.settings.service_connect
        && let Some(namespace) = connect.namespace.as_deref()
    {
        let records = &mut scopes.entry(namespace).or_default().records;
        for alias in &connect.aliases {
            add(records, &alias.dns_name, []);
        }
    }
    for (namespace, address, aliases) in named.iter().copied().filter_map(connected) {
        let records = &mut scopes.entry(namespace).or_default().records;
        // Aliases for different ports may share a name.
        for name in aliases
            .iter()
            .map(|alias| &alias.dns_name)
            .collect::<BTreeSet<_>>()
        {
            add(records, name, [address]);
        }
    }
}

fn add<'a>(
    records: &'a mut BTreeMap<String, Records>,
    name: &str,
    addresses: impl IntoIterator<Item = Ipv4Addr>,
) -> &'a mut Records {
    let records = records.entry(name.to_ascii_lowercase()).or_default();
    records
        .addresses
        .extend(addresses.into_iter().map(u32::from));
    records
}
