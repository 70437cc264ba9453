//! Clusters, which group services, tasks and container instances.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::container_instance::InstanceStatus;
use super::document::{DocumentId, DocumentKind};
use super::service::{CapacityProvider, ServiceStatus, check_capacity};
use super::task::{DesiredStatus, LastStatus};
use super::task_definition::tag;
use super::task_definition::validate::is_name;
use crate::id::ClusterName;
use crate::{Event, Exception, Rejection};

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

const MOST_PROVIDERS: usize = 20;

/// ECS's only cluster setting, and its valid values.
const SETTING: (&str, [&str; 3]) = ("containerInsights", ["disabled", "enabled", "enhanced"]);

impl Cluster {
    fn new(name: ClusterName, active: bool) -> Self {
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
        let instances = self.container_instances.values();
        for instance in instances.filter(|one| one.status != InstanceStatus::Inactive) {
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
        counts.active_services = self
            .services
            .values()
            .filter(|service| {
                service.id.cluster == *cluster && service.status == ServiceStatus::Active
            })
            .count();
        counts
    }

    pub(super) fn create_cluster(&mut self, name: ClusterName) -> Result<Vec<Event>, Rejection> {
        if !is_name(name.as_str()) {
            return Err(Rejection::invalid(
                "clusterName must have 1 to 255 letters, digits, hyphens or underscores.",
            ));
        }
        // Idempotent by name; an inactive cluster comes back under the same ARN.
        if self
            .clusters
            .get(&name)
            .is_some_and(|cluster| cluster.active)
        {
            return Ok(Vec::new());
        }
        self.clusters
            .insert(name.clone(), Arc::new(Cluster::new(name.clone(), true)));
        Ok(vec![Event::ClusterCreated(name)])
    }

    pub(super) fn set_default_namespace(
        &mut self,
        name: ClusterName,
        namespace: Option<String>,
    ) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(&name)?;
        Arc::make_mut(&mut self.clusters[&name]).default_namespace = namespace;
        Ok(vec![Event::ClusterChanged(name)])
    }

    pub(super) fn put_cluster_capacity_providers(
        &mut self,
        name: &ClusterName,
        providers: Vec<String>,
        default_strategy: Vec<CapacityProvider>,
    ) -> Result<Vec<Event>, Rejection> {
        let before = self.active_cluster(name)?;
        check_capacity(None, &default_strategy)?;
        if providers.len() > MOST_PROVIDERS {
            return Err(Rejection::invalid(format!(
                "capacityProviders may have at most {MOST_PROVIDERS} entries."
            )));
        }
        let is_there = |provider: &String| {
            let id = DocumentId {
                kind: DocumentKind::CapacityProvider,
                name: provider.clone(),
            };
            provider.starts_with("FARGATE") || self.documents.contains_key(&id)
        };
        if let Some(unknown) = providers.iter().find(|one| !is_there(one)) {
            return Err(Rejection::invalid(format!(
                "The specified capacity provider '{unknown}' was not found."
            )));
        }
        let mut strategy = default_strategy.iter();
        if let Some(other) = strategy.find(|one| !providers.contains(&one.name)) {
            return Err(Rejection::invalid(format!(
                "The capacity provider '{}' of the default strategy is not among those of the cluster.",
                other.name
            )));
        }
        let mut cluster = Cluster::clone(before);
        cluster.capacity_providers = providers;
        cluster.default_strategy = default_strategy;
        if cluster == **before {
            return Ok(Vec::new());
        }
        self.clusters.insert(name.clone(), Arc::new(cluster));
        Ok(vec![Event::ClusterChanged(name.clone())])
    }

    pub(super) fn update_cluster(
        &mut self,
        name: &ClusterName,
        settings: Option<Vec<(String, String)>>,
        tags: Option<Vec<(String, String)>>,
    ) -> Result<Vec<Event>, Rejection> {
        let before = self.active_cluster(name)?;
        let mut cluster = Cluster::clone(before);
        if let Some(settings) = settings {
            let (known, values) = SETTING;
            let is_known = |(name, value): &(String, String)| {
                name == known && values.contains(&value.as_str())
            };
            if let Some((name, value)) = settings.iter().find(|one| !is_known(one)) {
                return Err(Rejection::invalid(format!(
                    "settings may have {known} with one of {}, not {name} with '{value}'.",
                    values.join(", ")
                )));
            }
            cluster.settings = settings;
        }
        if let Some(tags) = tags {
            tag::check(&tags)?;
            cluster.tags = tags;
        }
        if cluster == **before {
            return Ok(Vec::new());
        }
        self.clusters.insert(name.clone(), Arc::new(cluster));
        Ok(vec![Event::ClusterChanged(name.clone())])
    }

    pub(super) fn delete_cluster(&mut self, name: &ClusterName) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(name)?;
        let in_cluster = |of: &ClusterName| of == name;
        let has_services = self.services.values().any(|service| {
            in_cluster(&service.id.cluster) && service.status != ServiceStatus::Inactive
        });
        if has_services {
            return Err(Rejection::new(
                Exception::ClusterContainsServicesException,
                "The Cluster cannot be deleted while Services are active.",
            ));
        }
        let has_instances = self
            .container_instances
            .values()
            .any(|one| in_cluster(&one.cluster) && one.status != InstanceStatus::Inactive);
        if has_instances {
            return Err(Rejection::new(
                Exception::ClusterContainsContainerInstancesException,
                "The Cluster cannot be deleted while Container Instances are active or draining.",
            ));
        }
        let has_tasks = self.tasks.values().any(|task| {
            in_cluster(&task.cluster)
                && task.desired_status == DesiredStatus::Running
                && !task.stopped()
        });
        if has_tasks {
            return Err(Rejection::new(
                Exception::ClusterContainsTasksException,
                "The Cluster cannot be deleted while Tasks are active.",
            ));
        }
        self.clusters
            .insert(name.clone(), Arc::new(Cluster::new(name.clone(), false)));
        self.delete_schedules_of(name);
        self.delete_releases(|id| id.cluster == *name);
        Ok(vec![Event::ClusterDeleted(name.clone())])
    }
}
