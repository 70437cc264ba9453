//! Converts auto scaling. Metric dimensions can keep the IDs of load balancers and target groups, because Roadstead matches by name.

use std::mem::take;

use anyhow::Result;
use roadstead_core::Timestamp;
use roadstead_core::state::document::alarm::PutMetricAlarmRequest;
use roadstead_core::state::document::scaling_policy::ScalingPolicy;
use roadstead_project::scaling::{CLUSTER, Policy, Scaling, ScheduledAction};
use serde_json::Value as Json;

use super::fields;
use crate::command::deploy::import::snapshot::Snapshot;
use crate::command::deploy::import::{Report, items, text};

const READ_ONLY: [&str; 9] = [
    "Alarms",
    "CreationTime",
    "PolicyARN",
    "ResourceId",
    "RoleARN",
    "ScalableDimension",
    "ScalableTargetARN",
    "ScheduledActionARN",
    "ServiceNamespace",
];
const ALARM_READ_ONLY: [&str; 4] = [
    "alarmArn",
    "alarmConfigurationUpdated",
    "evaluationState",
    "state",
];

pub(super) fn convert(snapshot: &Snapshot, service: &str, report: &mut Report) -> Option<Scaling> {
    let id = format!("service/{}/{service}", snapshot.cluster);
    let is_own = |source: &&Json| text(&source["ResourceId"]) == id;
    let target = snapshot.scalable_targets.iter().find(is_own)?;
    let resource = format!("scaling of {service}");
    let (mut scaling, unsupported) =
        report.keep(&resource, fields::partial::<Scaling>(target, &READ_ONLY))?;
    report.left_out(&resource, &unsupported);
    service.clone_into(&mut scaling.service);
    for source in snapshot.policies.iter().filter(is_own) {
        let resource = format!("scaling policy {service}/{}", text(&source["PolicyName"]));
        let policy = policy(snapshot, source, &resource, report);
        scaling.policies.extend(report.keep(&resource, policy));
    }
    for source in snapshot.scheduled_actions.iter().filter(is_own) {
        let resource = format!(
            "scheduled action {service}/{}",
            text(&source["ScheduledActionName"])
        );
        scaling.scheduled_actions.extend(report.keep(
            &resource,
            fields::exact::<ScheduledAction>(source, &READ_ONLY),
        ));
    }
    Some(scaling)
}

fn policy(
    snapshot: &Snapshot,
    source: &Json,
    resource: &str,
    report: &mut Report,
) -> Result<Policy> {
    let mut policy: Policy = fields::exact(
        &adapt_metrics(source, &snapshot.cluster, resource, report),
        &READ_ONLY,
    )?;
    let stored = ScalingPolicy {
        name: text(&source["PolicyName"]).to_owned(),
        resource: text(&source["ResourceId"]).to_owned(),
        kind: text(&source["PolicyType"]).to_owned(),
        tracking: policy.tracking.clone(),
        steps: policy.steps.clone(),
        created_at: Timestamp::default(),
    };
    stored.rule().map_err(anyhow::Error::msg)?;
    if policy.steps.is_none() {
        return Ok(policy);
    }
    let arn = &source["PolicyARN"];
    for alarm in snapshot
        .alarms
        .iter()
        .filter(|alarm| items(&alarm["alarmActions"]).contains(arn))
    {
        let resource = format!("{resource}, alarm {}", text(&alarm["alarmName"]));
        let adapted = adapt_metrics(alarm, &snapshot.cluster, &resource, report);
        if let Some(mut alarm) = report.keep(
            &resource,
            fields::exact::<PutMetricAlarmRequest>(&adapted, &ALARM_READ_ONLY),
        ) {
            let actions = [
                take(&mut alarm.alarm_actions),
                take(&mut alarm.ok_actions),
                take(&mut alarm.insufficient_data_actions),
            ];
            // The actions are not named, because a webhook URL can contain a token.
            if actions.concat().len() > 1 {
                report.note(&resource, "left out its other actions");
            }
            policy.alarms.push(alarm);
        }
    }
    if policy.alarms.is_empty() {
        report.note(resource, "no imported alarm invokes this policy");
    }
    Ok(policy)
}

/// Makes dimensions follow the destination cluster, and reports metrics that Roadstead may not collect.
fn adapt_metrics(source: &Json, cluster: &str, resource: &str, report: &mut Report) -> Json {
    match source {
        Json::Array(values) => values
            .iter()
            .map(|value| adapt_metrics(value, cluster, resource, report))
            .collect(),
        Json::Object(fields) => {
            let is_cluster = source["name"] == "ClusterName" || source["Name"] == "ClusterName";
            let mut adapted = serde_json::Map::new();
            for (name, value) in fields {
                let content = text(value);
                if name.eq_ignore_ascii_case("namespace")
                    && !["", "AWS/ECS", "AWS/ApplicationELB"].contains(&content)
                {
                    report.note(
                        resource,
                        format!("uses a metric in {content}; check that Roadstead receives it"),
                    );
                }
                let value = if is_cluster && content == cluster {
                    Json::from(CLUSTER)
                } else {
                    adapt_metrics(value, cluster, resource, report)
                };
                adapted.insert(name.clone(), value);
            }
            Json::Object(adapted)
        }
        _ => source.clone(),
    }
}
