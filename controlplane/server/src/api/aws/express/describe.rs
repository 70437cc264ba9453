//! Reads the configuration of an Express service from its resources.

use roadstead_core::id::{LoadBalancerName, ServiceId, TargetGroupName};
use roadstead_core::state::document::project::{self, Project, express};
use roadstead_core::state::document::scalable_target::ScalableTarget;
use roadstead_core::state::document::scaling_policy::{self, ScalingPolicy};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::{ClusterState, Rejection};
use serde_json::{Value, json};

use super::{METRICS, POLICY};
use crate::convert::service::status;
use crate::convert::tag::Tags;
use crate::convert::{seconds, task_definition};
use crate::store::document;

pub(super) fn service(
    state: &ClusterState,
    id: &ServiceId,
    with_tags: bool,
) -> Result<Value, Rejection> {
    let (arns, service) = (state.arns(), &state.services[id]);
    let mut tags = service.spec.settings.tags.clone();
    tags.retain(|(key, _)| with_tags && key != project::TAG);
    let release = state.releases_of(&id.cluster, &express::name(id)).pop();
    let failure = release.and_then(|release| release.failures.first());
    let deployment = service.deployment_in_progress();
    let deployment = deployment.filter(|deployment| !deployment.rolls_back);
    let is_active = service.status == ServiceStatus::Active;
    let mut described = json!({
        "cluster": arns.cluster(&id.cluster),
        "serviceName": id.service.as_str(),
        "serviceArn": arns.service(id),
        "infrastructureRoleArn": service.spec.settings.role,
        "status": {
            "statusCode": status(service.status),
            "statusReason": failure.map(|failure| format!("The last deployment failed: {}", failure.reason)),
        },
        "currentDeployment": deployment.map(|deployment| arns.service_deployment(id, deployment.id)),
        "activeConfigurations": [is_active.then(|| configuration(state, service)).transpose()?],
        "tags": Tags::print::<Vec<roadstead_proto::ecs::Tag>>(&tags),
        "createdAt": seconds(service.created_at),
        "updatedAt": seconds(service.primary().updated_at),
    });
    prune(&mut described);
    Ok(described)
}

fn configuration(state: &ClusterState, service: &Service) -> Result<Value, Rejection> {
    let (id, settings) = (&service.id, &service.spec.settings);
    let mut definition = definition(state, service);
    let main = main_container(&mut definition).map_or(Value::Null, Value::take);
    let logs = &main["logConfiguration"]["options"];
    let group = TargetGroupName::new(express::name(id));
    let access = if is_private(state, id) {
        "PRIVATE"
    } else {
        "PUBLIC"
    };
    Ok(json!({
        "serviceRevisionArn": state.arns().service_revision(id, service.primary().id),
        "taskDefinitionArn": definition["taskDefinitionArn"],
        "executionRoleArn": definition["executionRoleArn"],
        "taskRoleArn": definition["taskRoleArn"],
        "cpu": definition["cpu"],
        "memory": definition["memory"],
        "cpuArchitecture": definition["runtimePlatform"]["cpuArchitecture"],
        "networkConfiguration": {"subnets": settings.subnets(), "securityGroups": settings.security_groups()},
        "healthCheckPath": state.target_groups.get(&group).map(|group| &group.spec.health_check.path),
        "primaryContainer": {
            "image": main["image"],
            "containerPort": main["portMappings"][0]["containerPort"],
            "awsLogsConfiguration": {"logGroup": logs["awslogs-group"], "logStreamPrefix": logs["awslogs-stream-prefix"]},
            "repositoryCredentials": main["repositoryCredentials"],
            "command": main["command"],
            "environment": main["environment"],
            "secrets": main["secrets"],
        },
        "scalingTarget": scaling(state, id)?,
        "ingressPaths": [host(state, id)?.map(|host| json!({"accessType": access, "endpoint": host}))],
        "createdAt": seconds(service.primary().created_at),
    }))
}

/// Returns the service's revision as `DescribeTaskDefinition` does.
pub(super) fn definition(state: &ClusterState, service: &Service) -> Value {
    let stored = state.task_definitions.get(&service.spec.task_definition);
    json!(stored.map(|stored| task_definition::to_proto(&state.arns(), stored)))
}

pub(super) fn main_container(definition: &mut Value) -> Option<&mut Value> {
    let mut containers = definition["containerDefinitions"]
        .as_array_mut()?
        .iter_mut();
    containers.find(|container| container["name"] == express::CONTAINER)
}

pub(super) fn host(state: &ClusterState, id: &ServiceId) -> Result<Option<String>, Rejection> {
    let key = project::key(&id.cluster, &express::name(id));
    Ok(document::find::<Project>(state, &key)?.and_then(|record| record.site?.host))
}

pub(super) fn is_private(state: &ClusterState, id: &ServiceId) -> bool {
    let balancer = state.load_balancer(&LoadBalancerName::new(express::name(id)));
    balancer.is_ok_and(|balancer| balancer.settings.internal)
}

#[expect(clippy::cast_possible_truncation, reason = "the field is an integer")]
pub(super) fn scaling(state: &ClusterState, id: &ServiceId) -> Result<Value, Rejection> {
    let resource = format!("service/{id}");
    let target = document::find::<ScalableTarget>(state, &resource)?;
    let policy = document::find::<ScalingPolicy>(state, &scaling_policy::key(&resource, POLICY))?;
    let tracking = json!(policy.and_then(|policy| policy.tracking));
    let metric = &tracking["PredefinedMetricSpecification"]["PredefinedMetricType"];
    Ok(json!({
        "minTaskCount": target.as_ref().map(|target| target.least),
        "maxTaskCount": target.as_ref().map(|target| target.most),
        "autoScalingMetric": METRICS.iter().find(|names| metric == names.1).map(|names| names.0),
        "autoScalingTargetValue": tracking["TargetValue"].as_f64().map(|value| value as i32),
    }))
}

/// Removes nulls and empty collections, which Terraform would report as changes. Returns whether anything remains.
fn prune(value: &mut Value) -> bool {
    match value {
        Value::Array(items) => {
            items.retain_mut(prune);
            !items.is_empty()
        }
        Value::Object(fields) => {
            fields.retain(|_, field| prune(field));
            !fields.is_empty()
        }
        other => !other.is_null(),
    }
}
