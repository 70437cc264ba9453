//! Changes a service's desired count, and records the scaling activity.

use std::sync::Arc;

use crate::id::ServiceId;
use crate::state::ClusterState;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::service::scaling::{ActivityEnd, ScalingActivity, ScalingChange};
use crate::state::service::{RolloutState, Service};
use crate::{Event, Rejection, Timestamp};

const MAX_ACTIVITIES: usize = 50;

impl ClusterState {
    pub(in crate::apply) fn scale_service(
        &mut self,
        id: ServiceId,
        change: ScalingChange,
    ) -> Result<Vec<Event>, Rejection> {
        let ScalingChange { from, to, at, .. } = change;
        let target = DocumentId::new(DocumentKind::ScalableTarget, format!("service/{id}"));
        let may_scale = |service: &&Arc<Service>| {
            let deploys = service.primary().rollout_state == RolloutState::InProgress;
            let must_wait = deploys && to < from && change.base.is_some();
            service.is_scalable()
                && service.spec.desired_count == from
                && !must_wait
                && self.documents.contains_key(&target)
        };
        let Some(service) = self.services.get(&id).filter(may_scale) else {
            return Err(Rejection::stale(format!(
                "service {id} cannot scale from {from} to {to} now"
            )));
        };
        let mut service = Service::clone(service);
        service.spec.desired_count = to;
        super::validate::check_numbers(&service.spec)?;
        service.steady = false;
        if !self
            .live_tasks_of(&id)
            .any(|task| service.is_primary(task) && task.is_running())
        {
            // Only an older revision can provide the added capacity.
            let replaces = &mut service.deployments[0].replaces;
            *replaces = (*replaces).max(Some(to));
        }
        self.services.insert(id.clone(), Arc::new(service));
        self.tell(
            &id,
            &format!("is scaled from {from} to {to} tasks: {}.", change.cause),
            at,
        );
        let activities = Arc::make_mut(self.scaling_activities.entry(id.clone()).or_default());
        if let Some(last) = activities.front_mut() {
            last.end.get_or_insert((ActivityEnd::Overridden, at));
        }
        activities.push_front(ScalingActivity {
            id: self.version,
            change,
            end: None,
        });
        activities.truncate(MAX_ACTIVITIES);
        Ok(vec![Event::ServiceScaled(id)])
    }

    pub(in crate::apply) fn end_scaling_activity(
        &mut self,
        id: ServiceId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let Some((end, activities)) = self
            .scaling_end(&id)
            .zip(self.scaling_activities.get_mut(&id))
        else {
            return Err(Rejection::stale(format!(
                "no scaling activity of service {id} ends now"
            )));
        };
        Arc::make_mut(activities)[0].end = Some((end, at));
        Ok(vec![Event::ScalingActivityEnded(id)])
    }
}
