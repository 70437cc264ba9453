//! Managed daemon deployments. These operations have no gRPC clients, so their messages are defined here.

use roadstead_core::id::DeploymentId;
use roadstead_core::state::service::{
    Deployment, ManagedDaemon, RolloutState, Service, ServiceSpec,
};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::ecs::{DaemonAlarmConfiguration, DaemonDeploymentConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{DEPLOYMENT, REVISION, arn_within, daemon_arn, named, read};
use crate::api::aws::{keyed_page, without_nulls};
use crate::api::page::PaginationParams;
use crate::api::{Api, missing, operations};
use crate::clock;
use crate::convert::service::rollout_state_reason;
use crate::convert::{count, seconds, within};
use crate::error::ApiError;

operations! {
    [aws(Ecs)] {
        ListDaemonDeployments: list, read(InCluster(Viewer)).on(&[on::ecs::daemon]).in_cluster();
        DescribeDaemonDeployments: describe, read(InCluster(Viewer)).on(&[on::ecs::daemon]).in_cluster();
    }
}

pub(super) const MAX_DESCRIBED: usize = 20;

/// A deployment, with the daemon configuration that applied to it.
#[derive(Clone, Copy)]
pub(super) struct DaemonDeploymentRef<'a> {
    pub(super) service: &'a Service,
    pub(super) deployment: &'a Deployment,
    pub(super) spec: &'a ServiceSpec,
    pub(super) daemon: &'a ManagedDaemon,
}

/// Returns the deployments of a daemon, newest first.
fn all(service: &Service) -> impl Iterator<Item = DaemonDeploymentRef<'_>> {
    let deployments = service.all_deployments(clock::now());
    deployments.filter_map(move |(deployment, then)| {
        // Settings change without a new deployment.
        let is_current = deployment.id == service.primary().id;
        let spec = if is_current { &service.spec } else { then };
        Some(DaemonDeploymentRef {
            service,
            deployment,
            spec,
            daemon: spec.settings.managed_daemon()?,
        })
    })
}

/// Finds a deployment by an ARN of this kind.
pub(super) fn find<'a>(
    state: &'a ClusterState,
    kind: &str,
    text: &str,
) -> Option<DaemonDeploymentRef<'a>> {
    let [of_kind, cluster, name, number] = arn::resource(text)?[..] else {
        return None;
    };
    let (service, _) = named(state, cluster, name).filter(|_| of_kind == kind)?;
    let id = DeploymentId(number.parse().ok()?);
    all(service).find(|entry| entry.deployment.id == id)
}

impl DaemonDeploymentRef<'_> {
    fn status(self) -> &'static str {
        let newer = all(self.service).take_while(|entry| entry.deployment.id != self.deployment.id);
        let next = newer.last().map(|entry| entry.deployment);
        let rollback = next
            .filter(|deployment| deployment.rolls_back)
            .map(|deployment| deployment.rollout_state);
        match (self.deployment.rollout_state, rollback) {
            (RolloutState::Completed, _) => "SUCCESSFUL",
            (RolloutState::InProgress, _) if next.is_none() => "IN_PROGRESS",
            (_, None) => "STOPPED",
            (_, Some(RolloutState::InProgress)) => "ROLLBACK_IN_PROGRESS",
            (_, Some(RolloutState::Completed)) => "ROLLBACK_SUCCESSFUL",
            (_, Some(RolloutState::Failed)) => "ROLLBACK_FAILED",
        }
    }

    fn head(self, state: &ClusterState) -> Head {
        let (deployment, status) = (self.deployment, self.status());
        Head {
            daemon_deployment_arn: arn_within(state, DEPLOYMENT, self.service, deployment.id),
            cluster_arn: state.arns().cluster(&self.service.id.cluster),
            status,
            status_reason: rollout_state_reason(deployment),
            created_at: seconds(deployment.created_at),
            started_at: seconds(deployment.created_at),
            finished_at: (!status.ends_with("IN_PROGRESS")).then(|| seconds(deployment.updated_at)),
        }
    }
}

