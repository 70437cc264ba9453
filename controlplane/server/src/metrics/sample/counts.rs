//! Metrics derived from the state alone: counts of tasks, services and container instances.

use std::collections::BTreeMap;

use roadstead_core::id::ServiceId;
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::LastStatus;
use roadstead_core::{ClusterState, health};

use super::Round;

pub(super) fn service(round: &mut Round<'_>, state: &ClusterState, id: &ServiceId) {
    let Some(service) = state
        .services
        .get(id)
        .filter(|service| service.status == ServiceStatus::Active)
    else {
        return;
    };
    let (running, _unreachable) = health::running_tasks(state, service);
    let pending = state
        .live_tasks_of(id)
        .filter(|task| task.last_status == LastStatus::Pending);

    let labels = [
        ("cluster", id.cluster.as_str()),
        ("service", id.service.as_str()),
    ];
    round.gauge(
        "service_desired_tasks",
        &labels,
        service.spec.desired_count.into(),
    );
    round.gauge("service_running_tasks", &labels, running as f64);
    round.gauge("service_pending_tasks", &labels, pending.count() as f64);
}

pub(super) fn clusters(round: &mut Round<'_>, state: &ClusterState) {
    let mut clusters = BTreeMap::<_, [usize; 3]>::new();
    for cluster in state.clusters.keys() {
        let services = state.services.total(&ServiceKey::ActiveIn(cluster.clone()));
        clusters.extend((services > 0).then_some((cluster, [services, 0, 0])));
    }

    // Visiting every task is only necessary when a host can run those of another cluster.
    let borrowers = state.clusters.len() > 1;
    for instance in state.registered_hosts() {
        let [_, instances, tasks] = clusters.entry(&instance.cluster).or_default();
        *instances += 1;
        if !borrowers {
            *tasks += state.count_live_tasks_on(&instance.id);
            continue;
        }
        for task in state.live_tasks_on(&instance.id) {
            let [_, _, tasks] = clusters.entry(&task.cluster).or_default();
            *tasks += 1;
        }
    }
    for (cluster, counts) in clusters {
        for (name, count) in ["cluster_services", "cluster_instances", "cluster_tasks"]
            .into_iter()
            .zip(counts)
        {
            round.gauge(name, &[("cluster", cluster.as_str())], count as f64);
        }
    }
}
