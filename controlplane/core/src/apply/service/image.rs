//! Pins a deployment's images to the digests that its tasks report.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::service::image::{ARCHITECTURE, ResolvedImage};
use crate::state::task::Task;

impl ClusterState {
    /// Records resolved digests for later tasks. The first report wins.
    pub(in crate::apply) fn note_images(&mut self, task: &Task) {
        let (Some(of), Some(id)) = (task.service.as_ref(), task.service_id()) else {
            return;
        };
        let instance = self.container_instances.get(&task.container_instance);
        let architecture = instance.and_then(|instance| instance.attribute(ARCHITECTURE));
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
        let Some(at) = deployments
            .iter()
            .position(|deployment| deployment.id == of.deployment)
        else {
            return;
        };
        let known = |new: &ResolvedImage| {
            let mut images = deployments[at].images.iter();
            images.any(|image| {
                (&image.container, &image.architecture) == (&new.container, &new.architecture)
            })
        };
        let new: Vec<ResolvedImage> = found.into_iter().filter(|image| !known(image)).collect();
        // Most reports add nothing, and modifying the service would clone it.
        if !new.is_empty() {
            Arc::make_mut(service).deployments[at].images.extend(new);
        }
    }
}