/// Fields shared by a deployment's summary and its full description.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Head {
    daemon_deployment_arn: String,
    cluster_arn: String,
    status: &'static str,
    status_reason: String,
    created_at: f64,
    started_at: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    finished_at: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct CreatedAt {
    before: Option<f64>,
    after: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ListDaemonDeploymentsRequest {
    daemon_arn: Option<String>,
    status: Vec<String>,
    created_at: CreatedAt,
    max_results: Option<i32>,
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    #[serde(flatten)]
    head: Head,
    daemon_arn: String,
    target_daemon_revision_arn: String,
}

async fn list(api: &Api, request: ListDaemonDeploymentsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let (service, _) = super::find(&state, request.daemon_arn.as_deref())?;
    let wanted = all(service).filter(|entry| {
        let at = seconds(entry.deployment.created_at);
        (request.status.is_empty() || request.status.iter().any(|status| status == entry.status()))
            && request.created_at.before.is_none_or(|before| at < before)
            && request.created_at.after.is_none_or(|after| at > after)
    });
    let items = wanted.map(|entry| {
        let Deployment { created_at, id, .. } = entry.deployment;
        (format!("{:020} {}", created_at.0, id.0), entry)
    });
    let newest_first = PaginationParams {
        descending: true,
        ..PaginationParams::hundred(request.next_token.as_deref(), request.max_results)
    };
    let (entries, next_token) = keyed_page(items, &newest_first)?;
    let summaries = entries.into_iter().map(|entry| Summary {
        head: entry.head(&state),
        daemon_arn: daemon_arn(&state, service),
        target_daemon_revision_arn: arn_within(&state, REVISION, service, entry.deployment.id),
    });
    Ok(without_nulls(json!({
        "daemonDeployments": summaries.collect::<Vec<_>>(),
        "nextToken": next_token,
    })))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DescribeDaemonDeploymentsRequest {
    daemon_deployment_arns: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Revision {
    arn: String,
    total_running_instance_count: i32,
    total_without_daemon_instance_count: i32,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct CircuitBreaker {
    failure_count: u32,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DaemonDeploymentDescription {
    #[serde(flatten)]
    head: Head,
    target_daemon_revision: Revision,
    source_daemon_revisions: Vec<Revision>,
    circuit_breaker: CircuitBreaker,
    deployment_configuration: DaemonDeploymentConfiguration,
}

async fn describe(api: &Api, request: DescribeDaemonDeploymentsRequest) -> Result<Value, ApiError> {
    within(
        request.daemon_deployment_arns.len(),
        MAX_DESCRIBED,
        "daemonDeploymentArns",
    )?;
    let state = api.read().await?;
    let (mut deployments, mut failures) = (Vec::new(), Vec::new());
    for arn in request.daemon_deployment_arns {
        match find(&state, DEPLOYMENT, &arn) {
            Some(found) => deployments.push(described(&state, found)),
            None => failures.push(missing(arn)),
        }
    }
    Ok(json!({"daemonDeployments": deployments, "failures": failures}))
}

fn described(state: &ClusterState, found: DaemonDeploymentRef<'_>) -> DaemonDeploymentDescription {
    let (deployment, spec) = (found.deployment, found.spec);
    let revision = |id| {
        let counted = read::counted(state, found.service, found.daemon, id);
        Revision {
            arn: counted.arn().to_owned(),
            total_running_instance_count: counted.total_running_count(),
            total_without_daemon_instance_count: counted.total_without_daemon_count(),
        }
    };
    DaemonDeploymentDescription {
        head: found.head(state),
        target_daemon_revision: revision(deployment.id),
        source_daemon_revisions: deployment.source.into_iter().map(revision).collect(),
        circuit_breaker: CircuitBreaker {
            failure_count: deployment.failed_tasks,
        },
        deployment_configuration: DaemonDeploymentConfiguration {
            drain_percent: Some(f64::from(
                100 - spec.deployment_configuration.minimum_healthy_percent,
            )),
            alarms: spec
                .rollout
                .alarms
                .as_ref()
                .map(|alarms| DaemonAlarmConfiguration {
                    alarm_names: alarms.names.clone(),
                    enable: Some(alarms.enable),
                }),
            bake_time_in_minutes: Some(count(found.daemon.bake_minutes)),
        },
    }
}
