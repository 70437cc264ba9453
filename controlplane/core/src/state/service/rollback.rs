//! Chooses how a service is rolled back. `ctl service rollback` and the console both follow this choice.

use super::{Deployment, Service};
use crate::id::TaskDefinitionId;

#[derive(Debug, Clone, Copy)]
pub enum Rollback<'a> {
    /// Stop the deployment in progress. The tasks of `to` that still run are kept.
    StopDeployment {
        deployment: &'a Deployment,
        to: &'a TaskDefinitionId,
    },
    /// Deploy an earlier revision again.
    Redeploy(&'a TaskDefinitionId),
}

impl Service {
    /// Returns `None` when there is no earlier revision to return to.
    #[must_use]
    pub fn rollback(&self) -> Option<Rollback<'_>> {
        let in_progress = self
            .deployment_under_way()
            .filter(|deployment| !deployment.progress.steps.is_empty());
        let stop = in_progress.and_then(|deployment| {
            let (source, _) = self
                .all_deployments(deployment.created_at)
                .find(|(source, _)| Some(source.id) == deployment.source)?;
            let to = &source.task_definition;
            Some(Rollback::StopDeployment { deployment, to })
        });
        stop.or_else(|| self.rollback_target().map(Rollback::Redeploy))
    }
}
