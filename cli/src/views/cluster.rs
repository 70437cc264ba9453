//! Text output for clusters.

use roadstead_base::output::grid::{Columns, number, text};
use roadstead_client::proto::ecs::Cluster;

use super::placement::capacity;

/// Returns one row for each cluster.
pub(crate) fn clusters(clusters: &[Cluster]) -> String {
    Columns::new(clusters)
        .column("NAME", |cluster| text(cluster.cluster_name.as_ref()))
        .column("STATUS", |cluster| text(cluster.status.as_ref()))
        .column("INSTANCES", |cluster| {
            number(cluster.registered_container_instances_count)
        })
        .column("SERVICES", |cluster| number(cluster.active_services_count))
        .column("RUNNING", |cluster| number(cluster.running_tasks_count))
        .column("PENDING", |cluster| number(cluster.pending_tasks_count))
        .render()
}

/// Renders the cluster table, followed by borrowed hosts and default strategies.
pub(crate) fn described(all: &[Cluster]) -> String {
    let mut parts = vec![clusters(all)];
    for cluster in all {
        if let Some(pool) = &cluster.borrows_hosts_from {
            parts.push(format!(
                "Cluster {} has no hosts of its own, so its tasks run on the hosts of cluster {pool}.",
                cluster.cluster_name()
            ));
        }
        let strategy = capacity(&cluster.default_capacity_provider_strategy);
        if !strategy.is_empty() {
            parts.push(format!(
                "Capacity providers of {}: {strategy}",
                cluster.cluster_name()
            ));
        }
    }
    parts.join("\n\n")
}
