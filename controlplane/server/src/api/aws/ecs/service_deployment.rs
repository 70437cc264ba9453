//! Operations on the deployments and revisions of services, which have ARNs of their own.

use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::state::service::{DeploymentChange, Failure, HookStatus};
use roadstead_core::{ClusterState, Command, Exception, Rejection, arn};
use roadstead_proto::ecs as wire;

use super::hook_url;
use super::service::reference;
use crate::api::page::{Item, PaginationParams, page};
use crate::api::{Api, missing, operations};
use crate::convert::service::configuration::{ACTIONS, choice};
use crate::convert::service::history::{Entry, PAUSE, entries, hook_id, rollbacks};
use crate::convert::{given, seconds, within};
use crate::error::ApiError;
use crate::{clock, id};

operations! {
    [aws(Ecs), grpc(ecs::service_deployments_rpc)] {
        ListServiceDeployments: list, read(InCluster(Viewer)).on(&[on::ecs::service, on::ecs::cluster]).in_cluster();
        DescribeServiceDeployments: describe, read(InCluster(Viewer)).on(&[on::ecs::arn]);
        DescribeServiceRevisions: describe_revisions, read(InCluster(Viewer)).on(&[on::ecs::arn]);
        StopServiceDeployment: stop, write(InCluster(Operator)).on(&[on::ecs::arn]);
        ContinueServiceDeployment: go_on, write(InCluster(Operator)).on(&[on::ecs::arn]);
    }
}

const DEPLOYMENT: &str = "service-deployment";
const REVISION: &str = "service-revision";

/// Returns the deployment that an ARN of that kind names.
fn found<'a>(state: &'a ClusterState, reference: &str, kind: &str) -> Option<Entry<'a>> {
    let [named, cluster, service, number] = arn::resource(reference)?[..] else {
        return None;
    };
    let id = ServiceId {
        cluster: ClusterName::new(cluster),
        service: ServiceName::new(service),
    };
    let number: u64 = number.parse().ok().filter(|_| named == kind)?;
    entries(state, state.services.get(&id)?, clock::now())
        .find(|entry| entry.deployment.id.0 == number)
}

async fn list(
    api: &Api,
    request: wire::ListServiceDeploymentsRequest,
) -> Result<wire::ListServiceDeploymentsResponse, ApiError> {
    let id = reference(request.cluster.as_deref(), request.service.as_deref())?;
    within(request.status.len(), 20, "status")?;
    let state = api.read().await?;
    let wire::CreatedAt { before, after } = request.created_at.unwrap_or_default();
    let all = entries(&state, state.service(&id)?, clock::now());
    let is_aws = api.context.dialect.is_aws();
    // Only `ctl` lists rollbacks, which have their own reports.
    let rollbacks = rollbacks(state.service(&id)?, clock::now());
    let listed = all.clone().filter(|entry| {
        let created = seconds(entry.deployment.created_at);
        before.is_none_or(|before| created < before)
            && !(is_aws && rollbacks.contains(&entry.deployment.id))
            && after.is_none_or(|after| created > after)
            && (request.status.is_empty()
                || request.status.iter().any(|status| status == entry.status()))
    });
    let items = listed.map(|Entry { deployment, .. }| Item {
        key: format!("{:020} {}", deployment.created_at.0, deployment.id.0),
        text: deployment.id.0.to_string(),
    });
    let wanted = PaginationParams {
        token: request.next_token.as_deref(),
        most: request.max_results,
        default: 20,
        descending: true,
    };
    let (numbers, next_token) = page(items, &wanted)?;
    let on_page = all.filter(|entry| numbers.contains(&entry.deployment.id.0.to_string()));
    let brief = |entry: Entry<'_>| {
        let mut brief = entry.brief();
        if is_aws {
            brief.finished_at = entry.finished_with_rollback();
        }
        brief
    };
    Ok(wire::ListServiceDeploymentsResponse {
        service_deployments: on_page.map(brief).collect(),
        next_token,
    })
}

