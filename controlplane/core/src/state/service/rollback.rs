//! Chooses how a service is rolled back. `ctl service rollback` and the console both follow this choice.

use std::time::Duration;

use super::image::ResolvedImage;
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
            .deployment_in_progress()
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

    /// Returns the revision that a rollback deploys: the current one if its tags led to other images that worked, and otherwise the
    /// newest other revision that worked.
    #[must_use]
    pub fn rollback_target(&self) -> Option<&TaskDefinitionId> {
        if let Some(earlier) = self.earlier_images_of_current_revision() {
            return Some(&earlier.task_definition);
        }
        let mut completed = self.completed.iter();
        completed
            .find(|revision| **revision != self.spec.task_definition && self.has_worked(revision))
    }

    /// Returns the images that a rollback to `revision` restores. Its tags may have been pushed again since it ran.
    #[must_use]
    pub fn rollback_images(&self, revision: &TaskDefinitionId) -> &[ResolvedImage] {
        let deployment = if *revision == self.spec.task_definition {
            self.earlier_images_of_current_revision()
        } else {
            let mut past = self.past_deployments().map(|(deployment, _)| deployment);
            past.find(|deployment| {
                deployment.task_definition == *revision
                    && deployment.rollout_state == RolloutState::Completed
            })
        };
        deployment.map_or(&[], |deployment| &deployment.images)
    }

    /// Finds the release before the current one for a service that pushes one tag again and forces a new deployment.
    fn earlier_images_of_current_revision(&self) -> Option<&Deployment> {
        let primary = self.primary();
        if primary.images.is_empty() && primary.rollout_state == RolloutState::Completed {
            return None;
        }
        let mut excluded = vec![primary];
        for (deployment, successor) in self.past_deployments() {
            if deployment.task_definition != primary.task_definition {
                break;
            }
            if !worked(deployment, successor) {
                excluded.push(deployment);
            } else if deployment.rollout_state == RolloutState::Completed
                && !deployment.images.is_empty()
                && !excluded.iter().any(|other| same_images(other, deployment))
            {
                return Some(deployment);
            }
        }
        None
    }

    /// Returns the deployments before the primary one, newest first, each with the deployment that replaced it.
    fn past_deployments(&self) -> impl Iterator<Item = (&Deployment, &Deployment)> {
        let all = self.all_deployments(self.primary().created_at);
        let all = all.map(|(deployment, _)| deployment);
        all.clone().skip(1).zip(all)
    }

    /// Judges a revision that has completed a deployment by how its last deployment ended.
    fn has_worked(&self, revision: &TaskDefinitionId) -> bool {
        let mut past = self.past_deployments();
        let last = past.find(|(deployment, _)| deployment.task_definition == *revision);
        last.is_none_or(|(deployment, successor)| worked(deployment, successor))
    }
}

fn worked(deployment: &Deployment, successor: &Deployment) -> bool {
    let crashed = deployment.failed_tasks >= CRASH_LOOP
        && successor.created_at.since(deployment.updated_at) < SOON;
    !crashed && !successor.rolls_back && deployment.rollout_state != RolloutState::Failed
}

/// Two deployments may have run on hosts of different architectures, so one may know more images than the other.
fn same_images(one: &Deployment, other: &Deployment) -> bool {
    let contains = |all: &Deployment, part: &Deployment| {
        !part.images.is_empty() && part.images.iter().all(|image| all.images.contains(image))
    };
    contains(one, other) || contains(other, one)
}
