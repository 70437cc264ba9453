//! Decides when a deployment's tasks get no requests although they are ready. See docs/design/0044.

use std::time::Duration;

use super::evidence::{Evidence, SETTLING_TIME};
use super::trial::Outcome;
use super::waits;
use crate::state::keys::SitePart;
use crate::state::service::{DeploymentChange, Service, Stage, Withheld};
use crate::{ClusterState, Command, Timestamp};

/// The time for which the site is observed with the new tasks, and without them.
const PHASE: Duration = Duration::from_secs(3);

/// Returns the command that takes the requests away from the new tasks or gives them back, if that is due.
pub(crate) fn switch(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Command> {
    let deployment = service
        .replacement()
        .filter(|_| state.settings.has_safe_defaults)?;
    let wanted = service
        .min_ready()
        .and_then(|_| reason(state, service, evidence, now));

    (wanted != deployment.withheld)
        .then(|| service.change_deployment(deployment.id, DeploymentChange::Withhold(wanted), now))
}

fn reason(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Withheld> {
    let primary = service.primary();
    let is_same_change = |other: &Service| {
        primary.request_id.is_some() && other.primary().request_id == primary.request_id
    };
    if state
        .siblings(service, SitePart::Deploying)
        .any(|other| is_same_change(other) && is_starting(state, other, now))
    {
        return Some(Withheld::Dependencies);
    }

    if !service.fails_on_errors() || !waits::has_old_tasks(state, service) {
        return None;
    }
    let began = waits::ready_since(state, service)?.max(primary.switched_at.unwrap_or_default());
    let needs_control = if primary.withheld == Some(Withheld::Control) {
        now.distance(began) < SETTLING_TIME + PHASE
    } else {
        now.distance(began) >= PHASE
            && evidence.site.last_error() > Some(began)
            && evidence
                .site
                .judge(true, service.spec.rollout.analysis, now)
                == Outcome::Undecided
    };
    needs_control.then_some(Withheld::Control)
}

/// A service that fails, lacks room or waits for a user delays no other, because they could wait for each other.
pub(crate) fn is_starting(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    service.deployment_in_progress().is_some_and(|deployment| {
        let is_under_way = deployment.failed_at.is_none()
            && service.problem.is_none()
            && !deployment.progress.paused
            && deployment.progress.stage() >= Stage::ScaleUp
            && now.distance(deployment.created_at) < waits::progress_timeout(service);
        is_under_way
            && service.spec.desired_count > 0
            && waits::ready_since(state, service).is_none()
    })
}
