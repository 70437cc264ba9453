//! Application Auto Scaling.

use serde_json::{Value, json};

use super::tags::{Form, Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure};
use crate::value::text;

macro_rules! scaling {
    ($operation:literal) => {
        concat!("application-autoscaling:", $operation)
    };
}

const TAGS: Tags = style(
    scaling!("TagResource"),
    scaling!("UntagResource"),
    |change| json!({"ResourceARN": change.attribute("Arn")}),
);
const TARGET: &[&str] = &["ResourceId", "ScalableDimension", "ServiceNamespace"];

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ApplicationAutoScaling::ScalableTarget",
        properties: properties! {
            Replacing: ResourceId, ScalableDimension, ServiceNamespace;
            Updatable: MinCapacity, MaxCapacity, RoleARN, ScheduledActions,
                SuspendedState = {"DynamicScalingInSuspended": false, "DynamicScalingOutSuspended": false, "ScheduledScalingSuspended": false};
        },
        id_attribute: Some("Id"),
        tags: Some(Tags {
            form: Form::Map,
            ..TAGS
        }),
        put: put_target,
        delete: |change| change.send(scaling!("DeregisterScalableTarget"), change.values(TARGET)),
        ..BASE
    },
    ResourceType {
        name: "AWS::ApplicationAutoScaling::ScalingPolicy",
        properties: properties! {
            Replacing: PolicyName, ScalingTargetId, ResourceId, ScalableDimension, ServiceNamespace;
            Updatable: PolicyType, StepScalingPolicyConfiguration, TargetTrackingScalingPolicyConfiguration;
        },
        id_attribute: Some("Arn"),
        put: |change| {
            let policy = change.new.except(&["ScalingTargetId"]);
            let request = policy.merged(&target_of_policy(change));
            let response = change.call(scaling!("PutScalingPolicy"), request)?;
            change.take_id(&response, "PolicyARN")
        },
        delete: |change| {
            let request = target_of_policy(change).with("PolicyName", &change["PolicyName"]);
            change.send(scaling!("DeleteScalingPolicy"), request)
        },
        ..BASE
    },
];

fn target_of_policy(change: &Change<'_>) -> Value {
    match Vec::from_iter(change.text("ScalingTargetId").split('|'))[..] {
        [id, dimension, namespace] => {
            json!({"ResourceId": id, "ScalableDimension": dimension, "ServiceNamespace": namespace})
        }
        _ => change.values(TARGET),
    }
}

fn put_target(change: &mut Change<'_>) -> Progress {
    change.join_id(TARGET);
    let query = json!({"ServiceNamespace": change["ServiceNamespace"], "ResourceIds": [change["ResourceId"]]});
    change.require_absent(
        scaling!("DescribeScalableTargets"),
        query,
        "ScalableTargets.0",
    )?;

    let mut request = change.new.except(&["Tags", "ScheduledActions"]);
    let flags = change.defaults["SuspendedState"].clone();
    request["SuspendedState"] = flags.merged(&change["SuspendedState"]);
    let response = change.call(scaling!("RegisterScalableTarget"), request)?;
    change.set("Arn", &response["ScalableTargetARN"]);

    let (removed, added) = change.difference("ScheduledActions");
    for action in &removed {
        let request = change
            .values(TARGET)
            .merged(&action.only(&["ScheduledActionName"]));
        change.remove(scaling!("DeleteScheduledAction"), request)?;
    }
    for action in &added {
        let request = change.values(TARGET).merged(action);
        let request = with_timestamps(request, ["StartTime", "EndTime"])?;
        change.send(scaling!("PutScheduledAction"), request)?;
    }
    Ok(())
}

/// Converts dates to the seconds that the API takes.
pub(super) fn with_timestamps(mut request: Value, fields: [&str; 2]) -> Progress<Value> {
    for field in fields {
        if let Some(date) = text(&request[field]) {
            let time = date.parse::<jiff::Timestamp>().map_err(|_| {
                failure(format!(
                    "{field} must be a date such as 2030-01-31T12:00:00Z."
                ))
            })?;
            request[field] = time.as_second().into();
        }
    }
    Ok(request)
}
