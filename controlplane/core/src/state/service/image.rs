//! Resolves a deployment's image tags to digests.
//!
//! Each tag is resolved once per deployment ("Container image resolution" in the ECS guide). Unless a release has planned the digest,
//! the first task to pull reports it. Later tasks use it even if the tag has moved.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Deployment, Service};
use crate::id::{ClusterName, TaskDefinitionId};
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::task::Task;
use crate::state::task_definition::ContainerDefinition;

pub const ARCHITECTURE: &str = "ecs.cpu-architecture";

/// The digest that a container's tag resolved to on one architecture.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResolvedImage {
    pub container: String,
    pub architecture: Option<String>,
    pub digest: String,
}

impl ClusterState {
    /// Returns the digests that a service runs, for the containers to which `revision` gives the same image.
    #[must_use]
    pub fn images_to_keep(
        &self,
        service: &Service,
        revision: &TaskDefinitionId,
    ) -> Vec<ResolvedImage> {
        let primary = service.primary();
        let name = |id, image: &ResolvedImage| {
            Some(
                &self
                    .task_definitions
                    .get(id)?
                    .container(&image.container)?
                    .image,
            )
        };
        let images = primary.images.iter();
        images
            .filter(|image| name(revision, image) == name(&primary.task_definition, image))
            .cloned()
            .collect()
    }

    /// Returns the images that a host should keep even when unused: those of services, and of each family's latest
    /// revision, which is likely to run next. `cluster` is the cluster configured in the host's agent.
    #[must_use]
    pub fn needed_images(&self, cluster: &ClusterName) -> BTreeSet<String> {
        let mut images = BTreeSet::new();
        let newest = self.families.iter().filter_map(|(family, revision)| {
            let newest = self.revisions(family).next_back()?;
            (newest.active() && newest.id.revision.get() == *revision).then_some(newest)
        });
        for definition in newest {
            let containers = definition.content.containers.iter();
            images.extend(containers.map(|container| container.image.clone()));
        }
        let hosts = self.container_instances.values();
        let moved = hosts.filter(|host| host.configured_cluster.as_ref() == Some(cluster));
        let owners: BTreeSet<_> = moved.map(|host| &host.cluster).chain([cluster]).collect();
        let services = self.services.values().filter(|service| {
            let mut owners = owners.iter();
            owners.any(|owner| self.may_use_hosts(&service.id.cluster, owner))
        });
        for service in services {
            for deployment in &service.deployments {
                let definition = self.task_definitions.get(&deployment.task_definition);
                for container in definition
                    .iter()
                    .flat_map(|definition| &definition.content.containers)
                {
                    let resolved = deployment.images.iter();
                    let resolved = resolved.filter(|image| image.container == container.name);
                    images.extend(
                        resolved.map(|image| format!("{}@{}", container.image, image.digest)),
                    );
                    images.insert(container.image.clone());
                }
            }
        }
        images
    }

    /// Returns the image that a container of `task` runs: by digest once its deployment has one.
    #[must_use]
    pub fn image_for(&self, task: &Task, container: &ContainerDefinition) -> String {
        let instance = self.container_instances.get(&task.container_instance);
        let deployment = self
            .service_of(task)
            .and_then(|own| own.deployment_of(task));
        match deployment.zip(instance) {
            Some((deployment, instance)) => deployment.image_on(instance, container),
            None => container.image.clone(),
        }
    }
}

impl Deployment {
    /// Returns the image that a container runs on an instance: by digest once the deployment has one for its architecture.
    pub(crate) fn image_on(
        &self,
        instance: &ContainerInstance,
        container: &ContainerDefinition,
    ) -> String {
        let is_pinned =
            container.advanced.version_consistency != Some(false) && !container.image.contains('@');
        let architecture = instance.attribute(ARCHITECTURE);
        let resolved = self.images.iter().find(|image| {
            image.container == container.name && image.architecture.as_deref() == architecture
        });
        match resolved.filter(|_| is_pinned) {
            Some(image) => format!("{}@{}", container.image, image.digest),
            None => container.image.clone(),
        }
    }
}
