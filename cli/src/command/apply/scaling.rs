//! The `scaling` section of a project file: capacity limits, policies with their alarms, and scheduled actions.

use roadstead_core::document::alarm::PutMetricAlarmRequest;
use roadstead_core::document::scalable_target::SuspendedState;
use roadstead_core::document::scaling_policy::{
    StepScalingPolicyConfiguration, TargetTrackingScalingPolicyConfiguration,
};
use roadstead_core::document::scheduled_action::ScalableTargetAction;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::difference::{self, Scope};
use super::plan::{Action, Change};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::arn::last_part;

/// A dimension value that is replaced with the cluster to which the file is applied.
pub(in crate::command) const CLUSTER: &str = "${cluster}";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::command) struct Scaling {
    pub(in crate::command) service: String,
    min_capacity: Option<i32>,
    max_capacity: Option<i32>,
    suspended_state: Option<SuspendedState>,
    pub(in crate::command) policies: Vec<Policy>,
    pub(in crate::command) scheduled_actions: Vec<ScheduledAction>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::command) struct Policy {
    policy_name: String,
    policy_type: Option<String>,
    #[serde(rename = "TargetTrackingScalingPolicyConfiguration")]
    pub(in crate::command) tracking: Option<TargetTrackingScalingPolicyConfiguration>,
    #[serde(rename = "StepScalingPolicyConfiguration")]
    pub(in crate::command) steps: Option<StepScalingPolicyConfiguration>,
    /// The alarms that invoke a step policy.
    pub(in crate::command) alarms: Vec<PutMetricAlarmRequest>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::command) struct ScheduledAction {
    scheduled_action_name: String,
    schedule: Option<String>,
    timezone: Option<String>,
    start_time: Option<f64>,
    end_time: Option<f64>,
    scalable_target_action: Option<ScalableTargetAction>,
}

/// A request that creates or replaces one resource.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Put {
    resource: String,
    kind: Kind,
    input: Json,
}

#[derive(Debug, Clone, PartialEq)]
enum Kind {
    Target,
    Policy,
    Alarm { policy: Json },
    ScheduledAction,
}

/// Compares the section's entries, each a serialised [`Scaling`], with the control plane.
pub(super) async fn plan(connection: &Connection, entries: &[Json]) -> Result<Vec<Change>, Error> {
    let cluster = last_part(connection.cluster.as_deref().unwrap_or("default"));
    let mut changes = Vec::new();
    for entry in entries {
        let mut target: Json = serde_json::from_str(&entry.to_string().replace(CLUSTER, cluster))?;
        let service = target["Service"].take();
        let service = text(&service);
        let resource = format!("service/{cluster}/{service}");
        let policies = take_list(&mut target["Policies"]);
        let actions = take_list(&mut target["ScheduledActions"]);
        let put = |kind, input| Put {
            resource: resource.clone(),
            kind,
            input,
        };

        let current = describe(
            connection,
            "ScalableTargets",
            json!({"ResourceIds": [resource]}),
        )
        .await?;
        changes.push(change(
            service.to_owned(),
            &current,
            put(Kind::Target, target),
        ));
        for mut policy in policies {
            let alarms = take_list(&mut policy["Alarms"]);
            let name = format!("{service}/{}", text(&policy["PolicyName"]));
            let kind = Kind::Alarm {
                policy: policy["PolicyName"].clone(),
            };
            let current = describe_policy(connection, &resource, &policy["PolicyName"]).await?;
            changes.push(change(name.clone(), &current, put(Kind::Policy, policy)));
            for alarm in alarms {
                let mut existing = describe_alarm(connection, &alarm["AlarmName"]).await?;
                let mut request = put(kind.clone(), alarm);
                merge_actions(&mut request.input, &existing, &current["PolicyARN"]);
                if current.is_null() {
                    existing = Json::Null;
                }
                changes.push(change(
                    format!("{name}/{}", text(&request.input["AlarmName"])),
                    &existing,
                    request,
                ));
            }
        }
        for action in actions {
            let name = text(&action["ScheduledActionName"]).to_owned();
            let filter = json!({"ResourceId": resource, "ScheduledActionNames": [name]});
            let current = describe(connection, "ScheduledActions", filter).await?;
            changes.push(change(
                format!("{service}/{name}"),
                &current,
                put(Kind::ScheduledAction, action),
            ));
        }
    }
    Ok(changes)
}

