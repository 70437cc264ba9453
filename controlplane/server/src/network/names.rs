//! The names that resolvers answer for.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, LoadBalancerName};
use roadstead_core::network::Member;
use roadstead_core::network::names::{TTL, named_tasks};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::Task;
use roadstead_proto::agent::{Names, Records};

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

/// A task without an address of its own is reached at its host's.
fn addresses(state: &ClusterState, tasks: &[&Task]) -> BTreeSet<Ipv4Addr> {
    let of_host = |task: &Task| {
        let id = &task.container_instance;
        let address = state.container_instances.get(id)?.address.parse().ok();
        address
            .filter(|one: &Ipv4Addr| !one.is_loopback())
            .or_else(|| Some(state.member(id)?.subnet.gateway()))
    };
    tasks
        .iter()
        .filter_map(|task| task.assigned_address.or_else(|| of_host(task)))
        .collect()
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
