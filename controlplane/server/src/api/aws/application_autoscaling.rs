//! Application Auto Scaling for services: scalable targets and policies. They are stored as submitted, and converted to
//! `roadstead_core::scaling` rules for the leader.

mod activity;
mod policy;
mod resource_id;
mod scheduled_action;

use roadstead_core::arn::name_id;
use roadstead_core::state::document::scalable_target::{
    NAMESPACE, ScalableTarget, SuspendedState, check_bounds,
};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::service::scaling::service_of;
use roadstead_core::{ClusterState, Exception, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::aws::Nothing;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::{TagMap, Tags};
use crate::convert::{passes, seconds};
use crate::error::{ApiError, fault, not_found};
use crate::store::document;
use resource_id::{ResourceId, as_written, selects};

operations! {
    [aws(ApplicationAutoScaling)] {
        RegisterScalableTarget: register, write(Global(Operator));
        DescribeScalableTargets: describe, read(InAnyCluster(Viewer));
        DeregisterScalableTarget: deregister, write(Global(Operator));
        PutScalingPolicy: policy::put, write(Global(Operator));
        DescribeScalingPolicies: policy::describe, read(InAnyCluster(Viewer));
        DeleteScalingPolicy: policy::delete, write(Global(Operator));
        PutScheduledAction: scheduled_action::put, write(Global(Operator));
        DescribeScheduledActions: scheduled_action::describe, read(InAnyCluster(Viewer));
        DeleteScheduledAction: scheduled_action::delete, write(Global(Operator));
        DescribeScalingActivities: activity::describe, read(InAnyCluster(Viewer));
        ListTagsForResource: list_tags, read(Global(Operator));
        TagResource: add_tags, write(Global(Operator));
        UntagResource: remove_tags, write(Global(Operator));
    }
}

const DIMENSION: &str = "ecs:service:DesiredCount";

tag_handlers!(
    tagged,
    "ResourceARN",
    TagMap,
    |_, tags| serde_json::json!({"Tags": tags})
);

fn tagged(state: &ClusterState, wanted: &str) -> Result<Tagged, ApiError> {
    let mut targets = document::readable::<ScalableTarget>(state).into_iter();
    let Some(target) = targets.find(|target| arn(state, &target.resource) == wanted) else {
        let text = format!("No scalable target has the ARN {wanted}");
        return Err(not_found("ResourceNotFoundException", text));
    };
    Ok(Tagged::document(
        target.resource.clone(),
        target,
        |target| &mut target.tags,
    ))
}

fn invalid(text: impl Into<String>) -> ApiError {
    fault("ValidationException", text)
}

fn missing(resource: &str) -> ApiError {
    let text = format!(
        "No scalable target registered for service namespace: {NAMESPACE}, resource ID: {resource}, scalable dimension: {DIMENSION}"
    );
    not_found("ObjectNotFoundException", text)
}

/// Rejects any namespace or dimension other than an ECS service's desired count.
fn check(namespace: &Option<String>, dimension: &Option<String>) -> Result<(), ApiError> {
    if !passes(namespace.as_ref(), NAMESPACE) {
        let text = "ServiceNamespace must be ecs: only services of Amazon ECS scale here";
        return Err(invalid(text));
    }
    if !passes(dimension.as_ref(), DIMENSION) {
        let text = format!("ScalableDimension must be {DIMENSION}");
        return Err(invalid(text));
    }
    Ok(())
}

fn arn(state: &ClusterState, resource: &str) -> String {
    let id = format!("scalable-target/0ec5{}", name_id(resource));
    state.arns().of("application-autoscaling", &id)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RegisterScalableTargetRequest {
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
    min_capacity: Option<i32>,
    max_capacity: Option<i32>,
    #[serde(rename = "RoleARN")]
    role_arn: Option<String>,
    suspended_state: Option<SuspendedState>,
    tags: TagMap,
}

async fn register(api: &Api, request: RegisterScalableTargetRequest) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let resource = request.resource_id.key;
    let state = document::change(api, &resource, |state, known: Option<ScalableTarget>| {
        check_service(state, &resource)?;
        let both = (request.min_capacity, request.max_capacity);
        let mut target = match (known, both) {
            (Some(known), _) => known,
            (None, (Some(least), Some(most))) => ScalableTarget {
                resource: resource.clone(),
                least,
                most,
                role: None,
                suspended: SuspendedState::default(),
                created_at: clock::now(),
                tags: Tags::new(&request.tags).checked()?,
                scheduled_until: Timestamp::default(),
            },
            (None, _) => {
                return Err(invalid(
                    "MinCapacity and MaxCapacity are required for a new scalable target",
                ));
            }
        };
        target.least = both.0.unwrap_or(target.least);
        target.most = both.1.unwrap_or(target.most);
        check_bounds(target.least, target.most).map_err(invalid)?;
        target.role = request.role_arn.clone().or(target.role);
        if let Some(suspended) = &request.suspended_state {
            if target.suspended.scheduled_scaling_suspended {
                // Skip the actions that fell due while suspended.
                target.scheduled_until = clock::now();
            }
            target.suspended = suspended.clone();
        }
        Ok(Some(target))
    });
    let state = state.await?;
    if request.min_capacity.or(request.max_capacity).is_some() {
        enforce_bounds(api, &state, &resource).await?;
    }
    Ok(json!({"ScalableTargetARN": arn(&state, &resource)}))
}

async fn enforce_bounds(api: &Api, state: &ClusterState, resource: &str) -> Result<(), ApiError> {
    let found = document::find::<ScalableTarget>(state, resource)?.zip(service_of(resource));
    let who = api.context.caller.arn(state);
    let Some(command) =
        found.and_then(|(target, id)| target.bounds().enforce(state, &id, &who, clock::now()))
    else {
        return Ok(());
    };
    match api.command(command).await {
        // The count was changed after the bounds were stored. The later write wins.
        Err(ApiError::Rejected(rejection)) if rejection.exception == Exception::Stale => Ok(()),
        written => written,
    }
}

fn check_service(state: &ClusterState, resource: &str) -> Result<(), ApiError> {
    let Some(id) = service_of(resource) else {
        return Err(invalid(format!(
            "ResourceId must be service/CLUSTER/SERVICE, not '{resource}'"
        )));
    };
    match state
        .services
        .get(&id)
        .filter(|service| service.status == ServiceStatus::Active)
    {
        Some(service) if !service.spec.settings.is_daemon() => Ok(()),
        Some(_) => Err(invalid(format!(
            "{resource} cannot scale: a DAEMON service has one task on each of its hosts"
        ))),
        // Terraform retries on this exact message, because the service may still be being created.
        None => Err(invalid(format!("ECS service doesn't exist: {resource}"))),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeScalableTargetsRequest {
    service_namespace: Option<String>,
    resource_ids: Vec<ResourceId>,
    scalable_dimension: Option<String>,
    /// Ignored: all targets are returned in one page.
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ScalableTargetDescription {
    service_namespace: &'static str,
    resource_id: String,
    scalable_dimension: &'static str,
    min_capacity: i32,
    max_capacity: i32,
    #[serde(rename = "RoleARN")]
    role_arn: String,
    creation_time: f64,
    suspended_state: SuspendedState,
    #[serde(rename = "ScalableTargetARN")]
    arn: String,
}

async fn describe(api: &Api, request: DescribeScalableTargetsRequest) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let state = api.read().await?;
    let wanted = &request.resource_ids;
    let targets = document::readable::<ScalableTarget>(&state).into_iter();
    let targets = targets.filter(|target| selects(wanted, &target.resource));
    let targets = targets.map(|target| ScalableTargetDescription {
        service_namespace: NAMESPACE,
        scalable_dimension: DIMENSION,
        min_capacity: target.least,
        max_capacity: target.most,
        role_arn: target.role.unwrap_or_else(|| {
            let account = &state.identity.account;
            format!(
                "arn:aws:iam::{account}:role/aws-service-role/ecs.application-autoscaling.amazonaws.com/AWSServiceRoleForApplicationAutoScaling_ECSService"
            )
        }),
        creation_time: seconds(target.created_at),
        suspended_state: target.suspended,
        arn: arn(&state, &target.resource),
        resource_id: as_written(wanted, target.resource),
    });
    Ok(json!({"ScalableTargets": targets.collect::<Vec<_>>()}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DeregisterScalableTargetRequest {
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
}

/// Also deletes the target's policies and scheduled actions.
async fn deregister(
    api: &Api,
    request: DeregisterScalableTargetRequest,
) -> Result<Nothing, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let resource = request.resource_id.key;
    policy::delete_all(api, &resource).await?;
    scheduled_action::delete_all(api, &resource).await?;
    let deleted = document::change(api, &resource, |_, known: Option<ScalableTarget>| {
        known.ok_or_else(|| missing(&resource))?;
        Ok(None)
    });
    deleted.await.map(|_| Nothing {})
}
