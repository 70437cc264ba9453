//! The health of a container instance, and whether its cluster could tolerate losing it.

use std::collections::BTreeMap;

use super::{Cause, Health, HealthObservations, Kind, Row};
use crate::advice::Step;
use crate::id::ContainerInstanceId;
use crate::id::subject::Subject;
use crate::state::container_instance::{ContainerInstance, InstanceStatus, Shortage};
use crate::{ClusterState, Timestamp, cost, volumes};

/// Returns `None` for an instance that is deregistered.
pub(super) fn row(
    state: &ClusterState,
    host: &ContainerInstance,
    observed: &HealthObservations,
    now: Timestamp,
) -> Option<Row> {
    let mut conditions = conditions(state, host, observed, now);
    let health = match host.status {
        InstanceStatus::Inactive => return None,
        _ if !host.agent_connected => Health::Down,
        _ if !conditions.is_empty() => Health::Degraded,
        InstanceStatus::Active => Health::Healthy,
        InstanceStatus::Draining if !host.drained_by.is_empty() => Health::Degraded,
        InstanceStatus::Draining if state.live_tasks_on(&host.id).next().is_some() => {
            Health::Changing
        }
        InstanceStatus::Draining => Health::Idle,
    };
    let reason = (health != Health::Healthy).then(|| {
        let daemons = host
            .drained_by
            .iter()
            .map(|daemon| format!("Its critical daemon {daemon} has failed. "));
        daemons
            .chain(
                conditions
                    .iter()
                    .map(|(_, condition)| format!("{condition} ")),
            )
            .chain([Subject::Instance(host.id.clone()).summary(state, &host.cluster)])
            .collect()
    });
    let percent = |part: u32, whole: u32| 100 * u64::from(part) / u64::from(whole.max(1));
    let detail = format!(
        "{} % of CPU and {} % of memory reserved",
        percent(host.reserved.cpu_units, state.capacity_of(host).cpu_units),
        percent(host.reserved.memory_mib, host.registered.memory_mib)
    );
    // The loss of the agent is news even if the host's server was reported first.
    let loss = reason.clone().filter(|_| !host.agent_connected);
    let remedy = (loss.is_some() && volumes::failovers(state, &host.id).is_empty())
        .then(|| Step::Deregister(host.cluster.clone(), host.id.clone()));
    conditions.extend(loss.map(|reason| (Cause::AgentDisconnected, reason)));

    Some(Row {
        name: host.host_name.clone(),
        health,
        reason,
        remedy,
        causes: conditions,
        risk: observed
            .without_room
            .get(&host.id)
            .map(|group| format!("No other host has room for {group}.")),
        ..Row::healthy(
            Kind::Instance,
            Some(&host.cluster),
            host.id.as_str(),
            detail,
        )
    })
}

/// Describes the conditions that were reported for an instance and still hold.
fn conditions(
    state: &ClusterState,
    host: &ContainerInstance,
    observed: &HealthObservations,
    now: Timestamp,
) -> Vec<(Cause, String)> {
    let disk = host.disk_pressure.then(|| {
        let mut text = "Its disk is nearly full, so it gets no new tasks.".to_owned();
        let deleted = Vec::from_iter(state.deleted_volumes_on(&host.id)).join(", ");
        if !deleted.is_empty() {
            let size = observed.deleted_bytes.get(&host.id).map_or_else(|| "the data".to_owned(), |bytes| format!("{} MiB", bytes.div_ceil(1 << 20)));
            text += &format!(" It holds {size} of deleted volumes: {deleted:.200}. List them with `ctl volume copies`, and free the space with `ctl volume delete NAME --purge`.");
        }
        text
    });
    let clone = host
        .rejected_clone
        .as_ref()
        .filter(|clone| clone.is_recent(now));
    let clone = clone.filter(|clone| clone.address != host.address).map(|clone| {
        format!(
            "It is registered at {}, and an agent at {} claims the same identity. If that host is a clone, run `ctl agent delete` there and join it again.",
            host.address, clone.address
        )
    });
    let conditions = [(Cause::Disk, disk), (Cause::Clone, clone)].into_iter();
    conditions
        .filter_map(|(cause, text)| Some((cause, text?)))
        .chain(
            host.load
                .shortage
                .map(|shortage| (Cause::Shortage(shortage), describe(shortage).to_owned())),
        )
        .collect()
}

fn describe(shortage: Shortage) -> &'static str {
    match shortage {
        Shortage::Memory => {
            "Its memory is nearly used up, so it gets no new tasks. `ctl doctor` lists the services that use more than they reserve."
        }
        Shortage::Processes => {
            "Its tasks have nearly as many processes as it allows, so it gets no new tasks. `ctl top` shows their counts."
        }
        Shortage::Connections => {
            "Its connection tracking table is nearly full, so new connections may fail. Raise net.netfilter.nf_conntrack_max there."
        }
    }
}

/// Simulates losing each of a cluster's fullest instances, and returns those whose tasks would not fit elsewhere.
#[must_use]
pub fn without_room(state: &ClusterState) -> BTreeMap<ContainerInstanceId, String> {
    /// Kept low because each simulation scans all other instances, and this runs every few seconds.
    const MAX_TRIED: usize = 3;
    let mut found = BTreeMap::new();
    for cluster in state.clusters.keys() {
        let mut hosts = cost::hosts(state, cluster);
        hosts.sort_by_key(|host| (host.reserved.memory_mib, host.reserved.cpu_units));
        let fullest = hosts.into_iter().rev().take(MAX_TRIED);
        found.extend(
            fullest.filter_map(|host| Some((host.id.clone(), cost::unplaced(state, &[host])?))),
        );
    }
    found
}
