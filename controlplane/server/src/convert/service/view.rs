//! The live view of a service.

use roadstead_core::deployment::losses;
use roadstead_core::fitness::{Fitness, fitness};
use roadstead_core::state::service::rollback::Rollback;
use roadstead_core::state::service::{Deployment, RolloutState, Service};
use roadstead_core::state::task::{DesiredStatus, TargetHealth, Task};
use roadstead_core::verdict::{self, Change, Verdict};
use roadstead_core::{ClusterState, Rejection, Timestamp};
use roadstead_proto::console;

use super::history::{Entry, entries};
use super::to_proto;
use crate::convert::task::{desired_status, last_status};
use crate::presence::Presence;

/// Enough for a client to still find the deployment it follows after a rollback and one more update.
const NEWEST_DEPLOYMENTS: usize = 3;

/// Builds a service's live view, with the load balancers' current request counts.
pub(crate) fn view(
    state: &ClusterState,
    change: Change<'_>,
    now: Timestamp,
    presence: &Presence,
) -> Result<console::ServiceView, Rejection> {
    let id = change.service;
    let service = state.service(id)?;
    let verdict = verdict::judge(
        state,
        change,
        &|deployment| presence.evidence(deployment),
        now,
    );
    let receipt = |deployment: &Deployment| {
        let counts = deployment
            .receipt
            .filter(|_| !service.is_retiring())
            .unwrap_or_else(|| presence.counts(deployment.id));
        let end = match deployment.rollout_state {
            RolloutState::Completed | RolloutState::Failed => deployment.updated_at,
            RolloutState::InProgress => now,
        };
        let number = |number: u64| Some(i64::try_from(number).unwrap_or(i64::MAX));
        console::Receipt {
            deployment: Some(deployment.id.to_string()),
            duration_ms: i64::try_from(end.since(deployment.created_at).as_millis()).ok(),
            served: number(counts.served),
            retried: number(counts.retried),
            failed: number(counts.failed),
            cut: number(counts.cut),
            server_errors: number(counts.server_errors),
            warnings: losses::describe(state, service, deployment, counts),
        }
    };
    let reported = |entry: Entry<'_>| {
        let mut awaiting = service.awaiting_receipts(now);
        if !entry.is_under_way() && !awaiting.any(|past| past.deployment.id == entry.deployment.id)
        {
            return entry.reported(None, None);
        }
        let compared = presence.compare(entry.deployment, entry.spec.rollout.analysis);
        entry.reported(Some(presence.counts(entry.deployment.id)), compared)
    };
    let crash = verdict::crash_of_first_deployment(state, service);
    Ok(console::ServiceView {
        crashed_task: crash.map(|(task, _)| task.to_string()),
        crashed_container: crash.map(|(_, container)| container.to_owned()),
        service_deployments: entries(state, service, now)
            .take(NEWEST_DEPLOYMENTS)
            .map(reported)
            .collect(),
        service: Some(to_proto(state, service)),
        tasks: state
            .live_tasks_of(id)
            .map(|task| task_view(state, service, task, now))
            .collect(),
        urls: super::url::urls(state, service),
        verdict: Some(
            match verdict {
                Verdict::Running | Verdict::Waiting(_) => "RUNNING",
                Verdict::Retiring(_) => "RETIRING",
                Verdict::Succeeded => "SUCCEEDED",
                Verdict::Failed(_) => "FAILED",
            }
            .to_owned(),
        ),
        waiting_for: if let Verdict::Waiting(wait) | Verdict::Retiring(wait) = verdict {
            Some(wait.to_string())
        } else {
            None
        },
        failure: if let Verdict::Failed(failure) = verdict {
            Some(failure.reason)
        } else {
            None
        },
        receipts: service.deployments.iter().map(receipt).collect(),
        rollback_deployment_arn: Some(match service.rollback() {
            Some(Rollback::StopDeployment { deployment, .. }) => {
                state.arns().service_deployment(id, deployment.id)
            }
            Some(Rollback::Redeploy(_)) | None => String::new(),
        }),
        rollback_task_definition: service
            .rollback_target()
            .map(|id| state.arns().task_definition(id)),
    })
}

fn task_view(
    state: &ClusterState,
    service: &Service,
    task: &Task,
    now: Timestamp,
) -> console::TaskView {
    let fitness = fitness(state, service, task, now);
    let healthy = fitness == Fitness::Healthy;
    let target = if service.balancers_of(task).is_empty() {
        None
    } else if task.draining_until.is_some() {
        Some("draining")
    } else if task.desired_status == DesiredStatus::Stopped {
        // It has left every target group.
        None
    } else if task
        .target_health
        .values()
        .any(|health| matches!(health, TargetHealth::Unhealthy { .. }))
    {
        // Within its grace period, a task that fails its checks is only slow to start.
        Some(if fitness == Fitness::Pending {
            "initial"
        } else {
            "unhealthy"
        })
    } else if healthy {
        Some("healthy")
    } else {
        Some("initial")
    };
    console::TaskView {
        task_arn: Some(state.arns().task(&task.cluster, &task.id)),
        deployment: task.service.as_ref().map(|of| of.deployment.to_string()),
        last_status: Some(last_status(task.last_status).to_owned()),
        desired_status: Some(desired_status(task.desired_status).to_owned()),
        target_health: target.map(str::to_owned),
        healthy: Some(healthy),
        unready_cause: roadstead_core::health::unready_cause(state, task),
    }
}
