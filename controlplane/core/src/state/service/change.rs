//! Changes to an in-progress deployment: steps, hooks, pauses and load balancer reports.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Deployment, Failure, HookStatus, PrefetchChange, Service};
use crate::deployment::analysis::Comparison;
use crate::deployment::steps;
use crate::id::{DeploymentId, ServiceId};
use crate::state::ClusterState;
use crate::{Event, Exception, Rejection, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeploymentChange {
    /// The next step begins.
    FinishStep {
        step: usize,
    },
    /// A step's hook has finished. The next pass acts on the result.
    EndHook {
        step: usize,
        status: HookStatus,
        reason: Option<String>,
    },
    Pause,
    Resume,
    Prefetch(PrefetchChange),
    /// The new revision's responses have regressed compared with the old revision's.
    ReportWorse(Comparison),
    /// `rollback` is the deployment that brings the old revision back.
    Fail {
        failure: Failure,
        rollback: Option<DeploymentId>,
    },
}

impl ClusterState {
    pub(in crate::state) fn change_deployment(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        change: DeploymentChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let is_under_way = |service: &&Arc<Service>| {
            service
                .deployment_under_way()
                .is_some_and(|one| one.id == deployment)
        };
        let Some(service) = self.services.get(id).filter(is_under_way) else {
            let message = format!(
                "Deployment {deployment} is over already: only one that is in progress can be changed."
            );
            let is_of_a_loop = matches!(
                change,
                DeploymentChange::FinishStep { .. } | DeploymentChange::ReportWorse(_)
            );
            return Err(if is_of_a_loop {
                Rejection::stale(message)
            } else {
                conflict(message)
            });
        };
        let current = service.primary();
        let mut changed = current.clone();
        let message = match change {
            DeploymentChange::FinishStep { step } => {
                if step != current.progress.step || !steps::may_go_on(self, service, at) {
                    return Err(Rejection::stale(format!(
                        "deployment {deployment} cannot take its next step now"
                    )));
                }
                self.routing_version = self.version;
                changed.begin_next_step(self.version, at)
            }
            DeploymentChange::EndHook {
                step,
                status,
                reason,
            } => changed.end_hook(step, status, reason)?,
            DeploymentChange::Prefetch(change) => return self.change_prefetch(id, change, at),
            DeploymentChange::Pause => {
                changed.progress.paused = true;
                "is paused until it is continued".to_owned()
            }
            DeploymentChange::Resume => {
                changed.progress.paused = false;
                "is continued".to_owned()
            }
            DeploymentChange::ReportWorse(comparison) => {
                changed.comparison = Some(comparison);
                comparison.to_string()
            }
            DeploymentChange::Fail { failure, rollback } => {
                if failure == Failure::Stopped
                    && rollback.is_some()
                    && self.way_back(service).is_none()
                {
                    return Err(conflict(
                        "There is no revision to go back to. Update the service to one that works.",
                    ));
                }
                return Ok(self.give_up(id, failure, rollback, at));
            }
        };
        changed.updated_at = at;
        self.with_service(id, |service| service.deployments[0] = changed);
        self.tell(id, &format!("(deployment {deployment}) {message}."), at);
        Ok(vec![Event::ServiceUpdated(id.clone())])
    }
}

impl Deployment {
    /// Returns the service event message.
    fn begin_next_step(&mut self, routing_version: u64, at: Timestamp) -> String {
        self.progress.step += 1;
        self.progress.since = at;
        self.progress.routing_version = routing_version;
        self.progress.describe()
    }

    /// Returns the service event message.
    fn end_hook(
        &mut self,
        step: usize,
        status: HookStatus,
        reason: Option<String>,
    ) -> Result<String, Rejection> {
        let progress = &mut self.progress;
        if step != progress.step || progress.awaited_hook().is_none() {
            return Err(conflict(format!(
                "Deployment {} does not wait for this hook: it {}.",
                self.id,
                progress.describe()
            )));
        }
        progress.ended_hooks.push((step, status));
        let end = match status {
            HookStatus::Succeeded => "succeeded",
            HookStatus::Failed => "failed",
            HookStatus::TimedOut => "timed out",
        };
        let reason = reason
            .map(|reason| format!(": {reason}"))
            .unwrap_or_default();
        Ok(format!("hook at {} {end}{reason}", progress.stage().name()))
    }
}

fn conflict(message: impl Into<String>) -> Rejection {
    Rejection::new(Exception::ConflictException, message)
}
