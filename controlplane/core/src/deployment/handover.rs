//! Completes a deployment as soon as its new tasks have taken over, and leaves the old ones to stop afterwards.
//!
//! Until they have stopped, the service is *retiring* them: it keeps their deployments, so that each task is still routed by its own
//! revision. See docs/design/0044.

use std::time::Duration;

use super::pass::{Member, Pass};
use super::versions;
use super::waits::Wait;
use crate::state::service::{RolloutState, Service};
use crate::{ClusterState, Timestamp};

/// How long load balancers and names get to drop a task that was told to stop. An idle task is gone by then.
pub(super) const WITHDRAWAL_TIME: Duration = Duration::from_millis(500);

impl Service {
    /// Returns whether the newest deployment has completed, and the tasks that it has replaced may still exist.
    #[must_use]
    pub fn is_retiring(&self) -> bool {
        self.primary().rollout_state == RolloutState::Completed && self.deployments.len() > 1
    }

    /// Returns whether the newest deployment is in progress, or is retiring the old tasks.
    #[must_use]
    pub fn is_changing_version(&self) -> bool {
        self.deployment_in_progress().is_some() || self.is_retiring()
    }
}

/// Returns whether the deployment in progress may complete before the old tasks have stopped.
///
/// A rollback may not, because its user relies on the bad version being gone. A daemon's tasks are replaced in place, and ECS's early
/// success has its own rules.
pub(crate) fn may_precede_stops(state: &ClusterState, service: &Service) -> bool {
    state.settings.has_safe_defaults
        && service.spec.has_safe_defaults()
        && service.spec.rollout.enabled_early_success().is_none()
        && !service.spec.settings.is_daemon()
        && service.replacement().is_some()
}

/// Returns from when the new tasks do all of the service's work, apart from serving the pages that were already open.
///
/// `pass` must not have been extended for `hold`.
pub(super) fn complete_at(pass: &Pass<'_>, hold: Option<Wait>) -> Option<Timestamp> {
    let (state, service) = (pass.state, pass.service);
    let progress = &service.primary().progress;
    let is_proven = !pass.on_trial && !progress.paused && progress.activity().is_none();
    if !may_precede_stops(state, service) || !is_proven || pass.healthy_home() < pass.desired {
        return None;
    }

    match hold {
        None => {
            let live = state.live_tasks_of(&service.id);
            let old = live.filter(|task| !service.is_primary(task));
            let stops: Option<Vec<_>> = old.map(|task| task.stopping_at).collect();
            Some(stops?.into_iter().max()?.after(WITHDRAWAL_TIME))
        }
        Some(Wait::OpenPages) => {
            let has_work = |member: &Member<'_>| !member.newest && member.protected;
            let is_free = !pass.members.iter().any(has_work);
            (is_free && versions::steers_all_clients(state, service)).then_some(pass.now)
        }
        Some(_) => None,
    }
}
