//! Text output for Application Auto Scaling's targets, policies and activities.

use roadstead_base::output::grid::{grid, joined, time};
use serde_json::Value;

use super::alarm::{alarms, cell, items};
use super::arn::last_part;

/// The kinds of scaling that can be suspended, as JSON field and short name.
pub(crate) const SUSPENSIONS: [(&str, &str); 3] = [
    ("DynamicScalingOutSuspended", "out"),
    ("DynamicScalingInSuspended", "in"),
    ("ScheduledScalingSuspended", "scheduled"),
];

/// Returns one row for each service that scales.
pub(crate) fn targets(response: &Value) -> String {
    let rows = items(&response["ScalableTargets"]).map(|target| {
        let suspended = SUSPENSIONS
            .into_iter()
            .filter(|(member, _)| target["SuspendedState"][member] == true);
        let suspended: Vec<_> = suspended.map(|(_, word)| word.to_owned()).collect();
        let service = cell(&target["ResourceId"]).replacen("service/", "", 1);
        [
            service,
            cell(&target["MinCapacity"]),
            cell(&target["MaxCapacity"]),
            joined(&suspended),
        ]
    });
    grid(["SERVICE", "MIN", "MAX", "SUSPENDED"], rows)
}

/// Formats a service's scaling configuration, with one table per resource type.
pub(crate) fn scaling(all: &Value) -> String {
    let policies =
        items(&all["ScalingPolicies"]).map(|policy| [cell(&policy["PolicyName"]), effect(policy)]);
    let actions = items(&all["ScheduledActions"]).map(|schedule| {
        let action = &schedule["ScalableTargetAction"];
        [
            &schedule["ScheduledActionName"],
            &schedule["Schedule"],
            &schedule["Timezone"],
            &action["MinCapacity"],
            &action["MaxCapacity"],
        ]
        .map(cell)
    });
    let mut tables = vec![
        targets(all),
        grid(["POLICY", "EFFECT"], policies),
        alarms(all),
        grid(
            ["SCHEDULED ACTION", "WHEN", "TIME ZONE", "MIN", "MAX"],
            actions,
        ),
    ];
    tables.retain(|table| table.lines().count() > 1);
    tables.join("\n\n")
}

fn effect(policy: &Value) -> String {
    if let Some(tracking) = policy.get("TargetTrackingScalingPolicyConfiguration") {
        let predefined = tracking["PredefinedMetricSpecification"].get("PredefinedMetricType");
        let metric = predefined.unwrap_or(&tracking["CustomizedMetricSpecification"]["MetricName"]);
        return format!(
            "keeps {} at {}",
            cell(metric),
            cell(&tracking["TargetValue"])
        );
    }
    let steps = &policy["StepScalingPolicyConfiguration"];
    let amounts: Vec<_> = items(&steps["StepAdjustments"])
        .map(|step| cell(&step["ScalingAdjustment"]))
        .collect();
    let amounts = amounts.join(" or ");
    match steps["AdjustmentType"].as_str() {
        Some("ExactCapacity") => format!("sets the count to {amounts}"),
        Some("PercentChangeInCapacity") => format!("changes the count by {amounts} %"),
        _ => format!("changes the count by {amounts}"),
    }
}

/// Returns one row for each activity.
pub(crate) fn activities(response: &Value) -> String {
    let rows = items(&response["ScalingActivities"]).map(|activity| {
        [
            time(activity["StartTime"].as_f64()),
            cell(&activity["Description"]),
            cell(&activity["StatusCode"]),
            cell(&activity["Cause"]),
        ]
    });
    grid(["TIME", "ACTIVITY", "STATUS", "CAUSE"], rows)
}

/// Returns one row for each task.
pub(crate) fn protections(response: &Value) -> String {
    let rows = items(&response["protectedTasks"]).map(|task| {
        [
            last_part(&cell(&task["taskArn"])).to_owned(),
            time(task["expirationDate"].as_f64()),
        ]
    });
    grid(["TASK", "PROTECTED UNTIL"], rows)
}
