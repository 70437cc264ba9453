//! Validates a list of changes by running the real handlers on a copy of the state. Only `ctl` 0.3.0 calls this.

use roadstead_core::id::{LoadBalancerName, TargetGroupName};
use roadstead_core::volumes::writers;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console::{CheckChangesRequest, CheckChangesResponse, PlannedCall};
use roadstead_wire::Fault;
use serde_json::Value;

use super::call::Call;
use super::inventory;
use crate::api::Api;
use crate::convert::name;
use crate::error::{ApiError, fault};

const MAX_CALLS: usize = 5000;

/// These handlers change nothing except through their store.
const ACTIONS: [&str; 23] = [
    "acm:RequestCertificate",
    "application-autoscaling:PutScalingPolicy",
    "application-autoscaling:PutScheduledAction",
    "application-autoscaling:RegisterScalableTarget",
    "cloudwatch:PutMetricAlarm",
    "ecs:CreateCluster",
    "ecs:CreateService",
    "ecs:DeleteService",
    "ecs:RegisterTaskDefinition",
    "ecs:UpdateService",
    "elasticloadbalancing:CreateListener",
    "elasticloadbalancing:CreateLoadBalancer",
    "elasticloadbalancing:CreateRule",
    "elasticloadbalancing:CreateTargetGroup",
    "elasticloadbalancing:DeleteListener",
    "elasticloadbalancing:DeleteRule",
    "elasticloadbalancing:ModifyListener",
    "elasticloadbalancing:ModifyRule",
    "elasticloadbalancing:ModifyTargetGroup",
    "roadstead:DeleteSchedule",
    "roadstead:PutProject",
    "roadstead:PutSchedule",
    "roadstead:SwitchProtocol",
];

/// Only the permissions of these are checked.
const AUTHORIZED_ACTIONS: [&str; 2] = ["ecs:RunTask", "secretsmanager:CreateSecret"];

pub(super) async fn check(
    api: &Api,
    request: CheckChangesRequest,
) -> Result<CheckChangesResponse, ApiError> {
    if request.calls.len() > MAX_CALLS {
        return Err(
            Rejection::invalid("A project can change at most 5000 resources at once.").into(),
        );
    }
    let api = api.dry_run().await?;
    for planned in &request.calls {
        Box::pin(check_one(&api, planned)).await.map_err(|error| {
            let error = Fault::from(error);
            fault(
                &error.code,
                format!("{:.300}: {}", planned.label(), error.message),
            )
        })?;
        // Nothing in a dry run waits, so it would otherwise keep the thread.
        tokio::task::yield_now().await;
    }
    let mut calls = request.calls.iter();
    if let Some(put) = calls.find(|call| call.action() == "roadstead:PutProject") {
        check_writers(&api.newest(), put)?;
    }
    Ok(CheckChangesResponse {})
}

/// Rejects a plan after which a service would wait forever for another writer of its data to stop.
fn check_writers(planned: &ClusterState, put: &PlannedCall) -> Result<(), Rejection> {
    let input: Value = serde_json::from_str(put.input()).unwrap_or_default();
    let cluster = name::cluster(input["cluster"].as_str());
    let project = input["project"]["name"].as_str().unwrap_or_default();
    match writers::leftover(planned, &cluster, project) {
        Some(reason) => Err(Rejection::invalid(format!(
            "{:.300}: {reason}",
            put.label()
        ))),
        None => Ok(()),
    }
}

async fn check_one(api: &Api, planned: &PlannedCall) -> Result<(), ApiError> {
    let action = ACTIONS
        .into_iter()
        .chain(AUTHORIZED_ACTIONS)
        .find(|action| *action == planned.action());
    let action = action
        .ok_or_else(|| Rejection::invalid(format!("{:.100} has no dry run.", planned.action())))?;
    let mut input = serde_json::from_str(planned.input())
        .map_err(|error| Rejection::invalid(format!("input is not valid JSON: {error}")))?;
    resolve_names(&api.newest(), &mut input);
    let call = Call { action, input };
    call.authorize(api)?;
    if ACTIONS.contains(&action) {
        call.run(api).await
    } else {
        Ok(())
    }
}

/// Replaces names with ARNs, which the client cannot know before the resources exist.
fn resolve_names(state: &ClusterState, value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| resolve_names(state, item)),
        Value::Object(fields) => {
            for (field, value) in fields {
                match value
                    .as_str()
                    .filter(|name| !name.starts_with("arn:"))
                    .and_then(|name| arn(state, field, name))
                {
                    Some(arn) => *value = arn.into(),
                    None => resolve_names(state, value),
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn arn(state: &ClusterState, field: &str, name: &str) -> Option<String> {
    Some(match field {
        "TargetGroupArn" | "targetGroupArn" => {
            state.arns().target_group(&TargetGroupName::new(name))
        }
        "LoadBalancerArn" => state.arns().load_balancer(&LoadBalancerName::new(name)),
        "ListenerArn" => state.arns().listener(&inventory::listener(state, name)?.id),
        "CertificateArn" => inventory::ordered_certificate(state, name)?,
        _ => return None,
    })
}