/// Compares the fields that the request sets. `current` is null if the resource does not exist.
fn change(name: String, current: &Json, mut put: Put) -> Change {
    let mut compared = json!({});
    if let Some(fields) = put.input.as_object_mut() {
        fields.retain(|_, value| !(value.is_null() || value.as_array().is_some_and(Vec::is_empty)));
        for field in fields.keys() {
            compared[field] = current[field].clone();
        }
    }
    let kind = match put.kind {
        Kind::Target => "scalable target",
        Kind::Policy => "scaling policy",
        Kind::Alarm { .. } => "scaling alarm",
        Kind::ScheduledAction => "scheduled action",
    };
    let differences = difference::between(&compared, &put.input, Scope::Everything);
    let (differences, action) = if current.is_null() {
        (Vec::new(), Action::CreateScaling(Box::new(put)))
    } else if differences.is_empty() {
        (differences, Action::Keep)
    } else {
        (differences, Action::ModifyScaling(Box::new(put)))
    };
    Change {
        kind,
        name,
        differences,
        action,
    }
}

impl Put {
    /// Returns the action and its input, for a dry run.
    pub(super) fn to_call(&self) -> (&'static str, Json) {
        let mut input = self.input.clone();
        let action = match self.kind {
            Kind::Target => "application-autoscaling:RegisterScalableTarget",
            Kind::Policy => "application-autoscaling:PutScalingPolicy",
            Kind::ScheduledAction => "application-autoscaling:PutScheduledAction",
            Kind::Alarm { .. } => return ("cloudwatch:PutMetricAlarm", input),
        };
        input["ResourceId"] = self.resource.as_str().into();
        input["ServiceNamespace"] = "ecs".into();
        input["ScalableDimension"] = "ecs:service:DesiredCount".into();
        (action, input)
    }
}

pub(super) async fn put(connection: &Connection, put: Put) -> Result<(), Error> {
    let Put {
        resource,
        kind,
        mut input,
    } = put;
    let operation = match kind {
        Kind::Target => "RegisterScalableTarget",
        Kind::Policy => "PutScalingPolicy",
        Kind::ScheduledAction => "PutScheduledAction",
        Kind::Alarm { policy } => {
            let policy = describe_policy(connection, &resource, &policy).await?;
            let existing = describe_alarm(connection, &input["AlarmName"]).await?;
            merge_actions(&mut input, &existing, &policy["PolicyARN"]);
            return connection.alarms("PutMetricAlarm", input).await.map(drop);
        }
    };
    input["ResourceId"] = resource.into();
    connection.auto_scaling(operation, input).await.map(drop)
}

/// Adds the policy to an alarm's actions. Existing actions remain, because one alarm can invoke several policies.
fn merge_actions(alarm: &mut Json, existing: &Json, policy_arn: &Json) {
    for field in ["AlarmActions", "OKActions", "InsufficientDataActions"] {
        let mut actions = take_list(&mut existing[field].clone());
        let policy =
            (field == "AlarmActions" && policy_arn.is_string()).then(|| policy_arn.clone());
        for action in take_list(&mut alarm[field]).into_iter().chain(policy) {
            if !actions.contains(&action) {
                actions.push(action);
            }
        }
        alarm[field] = actions.into();
    }
}

/// Returns the first match, or null.
async fn describe(connection: &Connection, list: &str, filter: Json) -> Result<Json, Error> {
    let operation = format!("Describe{list}");
    let response = Box::pin(connection.auto_scaling(&operation, filter)).await?;
    Ok(response[list][0].clone())
}

async fn describe_policy(
    connection: &Connection,
    resource: &str,
    name: &Json,
) -> Result<Json, Error> {
    let filter = json!({"ResourceId": resource, "PolicyNames": [name]});
    describe(connection, "ScalingPolicies", filter).await
}

async fn describe_alarm(connection: &Connection, name: &Json) -> Result<Json, Error> {
    let filter = json!({"AlarmNames": [name]});
    let response = Box::pin(connection.alarms("DescribeAlarms", filter)).await?;
    Ok(response["MetricAlarms"][0].clone())
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn take_list(value: &mut Json) -> Vec<Json> {
    match value.take() {
        Json::Array(values) => values,
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fields_in_the_file_are_compared() {
        let action = |current: Json| {
            let input = json!({"MinCapacity": null, "MaxCapacity": 3});
            let put = Put {
                resource: String::new(),
                kind: Kind::Target,
                input,
            };
            change(String::new(), &current, put).action
        };
        assert_eq!(
            action(json!({"MinCapacity": 1, "MaxCapacity": 3})),
            Action::Keep
        );
        assert!(matches!(
            action(json!({"MaxCapacity": 2})),
            Action::ModifyScaling(_)
        ));
        assert!(matches!(action(Json::Null), Action::CreateScaling(_)));
    }

    #[test]
    fn an_alarm_keeps_its_other_actions() {
        let mut alarm = json!({"AlarmActions": ["new"]});
        merge_actions(&mut alarm, &json!({"AlarmActions": ["old"]}), &json!("new"));
        assert_eq!(alarm["AlarmActions"], json!(["old", "new"]));
    }
}
