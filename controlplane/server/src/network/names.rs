//! The names that resolvers answer for: those of services and load balancers, of Cloud Map, and of Service Connect.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_core::id::{ClusterName, LoadBalancerName};
use roadstead_core::network::Member;
use roadstead_core::network::names::{TTL, address, named_tasks, registered_port};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::agent::{AliasScope, Names, Records, ServiceRecord};
use tracing::warn;

use crate::api::cloud_map::{self, service::DnsName};

const OF_LOAD_BALANCERS: &str = "elb.internal";

/// Returns the names that are the same on every host.
pub(super) fn of(state: &ClusterState) -> Names {
    let clusters = state.clusters.values().filter(|cluster| cluster.active);
    let mut names = Names {
        zones: clusters
            .map(|cluster| zone(&cluster.name))
            .chain([OF_LOAD_BALANCERS.to_owned()])
            .collect(),
        ttl_seconds: TTL.as_secs(),
        aliases: aliases(state),
        ..Names::default()
    };
    for service in state
        .services
        .values()
        .filter(|one| one.status == ServiceStatus::Active)
    {
        let tasks: Vec<&Task> = named_tasks(state, service).collect();
        let name = format!("{}.{}", service.id.service, zone(&service.id.cluster));
        add(&mut names.records, &name, addresses(state, &tasks));
    }
    if let Err(error) = add_cloud_map(&mut names, state) {
        warn!(%error, "some names of Cloud Map are not answered");
    }
    names
}

pub(super) fn for_host(mut names: Names, state: &ClusterState, host: &Member) -> Names {
    names.search_domain = zone(&host.instance.cluster);
    for name in state.load_balancers.keys() {
        add(
            &mut names.records,
            &of_load_balancer(name),
            [host.subnet.listeners()],
        );
    }
    names
}

/// Returns the name by which containers reach a load balancer.
pub(crate) fn of_load_balancer(name: &LoadBalancerName) -> String {
    format!("{name}.{OF_LOAD_BALANCERS}").to_ascii_lowercase()
}

fn zone(cluster: &ClusterName) -> String {
    format!("{cluster}.internal").to_ascii_lowercase()
}

fn addresses(state: &ClusterState, tasks: &[&Task]) -> BTreeSet<Ipv4Addr> {
    tasks
        .iter()
        .filter_map(|task| address(state, task))
        .collect()
}

fn add_cloud_map(names: &mut Names, state: &ClusterState) -> Result<(), Rejection> {
    names.zones.extend(cloud_map::namespace::zones(state)?);
    for service in state.services.values() {
        for registry in &service.spec.settings.registries {
            let Some(DnsName {
                name,
                has_a,
                has_srv,
            }) = cloud_map::service::dns_name(state, &registry.arn)?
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

fn aliases(state: &ClusterState) -> Vec<AliasScope> {
    let mut scopes: BTreeMap<&str, AliasScope> = BTreeMap::new();
    for service in state
        .services
        .values()
        .filter(|one| one.status != ServiceStatus::Inactive)
    {
        let Some(namespace) = service.spec.settings.namespace() else {
            continue;
        };
        let scope = scopes.entry(namespace).or_default();
        scope.clients.extend(
            state
                .live_tasks_of(&service.id)
                .filter_map(|task| task.assigned_address)
                .map(u32::from),
        );
        for alias in service.spec.settings.aliases() {
            // A task of an older revision may lack the port.
            let has_port = |task: &&Task| {
                state
                    .task_definitions
                    .get(&task.task_definition)
                    .is_some_and(|one| alias.ports(one).is_some())
            };
            let tasks = named_tasks(state, service).filter(has_port);
            let known = &mut add(
                &mut scope.records,
                &alias.dns_name,
                tasks.filter_map(|task| task.assigned_address),
            )
            .addresses;
            // Aliases of several ports may have one name.
            known.sort_unstable();
            known.dedup();
        }
    }
    scopes.into_values().collect()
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
