//! Chooses how a service is rolled back. `ctl service rollback` and the console both follow this choice.

use std::time::Duration;

use super::{Deployment, RolloutState, Service};
use crate::id::TaskDefinitionId;

/// A deployment that completed did not work if this many of its tasks failed, and it was replaced within [`SOON`].
const CRASH_LOOP: u32 = 3;
/// Failures over a longer time more likely come from an outage of something else.
const SOON: Duration = Duration::from_hours(1);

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

    /// Returns the newest revision that worked, other than the current one.
    #[must_use]
    pub fn rollback_target(&self) -> Option<&TaskDefinitionId> {
        let mut completed = self.completed.iter();
        completed.find(|one| **one != self.spec.task_definition && self.has_worked(one))
    }

    /// Judges a revision that has completed a deployment by how its last deployment ended.
    fn has_worked(&self, revision: &TaskDefinitionId) -> bool {
        let deployments = self.all_deployments(self.primary().created_at);
        let successors = deployments.clone().map(|(deployment, _)| deployment);
        let mut pairs = deployments.skip(1).zip(successors);
        let last = pairs.find(|((one, _), _)| one.task_definition == *revision);
        last.is_none_or(|((deployment, _), successor)| {
            let crashed = deployment.failed_tasks >= CRASH_LOOP
                && successor.created_at.since(deployment.updated_at) < SOON;
            !crashed && !successor.rolls_back && deployment.rollout_state != RolloutState::Failed
        })
    }
}
