//! A service's current and past deployments, as ECS service deployments and service revisions.
//!
//! A deployment and its target revision share a number, which clients use to match them.

use roadstead_core::id::DeploymentId;
use roadstead_core::state::service::comparison::{Comparison, Summary, Verdict};
use roadstead_core::state::service::{
    ALL_TRAFFIC, Activity, Counts, Deployment, Failure, HookStatus, RolloutState, Service,
    ServiceSpec, Stage, circuit_breaker,
};
use roadstead_core::{ClusterState, Timestamp, weights};
use roadstead_proto::ecs;

use super::configuration::{self, ACTIONS, TARGET_TYPES, name_of, percent};
use super::{balancer, counts, rollout_state_reason, settings};
use crate::convert::{count, seconds};
use crate::sealed_url;

/// The `hookId` of a manual pause, so that AWS tools can resume it like a hook.
pub(crate) const PAUSE: &str = "pause";

/// Returns the `hookId` of a step.
pub(crate) fn hook_id(step: usize) -> String {
    format!("step-{}", step + 1)
}

/// A deployment with the context needed to describe it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'a> {
    state: &'a ClusterState,
    pub(crate) service: &'a Service,
    pub(crate) deployment: &'a Deployment,
    pub(crate) spec: &'a ServiceSpec,
}

/// Returns the deployments of a service, newest first.
pub(crate) fn entries<'a>(
    state: &'a ClusterState,
    service: &'a Service,
    now: Timestamp,
) -> impl Iterator<Item = Entry<'a>> + Clone {
    service
        .all_deployments(now)
        .map(move |(deployment, spec)| Entry {
            state,
            service,
            deployment,
            spec,
        })
}

/// Returns the deployments that undo an unfinished one. In ECS they are part of that deployment.
pub(crate) fn rollbacks(service: &Service, now: Timestamp) -> Vec<DeploymentId> {
    let all = service
        .all_deployments(now)
        .map(|(deployment, _)| deployment);
    all.clone()
        .zip(all.skip(1))
        .filter(|(next, undone)| next.rolls_back && undone.rollout_state != RolloutState::Completed)
        .map(|(next, _)| next.id)
        .collect()
}

/// Adds the current service deployment and revisions to a service's description.
pub(crate) fn add_current(
    state: &ClusterState,
    service: &Service,
    described: &mut ecs::Service,
    now: Timestamp,
) {
    let (arns, rollbacks) = (state.arns(), rollbacks(service, now));
    described.current_service_deployment = entries(state, service, now)
        .find(|entry| !rollbacks.contains(&entry.deployment.id))
        .map(|entry| arns.service_deployment(&service.id, entry.deployment.id));
    let deployments = service.deployments.iter().zip(&described.deployments);
    described.current_service_revisions = deployments
        .map(|(stored, counts)| ecs::ServiceCurrentRevisionSummary {
            arn: Some(arns.service_revision(&service.id, stored.id)),
            requested_task_count: counts.desired_count,
            running_task_count: counts.running_count,
            pending_task_count: counts.pending_count,
        })
        .collect();
}

