//! Monitors deployments using alarms and load balancer reports: fails them, reports regressions, confirms traffic
//! weights and records receipts.

use std::collections::BTreeMap;

use super::Change;
use crate::deployment::evidence::Evidence;
use crate::deployment::trial::Outcome;
use crate::deployment::{PassInputs, probation, steps, waits, withholding};
use crate::fitness::PROBATION;
use crate::id::DeploymentId;
use crate::state::keys::ServiceKey;
use crate::state::service::comparison::Comparison;
use crate::state::service::{
    Activity, Deployment, DeploymentChange, Failure, Service, TrafficAnalysis,
};
use crate::{ClusterState, Command, Timestamp};

/// Access to the load balancers' reports.
pub trait BalancerReports: PassInputs {
    /// Compares a deployment's responses with those of its source deployment.
    fn compare(&self, deployment: &Deployment, analysis: TrafficAnalysis) -> Option<Comparison>;
    /// Returns whether every load balancer has applied this routing table version or a newer one.
    fn is_routed(&self, routing_version: u64) -> bool;
}

/// Returns the services for which [`monitor`] can return a command.
#[must_use]
pub fn monitored(state: &ClusterState, now: Timestamp) -> Vec<&Service> {
    let unsettled = state.services.find(ServiceKey::Unsettled);
    let [first, last] = [now.before(PROBATION), Timestamp(i64::MAX)].map(ServiceKey::FailedAt);
    let crashed = state.services.find_between(first, last);
    let services = unsettled
        .chain(crashed)
        .chain(state.services_awaiting_receipts(now));
    let by_id = BTreeMap::from_iter(services.map(|service| (&service.id, service.as_ref())));
    by_id.into_values().collect()
}

/// Returns the commands that monitoring requires for the deployments of `service`.
pub fn monitor(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
    reported: &mut impl BalancerReports,
) -> Vec<Command> {
    let receipts = service.awaiting_receipts(now).filter_map(|past| {
        let deployment = &past.deployment;
        let comparison = reported.compare(deployment, past.spec.rollout.analysis);
        // A completed deployment already has its counts.
        (comparison.is_some() || deployment.receipt.is_none()).then(|| Command::RecordReceipt {
            service: service.id.clone(),
            deployment: deployment.id,
            counts: reported.counts(deployment.id),
            comparison,
        })
    });
    let mut commands: Vec<_> = receipts.collect();
    if fails_probation(state, service, now) {
        let change = DeploymentChange::Fail {
            failure: Failure::Crashes,
            rollback: Some(reported.deployment_id()),
        };
        commands.push(service.change_deployment(service.primary().id, change, now));
        return commands;
    }
    let in_progress = service.deployment_in_progress();
    let Some(deployment) = in_progress.or_else(|| probation::retiring(state, service, now)) else {
        return commands;
    };

    let evidence = reported.evidence(deployment);
    let command = change(state, service, &evidence, now, reported)
        .map(|change| service.change_deployment(deployment.id, change, now));
    commands.extend(command.or_else(|| withholding::switch(state, service, &evidence, now)));
    commands
}

fn change(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
    reported: &mut impl BalancerReports,
) -> Option<DeploymentChange> {
    // Skip rollbacks: symptoms of the original failure may linger, and are not the rollback's fault.
    let deployment = Some(service.primary()).filter(|deployment| !deployment.rolls_back)?;
    if let Some(failed) = alarm(state, service, || reported.deployment_id()) {
        return Some(failed);
    }
    let rollout = &service.spec.rollout;
    let breaker = service
        .spec
        .deployment_configuration
        .circuit_breaker
        .unwrap_or_default();
    if let Some(failure) = fault_to_record(state, service, evidence, now) {
        return Some(DeploymentChange::Fail {
            failure,
            rollback: breaker.rollback.then(|| reported.deployment_id()),
        });
    }

    let comparison = reported.compare(deployment, rollout.analysis);
    if let Outcome::Failed(worse) = waits::outcome(state, service, evidence, now) {
        // The totals include latencies, and the old version's earlier requests.
        let totals = comparison.filter(|totals| totals.new.errors > 0);
        let worse = totals.map_or(worse, |totals| Comparison {
            verdict: worse.verdict,
            ..totals
        });
        let rolls_back = rollout.analysis.rollback.unwrap_or(breaker.rollback);
        return Some(DeploymentChange::Fail {
            failure: Failure::Worse(worse),
            rollback: rolls_back.then(|| reported.deployment_id()),
        });
    }
    if let Some(worse) = comparison.filter(|comparison| comparison.verdict.is_worse()) {
        if rollout.rolls_back_on_regression() && !deployment.terms.ignores_errors {
            return Some(DeploymentChange::Fail {
                failure: Failure::Worse(worse),
                rollback: Some(reported.deployment_id()),
            });
        }
        if deployment.comparison.is_none() && !service.is_retiring() {
            return Some(DeploymentChange::ReportWorse(worse));
        }
    }
    let progress = &deployment.progress;
    let has_shifted = matches!(
        progress.activity(),
        Some(Activity::ShiftTest | Activity::Shift { .. })
    ) && reported.is_routed(progress.routing_version);
    (has_shifted && steps::can_advance_step(state, service, now)).then_some(
        DeploymentChange::FinishStep {
            step: progress.step,
        },
    )
}

/// Returns the fault for which the deployment in progress fails now, if the service's settings allow that.
pub(super) fn fault_to_record(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Failure> {
    let deployment = state.guarded_deployment(service)?;
    let change = Change {
        service: &service.id,
        deployment: Some(deployment.id),
        began: deployment.created_at,
        progress_timeout: None,
    };
    super::fault(state, service, change, evidence, now)
}

/// Returns whether a completed deployment is rolled back now. Crashes that a starting dependency explains do not count.
pub(super) fn fails_probation(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    probation::has_failed(state, service, now)
        && super::crashes::is_looping(state, service, service.primary().created_at, now)
}

/// Ignores alarms that were already firing when the deployment began, because the deployment may be the fix.
fn alarm(
    state: &ClusterState,
    service: &Service,
    rollback: impl FnOnce() -> DeploymentId,
) -> Option<DeploymentChange> {
    let named = service.spec.rollout.enabled_alarms().into_iter();
    let named = named.flat_map(|alarms| {
        alarms
            .names
            .iter()
            .map(|name| (name.as_str(), alarms.rollback))
    });
    let mut all = state
        .alarms_that_roll_back(&service.id)
        .map(|name| (name, true))
        .chain(named);
    let began = service.primary().created_at;
    let (name, rolls_back) = all.find(|(name, _)| {
        state
            .in_alarm_since(name)
            .is_some_and(|since| since > began)
    })?;
    Some(DeploymentChange::Fail {
        failure: Failure::Alarm(name.to_owned()),
        rollback: rolls_back.then(rollback),
    })
}
