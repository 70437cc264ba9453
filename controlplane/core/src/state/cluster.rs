//! Clusters, which group services, tasks and container instances.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::keys::ServiceKey;
use super::service::CapacityProvider;
use super::task::LastStatus;
use crate::id::ClusterName;
use crate::{Exception, Rejection};

/// A cluster. A deleted one stays describable as INACTIVE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    pub name: ClusterName,
    pub active: bool,
    /// Names and values, such as `containerInsights`.
    #[serde(default)]
    pub settings: Vec<(String, String)>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
    /// Providers that tasks may use, in addition to `FARGATE` and those that hosts declare.
    #[serde(default)]
    pub capacity_providers: Vec<String>,
    /// Used for tasks that specify neither a launch type nor a capacity provider.
    #[serde(default)]
    pub default_strategy: Vec<CapacityProvider>,
    /// ARN of the Service Connect namespace for services that specify none.
    #[serde(default)]
    pub default_namespace: Option<String>,
    /// Whether its tasks run on the host pool while it has no hosts. False for clusters from before version 0.3.0.
    #[serde(default)]
    pub borrows_hosts: bool,
}

impl Cluster {
    pub(crate) fn new(name: ClusterName, active: bool) -> Self {
        Self {
            name,
            active,
            settings: Vec::new(),
            tags: Vec::new(),
            capacity_providers: Vec::new(),
            default_strategy: Vec::new(),
            default_namespace: None,
            borrows_hosts: false,
        }
    }
}

/// Resource counts for a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ClusterCounts {
    pub container_instances: usize,
    pub running_tasks: usize,
    pub pending_tasks: usize,
    pub active_services: usize,
}

impl ClusterState {
    /// Looks up an active cluster.
    ///
    /// # Errors
    /// `ClusterNotFoundException` if the cluster is unknown or deleted.
    pub fn active_cluster(&self, name: &ClusterName) -> Result<&Arc<Cluster>, Rejection> {
        let refuse = |message: &str| Rejection::new(Exception::ClusterNotFoundException, message);
        match self.clusters.get(name) {
            Some(cluster) if cluster.active => Ok(cluster),
            Some(_) => Err(refuse("The referenced cluster was inactive.")),
            None => Err(refuse("Cluster not found.")),
        }
    }

    /// Counts a cluster's instances, tasks and services.
    #[must_use]
    pub fn cluster_counts(&self, cluster: &ClusterName) -> ClusterCounts {
        let mut counts = ClusterCounts::default();
        for instance in self.registered_hosts() {
            counts.container_instances += usize::from(instance.cluster == *cluster);
            let tasks = self.live_tasks_on(&instance.id);
            for task in tasks.filter(|task| task.cluster == *cluster) {
                if task.last_status == LastStatus::Running {
                    counts.running_tasks += 1;
                } else if task.last_status < LastStatus::Running {
                    counts.pending_tasks += 1;
                }
            }
        }
        counts.pending_tasks += self
            .provisioning_tasks()
            .iter()
            .filter(|task| task.cluster == *cluster)
            .count();
        counts.active_services = self.services.total(&ServiceKey::ActiveIn(cluster.clone()));
        counts
    }
}
