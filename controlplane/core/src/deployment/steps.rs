//! Advances a deployment to its next step once the current step is over, it is not paused, and its tasks are healthy.

use super::pass::Pass;
use super::{PassInputs, sides};
use crate::state::service::{DeploymentChange, Failure, HookStatus, Progress, Service, Stage};
use crate::{ClusterState, Command, Timestamp};

/// Returns the command, if any, that an expired deadline or finished hook triggers for the deployment in progress.
pub(super) fn next(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
    outside: &mut impl PassInputs,
) -> Option<Command> {
    let deployment = service.deployment_in_progress()?;
    let progress = &deployment.progress;
    let step = progress.step;
    let change = if let Some(failure) = failed_hook(progress) {
        DeploymentChange::Fail {
            failure,
            rollback: Some(outside.deployment_id()),
        }
    } else if progress.deadline().is_some_and(|deadline| now < deadline) {
        return None;
    } else if progress.awaited_hook().is_some() {
        DeploymentChange::EndHook {
            step,
            status: HookStatus::TimedOut,
            reason: None,
        }
    } else if can_advance_step(state, service, now) {
        DeploymentChange::FinishStep { step }
    } else {
        return None;
    };
    Some(service.change_deployment(deployment.id, change, now))
}

/// Returns whether the primary deployment is ready for its next step, ignoring the current step's deadline.
pub(crate) fn can_advance_step(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    let progress = &service.primary().progress;
    if progress.activity().is_none()
        || progress.paused
        || progress.awaited_hook().is_some()
        || failed_hook(progress).is_some()
    {
        return false;
    }
    if progress.stage() < Stage::ScaleUp {
        return true;
    }
    let pass = Pass::new(state, service, now);
    let is_up =
        pass.healthy_home() >= pass.desired || (!progress.side_by_side && pass.succeeds_early());
    let must_wait = pass.on_trial && progress.side_by_side && progress.stage() == Stage::ScaleUp;
    is_up && !must_wait && sides::abandoned(state, service, now).is_empty()
}

fn failed_hook(progress: &Progress) -> Option<Failure> {
    let hook = progress.hook_of(progress.step)?;
    match progress.hook_status(progress.step)? {
        HookStatus::Failed => Some(Failure::HookFailed(progress.stage())),
        HookStatus::TimedOut if !hook.continues_at_timeout => {
            Some(Failure::HookTimedOut(progress.stage()))
        }
        HookStatus::Succeeded | HookStatus::TimedOut => None,
    }
}
