//! Writes a change as the event that ECS sends to EventBridge.

use std::time::{Duration, UNIX_EPOCH};

use roadstead_core::event_bus::{Change, SOURCE};
use roadstead_core::state::service::{Deployment, RolloutState, Service};
use roadstead_core::{ClusterState, Timestamp};
use serde_json::{Value, json};

use crate::convert::{self, date, seconds};
use crate::id;

pub(super) fn event(state: &ClusterState, change: &Change<'_>, now: Timestamp) -> Value {
    let arns = state.arns();
    let (cluster, resource, mut detail) = match change {
        Change::Task(task) => (
            &task.cluster,
            arns.task(&task.cluster, &task.id),
            json!(convert::task::to_proto(state, task)),
        ),
        Change::Instance(host) => (
            &host.cluster,
            arns.container_instance(&host.cluster, &host.id),
            json!(convert::container_instance::to_proto(state, host)),
        ),
        Change::Deployment(service, deployment) => (
            &service.id.cluster,
            arns.service(&service.id),
            deployment_detail(deployment),
        ),
        Change::Service(service) => (
            &service.id.cluster,
            arns.service(&service.id),
            service_detail(service),
        ),
    };
    detail["clusterArn"] = arns.cluster(cluster).into();
    detail[if matches!(change, Change::Service(_)) {
        "createdAt"
    } else {
        "updatedAt"
    }] = seconds(now).into();
    // The API has seconds where events have dates.
    for (_, time) in detail
        .as_object_mut()
        .into_iter()
        .flatten()
        .filter(|(name, _)| name.ends_with("At"))
    {
        if let Some(since) = time
            .as_f64()
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
        {
            *time = humantime::format_rfc3339_millis(UNIX_EPOCH + since)
                .to_string()
                .into();
        }
    }
    json!({
        "version": "0",
        "id": id::derived(&change.identity()),
        "detail-type": change.detail_type(),
        "source": SOURCE,
        "account": state.identity.account,
        "time": date(now),
        "region": state.identity.region,
        "resources": [resource],
        "detail": detail,
    })
}

fn deployment_detail(deployment: &Deployment) -> Value {
    let (level, name, outcome) = match deployment.rollout_state {
        RolloutState::InProgress => ("INFO", "SERVICE_DEPLOYMENT_IN_PROGRESS", "in progress"),
        RolloutState::Completed => ("INFO", "SERVICE_DEPLOYMENT_COMPLETED", "completed"),
        RolloutState::Failed => ("ERROR", "SERVICE_DEPLOYMENT_FAILED", "failed"),
    };
    let id = deployment.id.to_string();
    let cause = deployment
        .failure
        .as_ref()
        .map_or_else(String::new, |failure| format!(": {failure}"));
    json!({"eventType": level, "eventName": name, "deploymentId": id, "reason": format!("ECS deployment {id} {outcome}{cause}.")})
}

fn service_detail(service: &Service) -> Value {
    match &service.problem {
        Some(reason) => {
            json!({"eventType": "ERROR", "eventName": "SERVICE_TASK_PLACEMENT_FAILURE", "reason": placement_code(reason), "message": reason})
        }
        None => json!({"eventType": "INFO", "eventName": "SERVICE_STEADY_STATE"}),
    }
}

/// Rules match ECS's codes, and a service stores ECS's sentence.
fn placement_code(sentence: &str) -> &str {
    const CODES: [(&str, &str); 6] = [
        ("insufficient CPU", "RESOURCE:CPU"),
        ("insufficient memory", "RESOURCE:MEMORY"),
        ("insufficient GPU", "RESOURCE:GPU"),
        ("using a port", "RESOURCE:PORTS"),
        ("missing an attribute", "ATTRIBUTE"),
        ("No Container Instances", "RESOURCE:INSTANCE"),
    ];
    CODES
        .into_iter()
        .find(|(words, _)| sentence.contains(words))
        .map_or(sentence, |(_, code)| code)
}
