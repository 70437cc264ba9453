//! Limits a deployment to the CPU architecture that its images support.

use super::Service;
use crate::id::DeploymentId;
use crate::state::task_definition::{CpuArchitecture, Requirement, TaskDefinition};

impl Service {
    /// Returns the attributes that an instance needs for the tasks of a deployment.
    pub(crate) fn requirements(
        &self,
        id: DeploymentId,
        definition: &TaskDefinition,
    ) -> Vec<Requirement> {
        let deployment = self.deployment(id);
        let architecture = deployment.and_then(|deployment| deployment.architecture);
        let mut required = definition.requirements();
        required.extend(architecture.map(Requirement::from));
        required
    }

    /// A daemon stops on all excluded hosts at once. An update to the wrong image must therefore fail instead, and so must a
    /// critical daemon.
    pub(crate) fn may_limit_to(&self, architecture: CpuArchitecture) -> bool {
        let is_update = self.deployments.len() > 1 && !self.primary().rolls_back;
        let was_limited = self
            .deployments
            .iter()
            .any(|deployment| deployment.architecture == Some(architecture));
        !self.spec.settings.is_daemon() || (!self.is_critical() && (!is_update || was_limited))
    }
}
