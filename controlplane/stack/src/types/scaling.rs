//! Application Auto Scaling.

use serde_json::{Value, json};

use super::tags::{Form, Tags, style};
use super::vpc::join;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, failure, unless_missing};
use crate::value::text;

macro_rules! scaling {
    ($operation:literal) => {
        concat!("application-autoscaling:", $operation)
    };
}

const TARGET: &str = "ResourceId ScalableDimension ServiceNamespace";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ApplicationAutoScaling::ScalableTarget",
        fixed: TARGET,
        mutable: "MinCapacity MaxCapacity RoleARN SuspendedState ScheduledActions",
        attributes: "Id=$",
        tags: Some(Tags {
            form: Form::Map,
            ..style(
                scaling!("TagResource"),
                scaling!("UntagResource"),
                "ResourceARN=$Arn",
            )
        }),
        put: put_target,
        delete: |change| change.send(scaling!("DeregisterScalableTarget"), TARGET),
    },
    ResourceType {
        name: "AWS::ApplicationAutoScaling::ScalingPolicy",
        fixed: "PolicyName ScalingTargetId ResourceId ScalableDimension ServiceNamespace",
        mutable: "PolicyType StepScalingPolicyConfiguration TargetTrackingScalingPolicyConfiguration",
        attributes: "Arn=$",
        put: |change| {
            let response = change.call_with(
                scaling!("PutScalingPolicy"),
                "* -ScalingTargetId",
                target_of_policy(change),
            )?;
            change.take_id(&response, "PolicyARN")
        },
        delete: |change| {
            change
                .call_with(
                    scaling!("DeleteScalingPolicy"),
                    "PolicyName",
                    target_of_policy(change),
                )
                .map(drop)
        },
        ..BASE
    },
];

fn target_of_policy(change: &Change<'_>) -> Value {
    match Vec::from_iter(change.text("ScalingTargetId").split('|'))[..] {
        [id, dimension, namespace] => {
            json!({"ResourceId": id, "ScalableDimension": dimension, "ServiceNamespace": namespace})
        }
        _ => change.request(TARGET, &change.new),
    }
}

fn put_target(change: &mut Change<'_>) -> Progress {
    change.id = join(change, TARGET);
    change.require_absent(
        scaling!("DescribeScalableTargets"),
        "ServiceNamespace ResourceIds[]=ResourceId",
        "ScalableTargets.0",
    )?;

    let flags = "DynamicScalingInSuspended|false DynamicScalingOutSuspended|false ScheduledScalingSuspended|false";
    let suspended = change.request(&format!("* {flags}"), &change.new["SuspendedState"]);
    let response = change.call_with(
        scaling!("RegisterScalableTarget"),
        "* -Tags -ScheduledActions",
        json!({"SuspendedState": suspended}),
    )?;
    change.keep(&response, "Arn=ScalableTargetARN");

    let (removed, added) = change.difference("ScheduledActions");
    for action in &removed {
        unless_missing(change.call_with(
            scaling!("DeleteScheduledAction"),
            TARGET,
            change.request("ScheduledActionName", action),
        ))?;
    }
    for action in &added {
        change.call_with(
            scaling!("PutScheduledAction"),
            TARGET,
            with_timestamps(change.request("*", action), ["StartTime", "EndTime"])?,
        )?;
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
