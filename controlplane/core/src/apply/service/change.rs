//! Applies a change to a deployment in progress.

use std::sync::Arc;

use crate::deployment::{probation, steps};
use crate::id::{DeploymentId, ServiceId};
use crate::state::ClusterState;
use crate::state::service::change::{DeploymentChange, conflict};
use crate::state::service::{Failure, Service, Withheld};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn change_deployment(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        change: DeploymentChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if let DeploymentChange::Fail { failure, rollback } = &change
            && let Some(service) = self.services.get(id)
            && service.primary().id == deployment
            && probation::is_ended_by(self, service, failure, at)
        {
            let reopened = self.reopen_deployment(id);
            let mut events = self.give_up(id, failure.clone(), *rollback, at);
            events.extend(reopened);
            return Ok(events);
        }

        let is_under_way = |service: &&Arc<Service>| {
            service
                .deployment_in_progress()
                .is_some_and(|current| current.id == deployment)
        };
        let Some(service) = self.services.get(id).filter(is_under_way) else {
            let message = format!(
                "Deployment {deployment} has already finished: only one that is in progress can be changed."
            );
            let is_of_a_loop = matches!(
                change,
                DeploymentChange::FinishStep { .. }
                    | DeploymentChange::ReportWorse(_)
                    | DeploymentChange::Withhold(_)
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
                if step != current.progress.step || !steps::can_advance_step(self, service, at) {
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
            DeploymentChange::Withhold(reason) if reason == current.withheld => {
                return Ok(Vec::new());
            }
            DeploymentChange::Withhold(reason) => {
                (changed.withheld, changed.switched_at) = (reason, Some(at));
                self.routing_version = self.version;
                match reason {
                    Some(Withheld::Dependencies) => "waits for the other changed services",
                    Some(Withheld::Control) => "leaves the requests to the old tasks, to see whether the site's errors stop",
                    None => "takes requests",
                }
                .to_owned()
            }
            DeploymentChange::Fail { failure, rollback } => {
                if failure == Failure::Stopped
                    && rollback.is_some()
                    && self.way_back(service).is_none()
                {
                    return Err(conflict(
                        "There is no revision to roll back to. Update the service to one that works.",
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