async fn describe(
    api: &Api,
    request: wire::DescribeServiceDeploymentsRequest,
) -> Result<wire::DescribeServiceDeploymentsResponse, ApiError> {
    within(
        request.service_deployment_arns.len(),
        20,
        "serviceDeploymentArns",
    )?;
    let state = api.read().await?;
    let mut response = wire::DescribeServiceDeploymentsResponse::default();
    for reference in request.service_deployment_arns {
        let Some(entry) = found(&state, &reference, DEPLOYMENT) else {
            response.failures.push(missing(reference));
            continue;
        };
        let mut described = if api.context.dialect.is_aws() {
            wire::ServiceDeployment {
                finished_at: entry.finished_with_rollback(),
                ..entry.described()
            }
        } else {
            entry.reported(None, None)
        };
        hook_url::reveal_in_deployment(api, entry, &mut described).await;
        response.service_deployments.push(described);
    }
    Ok(response)
}

async fn describe_revisions(
    api: &Api,
    request: wire::DescribeServiceRevisionsRequest,
) -> Result<wire::DescribeServiceRevisionsResponse, ApiError> {
    within(
        request.service_revision_arns.len(),
        20,
        "serviceRevisionArns",
    )?;
    let state = api.read().await?;
    let mut response = wire::DescribeServiceRevisionsResponse::default();
    for reference in request.service_revision_arns {
        match found(&state, &reference, REVISION) {
            Some(entry) => response.service_revisions.push(entry.revision()),
            None => response.failures.push(missing(reference)),
        }
    }
    Ok(response)
}

pub(in crate::api) async fn stop(
    api: &Api,
    request: wire::StopServiceDeploymentRequest,
) -> Result<wire::StopServiceDeploymentResponse, ApiError> {
    let rolls_back = choice(
        "stopType",
        [("ROLLBACK", true), ("ABORT", false)],
        request.stop_type.as_deref(),
    )?;
    let change = stopped(rolls_back.unwrap_or(true));
    let state = api.read().await?;
    api.write(command(
        required(&state, request.service_deployment_arn())?,
        change,
    ))
    .await?;
    Ok(wire::StopServiceDeploymentResponse {
        service_deployment_arn: request.service_deployment_arn,
    })
}

pub(in crate::api) async fn go_on(
    api: &Api,
    request: wire::ContinueServiceDeploymentRequest,
) -> Result<wire::ContinueServiceDeploymentResponse, ApiError> {
    let continues = choice("action", ACTIONS, request.action.as_deref())?.unwrap_or(true);
    let hook = given(request.hook_id.as_deref(), "hookId")?;
    let state = api.read().await?;
    let entry = required(&state, request.service_deployment_arn())?;
    let progress = &entry.deployment.progress;
    let step = progress.step;
    let change = if hook == PAUSE && progress.paused {
        if continues {
            DeploymentChange::Resume
        } else {
            stopped(true)
        }
    } else if hook == hook_id(step)
        && progress
            .awaited_hook()
            .is_some_and(|hook| hook.url.is_none())
    {
        let status = if continues {
            HookStatus::Succeeded
        } else {
            HookStatus::Failed
        };
        DeploymentChange::EndHook {
            step,
            status,
            reason: Some("a user said so".to_owned()),
        }
    } else {
        return Err(Rejection::invalid("hookId must name a hook with the status AWAITING_ACTION in the deployment's lifecycleHookDetails.").into());
    };
    api.write(command(entry, change)).await?;
    Ok(wire::ContinueServiceDeploymentResponse {
        service_deployment_arn: request.service_deployment_arn,
    })
}

/// Returns the command that pauses the deployment with this ARN.
pub(crate) fn pause(state: &ClusterState, reference: &str) -> Result<Command, ApiError> {
    Ok(command(
        required(state, reference)?,
        DeploymentChange::Pause,
    ))
}

fn stopped(rolls_back: bool) -> DeploymentChange {
    DeploymentChange::Fail {
        failure: Failure::Stopped,
        rollback: rolls_back.then(id::deployment),
    }
}

fn required<'a>(state: &'a ClusterState, reference: &str) -> Result<Entry<'a>, Rejection> {
    let text = "The service deployment was not found.";
    found(state, reference, DEPLOYMENT)
        .ok_or_else(|| Rejection::new(Exception::ServiceDeploymentNotFoundException, text))
}

fn command(entry: Entry<'_>, change: DeploymentChange) -> Command {
    Command::ChangeDeployment {
        service: entry.service.id.clone(),
        deployment: entry.deployment.id,
        change,
        at: clock::now(),
    }
}
