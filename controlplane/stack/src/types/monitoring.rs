//! Log groups, their filters, alarms and dashboards.

use super::tags::{Form, Tags, style};
use super::vpc::join;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress};

const CLOUDWATCH_TAGS: Tags = style(
    "cloudwatch:TagResource",
    "cloudwatch:UntagResource",
    "ResourceARN=$Arn",
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::Logs::LogGroup",
        fixed: "LogGroupName LogGroupClass",
        mutable: "RetentionInDays KmsKeyId DeletionProtectionEnabled",
        attributes: "Arn LogGroupArn",
        tags: Some(Tags {
            form: Form::Map,
            ..style(
                "logs:TagResource",
                "logs:UntagResource",
                "resourceArn=$LogGroupArn",
            )
        }),
        put: put_log_group,
        delete: |change| change.send("logs:DeleteLogGroup", "logGroupName=$"),
    },
    ResourceType {
        name: "AWS::Logs::MetricFilter",
        fixed: "LogGroupName FilterName",
        mutable: "FilterPattern MetricTransformations",
        put: put_metric_filter,
        delete: |change| change.send("logs:DeleteMetricFilter", "LogGroupName filterName=$Name"),
        ..BASE
    },
    ResourceType {
        name: "AWS::Logs::SubscriptionFilter",
        fixed: "LogGroupName FilterName",
        mutable: "FilterPattern DestinationArn RoleArn Distribution",
        put: |change| {
            name_filter(change);
            change.send("logs:PutSubscriptionFilter", "*")
        },
        delete: |change| {
            change.send(
                "logs:DeleteSubscriptionFilter",
                "LogGroupName filterName=$Name",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::CloudWatch::Alarm",
        fixed: "AlarmName",
        mutable: "AlarmDescription ActionsEnabled AlarmActions OKActions InsufficientDataActions Namespace MetricName Dimensions Metrics \
            Statistic ExtendedStatistic Period Unit EvaluationPeriods DatapointsToAlarm Threshold ComparisonOperator TreatMissingData \
            EvaluateLowSampleCountPercentile",
        attributes: "Arn",
        tags: Some(CLOUDWATCH_TAGS),
        put: |change| {
            change.name("AlarmName", 255);
            change.require_absent(
                "cloudwatch:DescribeAlarms",
                "AlarmNames[]=$",
                "MetricAlarms.0",
            )?;
            change.set(
                "Arn",
                change.arn("cloudwatch", &format!("alarm:{}", change.id)),
            );
            change.send("cloudwatch:PutMetricAlarm", "* -Tags")
        },
        delete: |change| change.send("cloudwatch:DeleteAlarms", "AlarmNames[]=$"),
    },
    ResourceType {
        name: "AWS::CloudWatch::Dashboard",
        fixed: "DashboardName",
        mutable: "DashboardBody",
        put: |change| {
            change.name("DashboardName", 255);
            change.require_absent("cloudwatch:GetDashboard", "DashboardName", "DashboardBody")?;
            change.send(
                "cloudwatch:PutDashboard",
                "DashboardName DashboardBody=~DashboardBody",
            )
        },
        delete: |change| change.send("cloudwatch:DeleteDashboards", "DashboardNames[]=$"),
        ..BASE
    },
];

fn put_log_group(change: &mut Change<'_>) -> Progress {
    change.name("LogGroupName", 255);
    if change.is_new() {
        change.send("logs:CreateLogGroup", "LogGroupName LogGroupClass")?;
    }
    let arn = change.arn("logs", &format!("log-group:{}", change.id));
    change.set("Arn", format!("{arn}:*"));
    change.set("LogGroupArn", arn);

    sync_retention(change)?;
    change.put_or_remove(
        "KmsKeyId",
        ("logs:AssociateKmsKey", "LogGroupName KmsKeyId"),
        ("logs:DisassociateKmsKey", "LogGroupName"),
    )?;
    change.sync(
        "DeletionProtectionEnabled",
        "logs:PutLogGroupDeletionProtection",
        "logGroupIdentifier=$ DeletionProtectionEnabled|false",
    )
}

pub(super) fn sync_retention(change: &mut Change<'_>) -> Progress {
    change.put_or_remove(
        "RetentionInDays",
        ("logs:PutRetentionPolicy", "LogGroupName RetentionInDays"),
        ("logs:DeleteRetentionPolicy", "LogGroupName"),
    )
}

fn name_filter(change: &mut Change<'_>) {
    change.name("FilterName", 255);
    change.set("Name", change.text("FilterName"));
    change.id = join(change, "LogGroupName FilterName");
}

fn put_metric_filter(change: &mut Change<'_>) -> Progress {
    name_filter(change);

    // A template lists the dimensions, and the API maps them.
    let mut transformations = change.new["MetricTransformations"].clone();
    let dimensions = transformations
        .as_array_mut()
        .into_iter()
        .flatten()
        .filter_map(|entry| entry.get_mut("Dimensions"));
    for dimensions in dimensions {
        *dimensions = serde_json::json!(super::tags::read(dimensions));
    }
    change
        .call_with(
            "logs:PutMetricFilter",
            "*",
            serde_json::json!({"MetricTransformations": transformations}),
        )
        .map(drop)
}
