//! Scaling policy operations.

use roadstead_core::ClusterState;
use roadstead_core::alarm::Alarm;
use roadstead_core::scaling::alarm_rule::rules;
use roadstead_core::scaling::policy_rule::policy_of;
use roadstead_core::state::document::alarm;
use roadstead_core::state::document::scaling_policy::{
    ScalingPolicy, StepScalingPolicyConfiguration, TargetTrackingScalingPolicyConfiguration, arn,
    key,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::resource_id::{ResourceId, as_written, selects};
use super::{DIMENSION, NAMESPACE, Nothing, ScalableTarget, check, invalid, missing};
use crate::api::Api;
use crate::clock;
use crate::convert::seconds;
use crate::error::{ApiError, not_found};
use crate::store::document;

#[derive(Debug, Serialize)]
struct AlarmName {
    #[serde(rename = "AlarmName")]
    name: String,
    #[serde(rename = "AlarmARN")]
    arn: String,
}

/// Returns those of the alarms that invoke a policy.
fn alarms_of(state: &ClusterState, alarms: &[Alarm], policy: &ScalingPolicy) -> Vec<AlarmName> {
    let own = policy_of(&arn(state, policy));
    let invokes = |alarm: &&Alarm| {
        alarm
            .actions
            .iter()
            .any(|(_, action)| Some(action) == own.as_ref())
    };
    let named = |alarm: &Alarm| AlarmName {
        name: alarm.name.clone(),
        arn: alarm::arn(state, &alarm.name),
    };
    alarms.iter().filter(invokes).map(named).collect()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutScalingPolicyRequest {
    policy_name: String,
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
    policy_type: Option<String>,
    step_scaling_policy_configuration: Option<StepScalingPolicyConfiguration>,
    target_tracking_scaling_policy_configuration: Option<TargetTrackingScalingPolicyConfiguration>,
}

pub(super) async fn put(api: &Api, request: PutScalingPolicyRequest) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let (name, resource) = (request.policy_name, request.resource_id.key);
    if name.is_empty() || name.len() > 256 {
        return Err(invalid("PolicyName must have 1 to 256 characters"));
    }
    let tracking = request.target_tracking_scaling_policy_configuration;
    let steps = request.step_scaling_policy_configuration;
    let kind = request.policy_type.unwrap_or_else(|| "StepScaling".into());
    let fits = match kind.as_str() {
        "TargetTrackingScaling" => tracking.is_some() && steps.is_none(),
        "StepScaling" => steps.is_some() && tracking.is_none(),
        other => {
            let text =
                format!("PolicyType must be TargetTrackingScaling or StepScaling, not {other}");
            return Err(invalid(text));
        }
    };
    if !fits {
        let text = format!(
            "A policy of type {kind} must have {kind}PolicyConfiguration and no other configuration"
        );
        return Err(invalid(text));
    }
    let key = key(&resource, &name);
    let state = document::change(api, &key, |state, known: Option<ScalingPolicy>| {
        if document::find::<ScalableTarget>(state, &resource)?.is_none() {
            return Err(missing(&resource));
        }
        let policy = ScalingPolicy {
            name: name.clone(),
            resource: resource.clone(),
            kind: kind.clone(),
            tracking: tracking.clone(),
            steps: steps.clone(),
            created_at: known.map_or_else(clock::now, |known| known.created_at),
        };
        policy.rule().map_err(invalid)?;
        Ok(Some(policy))
    });
    let state = state.await?;
    let policy = document::find(&state, &key)?.ok_or_else(|| unknown(&name))?;
    Ok(json!({
        "PolicyARN": arn(&state, &policy),
        "Alarms": alarms_of(&state, &rules(&state)?, &policy),
    }))
}

fn unknown(name: &str) -> ApiError {
    let text = format!("No scaling policy found for {name}");
    not_found("ObjectNotFoundException", text)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeScalingPoliciesRequest {
    policy_names: Vec<String>,
    service_namespace: Option<String>,
    resource_id: Option<ResourceId>,
    scalable_dimension: Option<String>,
    /// Ignored: all policies are returned in one page.
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ScalingPolicyDescription {
    #[serde(rename = "PolicyARN")]
    arn: String,
    policy_name: String,
    service_namespace: &'static str,
    resource_id: String,
    scalable_dimension: &'static str,
    policy_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    target_tracking_scaling_policy_configuration: Option<TargetTrackingScalingPolicyConfiguration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    step_scaling_policy_configuration: Option<StepScalingPolicyConfiguration>,
    alarms: Vec<AlarmName>,
    creation_time: f64,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeScalingPoliciesRequest,
) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let state = api.read().await?;
    let (names, resource) = (&request.policy_names, request.resource_id.as_slice());
    let policies = document::readable::<ScalingPolicy>(&state).into_iter();
    let policies = policies.filter(|policy| {
        selects(resource, &policy.resource) && (names.is_empty() || names.contains(&policy.name))
    });
    let alarms = rules(&state)?;
    let policies = policies.map(|policy| ScalingPolicyDescription {
        alarms: alarms_of(&state, &alarms, &policy),
        arn: arn(&state, &policy),
        policy_name: policy.name,
        service_namespace: NAMESPACE,
        resource_id: as_written(resource, policy.resource),
        scalable_dimension: DIMENSION,
        policy_type: policy.kind,
        target_tracking_scaling_policy_configuration: policy.tracking,
        step_scaling_policy_configuration: policy.steps,
        creation_time: seconds(policy.created_at),
    });
    Ok(json!({"ScalingPolicies": policies.collect::<Vec<_>>()}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteScalingPolicyRequest {
    policy_name: String,
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteScalingPolicyRequest,
) -> Result<Nothing, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let key = key(&request.resource_id.key, &request.policy_name);
    let deleted = document::change(api, &key, |_, known: Option<ScalingPolicy>| {
        known.ok_or_else(|| unknown(&request.policy_name))?;
        Ok(None)
    });
    deleted.await.map(|_| Nothing {})
}

/// Deletes all policies of a target.
pub(super) async fn delete_all(api: &Api, resource: &str) -> Result<(), ApiError> {
    for policy in document::readable::<ScalingPolicy>(&*api.read().await?) {
        if policy.resource == resource {
            let key = key(resource, &policy.name);
            document::change::<ScalingPolicy>(api, &key, |_, _| Ok(None)).await?;
        }
    }
    Ok(())
}
