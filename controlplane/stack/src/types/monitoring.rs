//! Log groups, their filters, alarms and dashboards.

use serde_json::json;

use super::tags::{self, Form, Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, json_text};

const LOG_GROUP_TAGS: Tags = style(
    "logs:TagResource",
    "logs:UntagResource",
    |change| json!({"resourceArn": change.attribute("LogGroupArn")}),
);
const ALARM_TAGS: Tags = style(
    "cloudwatch:TagResource",
    "cloudwatch:UntagResource",
    |change| json!({"ResourceARN": change.attribute("Arn")}),
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::Logs::LogGroup",
        properties: properties! {
            Replacing: LogGroupName;
            Unchangeable: LogGroupClass = "STANDARD";
            Updatable: RetentionInDays, KmsKeyId, DeletionProtectionEnabled = false;
        },
        attributes: &["Arn", "LogGroupArn"],
        tags: Some(Tags {
            form: Form::Map,
            ..LOG_GROUP_TAGS
        }),
        put: put_log_group,
        delete: |change| change.send_id("logs:DeleteLogGroup", "logGroupName"),
        ..BASE
    },
    ResourceType {
        name: "AWS::Logs::MetricFilter",
        properties: properties! {
            Replacing: LogGroupName, FilterName;
            Updatable: FilterPattern, MetricTransformations;
        },
        put: put_metric_filter,
        delete: |change| delete_filter(change, "logs:DeleteMetricFilter"),
        ..BASE
    },
    ResourceType {
        name: "AWS::Logs::SubscriptionFilter",
        properties: properties! {
            Replacing: LogGroupName, FilterName;
            Updatable: FilterPattern, DestinationArn, RoleArn, Distribution = "ByLogStream";
        },
        put: |change| {
            name_filter(change);
            change.send("logs:PutSubscriptionFilter", change.new.clone())
        },
        delete: |change| delete_filter(change, "logs:DeleteSubscriptionFilter"),
        ..BASE
    },
    ResourceType {
        name: "AWS::CloudWatch::Alarm",
        properties: properties! {
            Replacing: AlarmName;
            Updatable: AlarmDescription, ActionsEnabled = true, AlarmActions, OKActions, InsufficientDataActions, Namespace, MetricName,
                Dimensions, Metrics, Statistic, ExtendedStatistic, Period, Unit, EvaluationPeriods, DatapointsToAlarm, Threshold,
                ComparisonOperator, TreatMissingData = "missing", EvaluateLowSampleCountPercentile = "evaluate";
        },
        attributes: &["Arn"],
        tags: Some(ALARM_TAGS),
        put: |change| {
            change.name("AlarmName", 255);
            let names = json!({"AlarmNames": [change.id]});
            change.require_absent("cloudwatch:DescribeAlarms", names, "MetricAlarms.0")?;
            let resource = format!("alarm:{}", change.id);
            change.set("Arn", change.arn("cloudwatch", &resource));
            change.send("cloudwatch:PutMetricAlarm", change.new.except(&["Tags"]))
        },
        delete: |change| change.send_ids("cloudwatch:DeleteAlarms", "AlarmNames"),
        ..BASE
    },
    ResourceType {
        name: "AWS::CloudWatch::Dashboard",
        properties: properties! {
            Replacing: DashboardName;
            Updatable: DashboardBody;
        },
        put: |change| {
            change.name("DashboardName", 255);
            let name = json!({"DashboardName": change.id});
            change.require_absent("cloudwatch:GetDashboard", name.clone(), "DashboardBody")?;
            let body = json_text(&change["DashboardBody"]);
            change.send("cloudwatch:PutDashboard", name.with("DashboardBody", body))
        },
        delete: |change| change.send_ids("cloudwatch:DeleteDashboards", "DashboardNames"),
        ..BASE
    },
];

fn put_log_group(change: &mut Change<'_>) -> Progress {
    change.name("LogGroupName", 255);
    if change.is_new() {
        let request = change.new.only(&["LogGroupName", "LogGroupClass"]);
        change.send("logs:CreateLogGroup", request)?;
    }
    let arn = change.arn("logs", &format!("log-group:{}", change.id));
    change.set("Arn", format!("{arn}:*"));
    change.set("LogGroupArn", arn);

    sync_retention(change)?;
    let calls = ["logs:AssociateKmsKey", "logs:DisassociateKmsKey"];
    let group = json!({"logGroupName": change.id});
    change.put_or_remove("KmsKeyId", calls, &group, "kmsKeyId")?;

    let action = "logs:PutLogGroupDeletionProtection";
    let group = json!({"logGroupIdentifier": change.id});
    change.sync(&["DeletionProtectionEnabled"], action, &group)
}

pub(super) fn sync_retention(change: &mut Change<'_>) -> Progress {
    let calls = ["logs:PutRetentionPolicy", "logs:DeleteRetentionPolicy"];
    let group = json!({"logGroupName": change.id});
    change.put_or_remove("RetentionInDays", calls, &group, "retentionInDays")
}

fn name_filter(change: &mut Change<'_>) {
    change.name("FilterName", 255);
    change.set("Name", change.text("FilterName"));
    change.join_id(&["LogGroupName", "FilterName"]);
}

fn delete_filter(change: &mut Change<'_>, action: &'static str) -> Progress {
    let request =
        json!({"logGroupName": change["LogGroupName"], "filterName": change.attribute("Name")});
    change.send(action, request)
}

fn put_metric_filter(change: &mut Change<'_>) -> Progress {
    name_filter(change);

    // A template lists the dimensions, and the API maps them.
    let mut request = change.new.clone();
    let transformations = request["MetricTransformations"].as_array_mut();
    for transformation in transformations.into_iter().flatten() {
        if let Some(dimensions) = transformation.get_mut("Dimensions") {
            *dimensions = json!(tags::read(dimensions));
        }
    }
    change.send("logs:PutMetricFilter", request)
}