impl Entry<'_> {
    pub(super) fn is_under_way(self) -> bool {
        self.service
            .deployment_in_progress()
            .is_some_and(|deployment| deployment.id == self.deployment.id)
    }

    fn revision_arn(self, id: DeploymentId) -> Option<String> {
        Some(self.state.arns().service_revision(&self.service.id, id))
    }

    fn rollback(self) -> Option<Self> {
        let id = self.deployment.rolled_back_by?;
        entries(self.state, self.service, self.deployment.updated_at)
            .find(|entry| entry.deployment.id == id)
    }

    /// Returns `finishedAt` as in ECS, where a rollback is part of the failed deployment.
    pub(crate) fn finished_with_rollback(self) -> Option<f64> {
        self.rollback().unwrap_or(self).brief().finished_at
    }

    /// Returns the ECS deployment status. A superseded deployment is `STOPPED`.
    pub(crate) fn status(self) -> &'static str {
        if self.deployment.rolled_back_by.is_some() {
            return match self.rollback() {
                Some(one) if one.is_under_way() => "ROLLBACK_IN_PROGRESS",
                Some(one) if one.deployment.rollout_state == RolloutState::Completed => {
                    "ROLLBACK_SUCCESSFUL"
                }
                Some(one) if one.deployment.rollout_state == RolloutState::Failed => {
                    "ROLLBACK_FAILED"
                }
                _ => "STOPPED",
            };
        }
        match self.deployment.rollout_state {
            RolloutState::Completed => "SUCCESSFUL",
            RolloutState::InProgress if self.is_under_way() => "IN_PROGRESS",
            RolloutState::InProgress | RolloutState::Failed => "STOPPED",
        }
    }

    pub(crate) fn brief(self) -> ecs::ServiceDeploymentBrief {
        let (arns, id, deployment) = (self.state.arns(), &self.service.id, self.deployment);
        let reason = if deployment.rollout_state == RolloutState::InProgress && !self.is_under_way()
        {
            "A newer deployment took its place, or the service was deleted.".to_owned()
        } else {
            rollout_state_reason(deployment)
        };
        ecs::ServiceDeploymentBrief {
            service_deployment_arn: Some(arns.service_deployment(id, deployment.id)),
            service_arn: Some(arns.service(id)),
            cluster_arn: Some(arns.cluster(&id.cluster)),
            created_at: Some(seconds(deployment.created_at)),
            started_at: Some(seconds(deployment.created_at)),
            finished_at: (!self.is_under_way()).then(|| seconds(deployment.updated_at)),
            status: Some(self.status().to_owned()),
            status_reason: Some(reason),
            target_service_revision_arn: self.revision_arn(deployment.id),
        }
    }

    /// Returns the ECS description, without Roadstead's report.
    pub(crate) fn described(self) -> ecs::ServiceDeployment {
        let (brief, deployment) = (self.brief(), self.deployment);
        let stage = match deployment.progress.stage() {
            // This stage exists only for hooks.
            Stage::PreProductionTrafficShift => Stage::ProductionTrafficShift,
            stage => stage,
        };
        let has_stages = self.is_under_way() && !deployment.progress.steps.is_empty();
        ecs::ServiceDeployment {
            rollback: deployment.rolled_back_by.map(|rollback| ecs::Rollback {
                reason: brief.status_reason.clone(),
                started_at: brief.finished_at,
                service_revision_arn: self.revision_arn(rollback),
            }),
            service_deployment_arn: brief.service_deployment_arn,
            service_arn: brief.service_arn,
            cluster_arn: brief.cluster_arn,
            created_at: brief.created_at,
            started_at: brief.started_at,
            finished_at: brief.finished_at,
            status: brief.status,
            status_reason: brief.status_reason,
            updated_at: Some(seconds(deployment.updated_at)),
            stopped_at: brief
                .finished_at
                .filter(|_| deployment.rollout_state != RolloutState::Completed),
            source_service_revisions: deployment
                .source
                .iter()
                .map(|id| self.summary(*id))
                .collect(),
            target_service_revision: Some(self.summary(deployment.id)),
            lifecycle_stage: has_stages.then(|| stage.name().to_owned()),
            lifecycle_hook_details: self.hooks(),
            deployment_configuration: Some(configuration::to_proto(self.spec)),
            deployment_circuit_breaker: Some(self.circuit_breaker()),
            alarms: Some(self.alarms()),
            report: None,
        }
    }

    fn summary(self, id: DeploymentId) -> ecs::ServiceRevisionSummary {
        let (running, pending) = counts(self.state, self.service, Some(id));
        let is_primary = id == self.service.primary().id;
        let shifts = self.is_under_way() && self.deployment.progress.side_by_side;
        let shares = shifts.then(|| weights::shares(self.state, self.service));
        let weight = |share| {
            percent(if is_primary {
                share
            } else {
                ALL_TRAFFIC - share
            })
        };
        ecs::ServiceRevisionSummary {
            arn: self.revision_arn(id),
            requested_task_count: Some(if is_primary {
                count(self.service.spec.desired_count)
            } else {
                running + pending
            }),
            running_task_count: Some(running),
            pending_task_count: Some(pending),
            requested_test_traffic_weight: shares.map(|shares| weight(shares.test)),
            requested_production_traffic_weight: shares.map(|shares| weight(shares.production)),
        }
    }

    fn hooks(self) -> Vec<ecs::DeploymentLifecycleHookDetail> {
        let progress = &self.deployment.progress;
        let detail = |step| {
            let hook = progress.hook_of(step)?;
            let status = match progress.hook_status(step) {
                Some(HookStatus::Succeeded) => "SUCCEEDED",
                Some(HookStatus::Failed) => "FAILED",
                Some(HookStatus::TimedOut) => "TIMED_OUT",
                None if !self.is_under_way() => return None,
                None if hook.url.is_some() => "IN_PROGRESS",
                None => "AWAITING_ACTION",
            };
            Some(ecs::DeploymentLifecycleHookDetail {
                hook_id: Some(hook_id(step)),
                target_type: name_of(&TARGET_TYPES, hook.url.is_some()),
                target_arn: hook.url.as_deref().map(sealed_url::redact),
                status: Some(status.to_owned()),
                expires_at: progress
                    .deadline()
                    .filter(|_| step == progress.step)
                    .map(seconds),
                timeout_action: name_of(&ACTIONS, hook.continues_at_timeout),
            })
        };
        let pause =
            (progress.paused && self.is_under_way()).then(|| ecs::DeploymentLifecycleHookDetail {
                hook_id: Some(PAUSE.to_owned()),
                target_type: name_of(&TARGET_TYPES, false),
                status: Some("AWAITING_ACTION".to_owned()),
                ..Default::default()
            });
        (0..=progress.step)
            .filter_map(detail)
            .chain(pause)
            .collect()
    }

    fn monitor_status(self, enabled: bool, triggered: bool) -> Option<String> {
        let status = match (triggered, enabled, self.is_under_way()) {
            (true, ..) => "TRIGGERED",
            (false, false, _) => "DISABLED",
            (false, true, true) => "MONITORING",
            (false, true, false) => "MONITORING_COMPLETE",
        };
        Some(status.to_owned())
    }

    fn circuit_breaker(self) -> ecs::ServiceDeploymentCircuitBreaker {
        let breaker = self
            .spec
            .deployment_configuration
            .circuit_breaker
            .unwrap_or_default();
        ecs::ServiceDeploymentCircuitBreaker {
            status: self.monitor_status(
                breaker.enable,
                self.deployment.failure == Some(Failure::CircuitBreaker),
            ),
            failure_count: Some(count(self.deployment.failed_tasks)),
            threshold: Some(count(circuit_breaker::threshold(
                breaker,
                self.spec.desired_count,
            ))),
        }
    }

    fn alarms(self) -> ecs::ServiceDeploymentAlarms {
        let alarms = self.spec.rollout.enabled_alarms();
        let triggered = match &self.deployment.failure {
            Some(Failure::Alarm(name)) => vec![name.clone()],
            _ => Vec::new(),
        };
        ecs::ServiceDeploymentAlarms {
            status: self.monitor_status(alarms.is_some(), !triggered.is_empty()),
            alarm_names: alarms
                .map(|alarms| alarms.names.clone())
                .unwrap_or_default(),
            triggered_alarm_names: triggered,
        }
    }

    /// Returns the description with steps and receipt. Stored counts take precedence over live counts.
    pub(crate) fn reported(
        self,
        counted: Option<Counts>,
        compared: Option<Comparison>,
    ) -> ecs::ServiceDeployment {
        let (deployment, progress) = (self.deployment, &self.deployment.progress);
        let activity = progress.activity().filter(|_| self.is_under_way());
        let counts = deployment.receipt.or(counted);
        // The stored comparison has the counts from the first bad verdict, but a report-only deployment continues past
        // it.
        let still_worse = compared.filter(|now| self.is_under_way() && now.verdict.is_worse());
        let report = ecs::DeploymentReport {
            deployment: Some(deployment.id.to_string()),
            task_definition: Some(
                self.state
                    .arns()
                    .task_definition(&deployment.task_definition),
            ),
            step: activity.map(|_| count(progress.step + 1)),
            steps: Some(count(progress.steps.len())),
            activity: activity.map(|_| progress.describe()),
            waits: self.is_under_way().then_some(
                progress.paused
                    || matches!(activity, Some(Activity::Bake { .. } | Activity::Hook(_))),
            ),
            served: counts.map(|counts| counts.served.cast_signed()),
            retried: counts.map(|counts| counts.retried.cast_signed()),
            failed: counts.map(|counts| counts.failed.cast_signed()),
            cut: counts.map(|counts| counts.cut.cast_signed()),
            server_errors: counts.map(|counts| counts.server_errors.cast_signed()),
            comparison: still_worse
                .or(deployment.comparison)
                .or(compared)
                .map(comparison),
        };
        ecs::ServiceDeployment {
            report: Some(report),
            ..self.described()
        }
    }

    pub(crate) fn revision(self) -> ecs::ServiceRevision {
        let (arns, deployment) = (self.state.arns(), self.deployment);
        let images = deployment.images.iter().map(|image| ecs::ContainerImage {
            container_name: Some(image.container.clone()),
            image_digest: Some(image.digest.clone()),
        });
        ecs::ServiceRevision {
            service_revision_arn: self.revision_arn(deployment.id),
            service_arn: Some(arns.service(&self.service.id)),
            cluster_arn: Some(arns.cluster(&self.service.id.cluster)),
            task_definition: Some(arns.task_definition(&deployment.task_definition)),
            load_balancers: balancer::to_proto(&arns, &self.spec.load_balancers),
            network_configuration: settings::network_to_proto(&self.spec.settings),
            container_images: images.collect(),
            created_at: Some(seconds(deployment.created_at)),
        }
    }
}

fn comparison(comparison: Comparison) -> ecs::TrafficComparison {
    let traffic = |summary: Summary| ecs::RevisionTraffic {
        requests: Some(summary.requests.cast_signed()),
        errors: Some(summary.errors.cast_signed()),
        p95_milliseconds: Some(summary.p95_microseconds as f64 / 1000.0),
    };
    let verdict = match comparison.verdict {
        Verdict::TooFewRequests => "TOO_FEW_REQUESTS",
        Verdict::NotWorse => "NOT_WORSE",
        Verdict::MoreErrors => "MORE_ERRORS",
        Verdict::Slower => "SLOWER",
    };
    ecs::TrafficComparison {
        verdict: Some(verdict.to_owned()),
        new_revision: Some(traffic(comparison.new)),
        old_revision: Some(traffic(comparison.old)),
    }
}
