//! The `scaling` section of a project file: capacity limits, policies with their alarms, and scheduled actions.

use roadstead_core::Rejection;
use roadstead_core::state::document::alarm::PutMetricAlarmRequest;
use roadstead_core::state::document::scalable_target::SuspendedState;
use roadstead_core::state::document::scaling_policy::{
    StepScalingPolicyConfiguration, TargetTrackingScalingPolicyConfiguration,
};
use roadstead_core::state::document::scheduled_action::ScalableTargetAction;
use roadstead_core::state::release::Kind;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// A dimension value that is replaced with the cluster to which the file is applied.
pub const CLUSTER: &str = "${cluster}";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Scaling {
    pub service: String,
    min_capacity: Option<i32>,
    max_capacity: Option<i32>,
    suspended_state: Option<SuspendedState>,
    pub policies: Vec<Policy>,
    pub scheduled_actions: Vec<ScheduledAction>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Policy {
    policy_name: String,
    policy_type: Option<String>,
    #[serde(rename = "TargetTrackingScalingPolicyConfiguration")]
    pub tracking: Option<TargetTrackingScalingPolicyConfiguration>,
    #[serde(rename = "StepScalingPolicyConfiguration")]
    pub steps: Option<StepScalingPolicyConfiguration>,
    /// The alarms that invoke a step policy.
    pub alarms: Vec<PutMetricAlarmRequest>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ScheduledAction {
    scheduled_action_name: String,
    schedule: Option<String>,
    timezone: Option<String>,
    start_time: Option<f64>,
    end_time: Option<f64>,
    scalable_target_action: Option<ScalableTargetAction>,
}

/// A request that creates or replaces one resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Put {
    pub kind: Kind,
    /// `SERVICE`, `SERVICE/NAME`, or `SERVICE/POLICY/NAME` for an alarm.
    pub name: String,
    pub(crate) resource: String,
    /// The policy that an alarm invokes.
    pub(crate) policy: Option<String>,
    pub(crate) input: Json,
}

/// An IAM action with its request.
pub type Call = (&'static str, Json);

/// A call that describes one resource, and the field of the response that lists it.
pub type Query = (Call, &'static str);

/// Reads the section's entries, each a serialised [`Scaling`].
pub(crate) fn read(entries: &[String], cluster: &str) -> Result<Vec<Put>, Rejection> {
    let mut puts = Vec::new();
    for entry in entries {
        let parsed = entry
            .replace(CLUSTER, cluster)
            .parse()
            .and_then(serde_json::from_value::<Scaling>);
        let mut target = json!(parsed.map_err(|error| Rejection::invalid(format!(
            "Invalid entry in 'scaling': {error}."
        )))?);
        let service = target["Service"].take();
        let service = text(&service);
        let policies = take_list(&mut target["Policies"]);
        let actions = take_list(&mut target["ScheduledActions"]);
        let put = |kind, name, input| Put {
            kind,
            name,
            resource: format!("service/{cluster}/{service}"),
            policy: None,
            input,
        };
        puts.push(put(Kind::ScalableTarget, service.to_owned(), target));
        for mut policy in policies {
            let alarms = take_list(&mut policy["Alarms"]);
            let name = text(&policy["PolicyName"]).to_owned();
            puts.push(put(
                Kind::ScalingPolicy,
                format!("{service}/{name}"),
                policy,
            ));
            puts.extend(alarms.into_iter().map(|alarm| Put {
                policy: Some(name.clone()),
                ..put(
                    Kind::ScalingAlarm,
                    format!("{service}/{name}/{}", text(&alarm["AlarmName"])),
                    alarm,
                )
            }));
        }
        for action in actions {
            puts.push(put(
                Kind::ScheduledAction,
                format!("{service}/{}", text(&action["ScheduledActionName"])),
                action,
            ));
        }
    }
    Ok(puts)
}

impl Put {
    #[must_use]
    pub fn call(&self) -> Call {
        let action = match self.kind {
            Kind::ScalableTarget => "application-autoscaling:RegisterScalableTarget",
            Kind::ScalingPolicy => "application-autoscaling:PutScalingPolicy",
            Kind::ScheduledAction => "application-autoscaling:PutScheduledAction",
            _ => return ("cloudwatch:PutMetricAlarm", self.input.clone()),
        };
        (action, self.for_service(self.input.clone()))
    }

    #[must_use]
    pub fn query(&self) -> Query {
        match self.kind {
            Kind::ScalableTarget => {
                let filter = json!({"ServiceNamespace": "ecs", "ResourceIds": [self.resource]});
                (
                    ("application-autoscaling:DescribeScalableTargets", filter),
                    "ScalableTargets",
                )
            }
            Kind::ScalingPolicy => self.find_policy(text(&self.input["PolicyName"])),
            Kind::ScheduledAction => {
                let filter = self.for_service(
                    json!({"ScheduledActionNames": [self.input["ScheduledActionName"]]}),
                );
                (
                    ("application-autoscaling:DescribeScheduledActions", filter),
                    "ScheduledActions",
                )
            }
            _ => (
                (
                    "cloudwatch:DescribeAlarms",
                    json!({"AlarmNames": [self.input["AlarmName"]]}),
                ),
                "MetricAlarms",
            ),
        }
    }

    /// For an alarm, returns the query for its policy.
    #[must_use]
    pub fn policy_query(&self) -> Option<Query> {
        self.policy.as_deref().map(|name| self.find_policy(name))
    }

    /// Makes an alarm invoke its policy, given the descriptions of both.
    pub fn invoke(&mut self, policy: &Json, alarm: &Json) {
        merge_actions(&mut self.input, alarm, &policy["PolicyARN"]);
    }

    fn find_policy(&self, name: &str) -> Query {
        let filter = self.for_service(json!({"PolicyNames": [name]}));
        (
            ("application-autoscaling:DescribeScalingPolicies", filter),
            "ScalingPolicies",
        )
    }

    fn for_service(&self, mut input: Json) -> Json {
        input["ResourceId"] = self.resource.as_str().into();
        input["ServiceNamespace"] = "ecs".into();
        input["ScalableDimension"] = "ecs:service:DesiredCount".into();
        input
    }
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
    fn an_alarm_keeps_its_other_actions() {
        let mut alarm = json!({"AlarmActions": ["new"]});
        merge_actions(&mut alarm, &json!({"AlarmActions": ["old"]}), &json!("new"));
        assert_eq!(alarm["AlarmActions"], json!(["old", "new"]));
    }
}
