//! Text output for alarms, from CloudWatch's JSON.

use roadstead_base::output::grid::{ABSENT, fields, grid, joined, number, time};
use serde_json::Value;

/// Operators and their CloudWatch names, longest operators first.
pub(crate) const COMPARISONS: [(&str, &str); 4] = [
    (">=", "GreaterThanOrEqualToThreshold"),
    ("<=", "LessThanOrEqualToThreshold"),
    (">", "GreaterThanThreshold"),
    ("<", "LessThanThreshold"),
];

/// Iterates over a JSON array, treating a missing one as empty.
pub(crate) fn items(list: &Value) -> std::slice::Iter<'_, Value> {
    list.as_array().map(|list| list.iter()).unwrap_or_default()
}

/// Formats a string or number, or returns a dash.
pub(crate) fn cell(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| number(value.as_f64()), str::to_owned)
}

/// Returns one row for each alarm.
pub(crate) fn alarms(response: &Value) -> String {
    let rows = items(&response["MetricAlarms"]).map(|alarm| {
        [
            cell(&alarm["AlarmName"]),
            state(alarm),
            time(alarm["StateUpdatedTimestamp"].as_f64()),
            condition(alarm),
        ]
    });
    grid(["ALARM", "STATE", "SINCE", "WHEN"], rows)
}

/// Returns the first alarm with its history.
pub(crate) fn alarm(response: &Value) -> String {
    let alarm = &response["MetricAlarms"][0];
    let actions = |list: &str| joined(&Vec::from_iter(items(&alarm[list]).map(cell)));
    let dimensions = items(&alarm["Dimensions"])
        .map(|dimension| format!("{}={}", cell(&dimension["Name"]), cell(&dimension["Value"])));
    let head = fields([
        ("Alarm", cell(&alarm["AlarmName"])),
        ("When", condition(alarm)),
        ("Namespace", cell(&alarm["Namespace"])),
        ("Dimensions", joined(&Vec::from_iter(dimensions))),
        ("State", state(alarm)),
        ("Since", time(alarm["StateUpdatedTimestamp"].as_f64())),
        ("Reason", cell(&alarm["StateReason"])),
        ("In ALARM", actions("AlarmActions")),
        ("In OK", actions("OKActions")),
        ("Without data", actions("InsufficientDataActions")),
    ]);
    let history = items(&response["AlarmHistoryItems"]).map(|item| {
        [
            time(item["Timestamp"].as_f64()),
            cell(&item["HistorySummary"]),
        ]
    });
    format!("{head}\n\n{}", grid(["TIME", "HISTORY"], history))
}

fn state(alarm: &Value) -> String {
    let disabled = if alarm["ActionsEnabled"] == false {
        " (disabled)"
    } else {
        ""
    };
    cell(&alarm["StateValue"]) + disabled
}

/// Returns `CPUUtilization > 70 for 2 x 60s`.
fn condition(alarm: &Value) -> String {
    let query = items(&alarm["Metrics"]).find(|query| query["ReturnData"] != false);
    let watched = query.map_or(&alarm["MetricName"], |query| {
        query.get("Expression").unwrap_or(&query["Id"])
    });
    let sign = COMPARISONS
        .iter()
        .find(|(_, name)| alarm["ComparisonOperator"] == *name);
    let sign = sign.map_or(ABSENT, |(sign, _)| sign);
    let needed = alarm["DatapointsToAlarm"]
        .as_u64()
        .map(|needed| format!("{needed} of "))
        .unwrap_or_default();
    let period = alarm["Period"]
        .as_u64()
        .map_or("periods".to_owned(), |period| format!("x {period}s"));
    let [watched, threshold, periods] =
        [watched, &alarm["Threshold"], &alarm["EvaluationPeriods"]].map(cell);
    format!("{watched} {sign} {threshold} for {needed}{periods} {period}")
}
