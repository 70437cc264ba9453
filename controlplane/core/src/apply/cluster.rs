//! Creates, updates and deletes clusters.

use std::sync::Arc;

use crate::id::ClusterName;
use crate::state::ClusterState;
use crate::state::cluster::Cluster;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::service::{CapacityProvider, ServiceStatus, check_capacity};
use crate::state::tag;
use crate::state::task::DesiredStatus;
use crate::state::task_definition::validate::is_name;
use crate::{Event, Exception, Rejection};

const MAX_PROVIDERS: usize = 20;

/// ECS's only cluster setting, and its valid values.
const SETTING: (&str, [&str; 3]) = ("containerInsights", ["disabled", "enabled", "enhanced"]);

impl ClusterState {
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
        if providers.len() > MAX_PROVIDERS {
            return Err(Rejection::invalid(format!(
                "capacityProviders may have at most {MAX_PROVIDERS} entries."
            )));
        }
        let is_stored = |provider: &String| {
            let id = DocumentId::new(DocumentKind::CapacityProvider, provider);
            provider.starts_with("FARGATE") || self.documents.contains_key(&id)
        };
        if let Some(unknown) = providers.iter().find(|provider| !is_stored(provider)) {
            return Err(Rejection::invalid(format!(
                "The specified capacity provider '{unknown}' was not found."
            )));
        }
        let mut strategy = default_strategy.iter();
        if let Some(other) = strategy.find(|provider| !providers.contains(&provider.name)) {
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
            if let Some((name, value)) = settings.iter().find(|setting| !is_known(setting)) {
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
        if self.hosts_of(name).next().is_some() {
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
        self.forget_declarations_in(name);
        Ok(vec![Event::ClusterDeleted(name.clone())])
    }
}
