//! Which images the tags of a deployment's containers lead to.
//!
//! A tag is resolved once for each deployment ("Container image resolution" in the ECS guide): the first task that has
//! pulled says which image it found, and those that follow get the same one, whatever was pushed since.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::id::ClusterName;
use crate::state::ClusterState;
use crate::state::task::Task;
use crate::state::task_definition::ContainerDefinition;

/// An agent with this attribute knows an image by its digest also where no registry has it.
const BY_DIGEST: &str = "roadstead.capability.image-by-digest";
const ARCHITECTURE: &str = "ecs.cpu-architecture";

/// What a container's tag led to. Each architecture has an image of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResolvedImage {
    pub container: String,
    pub architecture: Option<String>,
    pub digest: String,
}

impl ClusterState {
    /// Returns the images that a host should keep though no container has them: those of services, and of the newest
    /// revision of each family, which people run next. `cluster` is the one in the settings of the host's agent.
    #[must_use]
    pub fn needed_images(&self, cluster: &ClusterName) -> BTreeSet<String> {
        let mut images = BTreeSet::new();
        let definitions = self.task_definitions.values();
        let newest = definitions.filter(|one| {
            let newest = self.families.get(&one.id.family);
            one.active() && newest == Some(&one.id.revision.get())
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
                for container in definition.iter().flat_map(|one| &one.content.containers) {
                    let resolved = deployment.images.iter();
                    let resolved = resolved.filter(|image| image.container == container.name);
                    images
                        .extend(resolved.map(|one| format!("{}@{}", container.image, one.digest)));
                    images.insert(container.image.clone());
                }
            }
        }
        images
    }

    /// Returns the image that a container of `task` runs: by digest once its deployment has one.
    #[must_use]
    pub fn image_for(&self, task: &Task, container: &ContainerDefinition) -> String {
        let resolved = || {
            let instance = self.container_instances.get(&task.container_instance)?;
            instance.attribute(BY_DIGEST)?;
            let of = task.service.as_ref()?;
            let service = self.service_of(task)?;
            let deployment = service
                .deployments
                .iter()
                .find(|one| one.id == of.deployment)?;
            let architecture = instance.attribute(ARCHITECTURE);
            deployment.images.iter().find(|image| {
                image.container == container.name && image.architecture.as_deref() == architecture
            })
        };
        if container.advanced.version_consistency == Some(false) {
            return container.image.clone();
        }
        match resolved() {
            Some(image) if !container.image.contains('@') => {
                format!("{}@{}", container.image, image.digest)
            }
            Some(_) | None => container.image.clone(),
        }
    }

    /// Keeps what the tags led to, for tasks that follow; the first to tell counts.
    pub(in crate::state) fn note_images(&mut self, task: &Task) {
        let (Some(of), Some(id)) = (task.service.as_ref(), task.service_id()) else {
            return;
        };
        let instance = self.container_instances.get(&task.container_instance);
        let architecture = instance.and_then(|one| one.attribute(ARCHITECTURE));
        let found = task.containers.iter().filter_map(|container| {
            Some(ResolvedImage {
                container: container.name.clone(),
                architecture: architecture.map(str::to_owned),
                digest: container.image_digest.clone()?,
            })
        });
        let found: Vec<ResolvedImage> = found.collect();
        if found.is_empty() {
            return;
        }
        let Some(service) = self.services.get_mut(&id) else {
            return;
        };
        let deployments = &service.deployments;
        let Some(at) = deployments.iter().position(|one| one.id == of.deployment) else {
            return;
        };
        let known = |new: &ResolvedImage| {
            let mut images = deployments[at].images.iter();
            images.any(|one| {
                (&one.container, &one.architecture) == (&new.container, &new.architecture)
            })
        };
        let new: Vec<ResolvedImage> = found.into_iter().filter(|image| !known(image)).collect();
        // Most reports tell nothing new, and a changed service costs a copy.
        if !new.is_empty() {
            Arc::make_mut(service).deployments[at].images.extend(new);
        }
    }
}
