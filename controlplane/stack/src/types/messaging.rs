//! SNS topics, EventBridge rules and schedules.

use serde_json::{Value, json};

use super::scaling::with_timestamps;
use super::tags::style;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, unless_missing, without};
use crate::value::{at, items};

const SUBSCRIPTION_ATTRIBUTES: [&str; 3] =
    ["FilterPolicy", "FilterPolicyScope", "RawMessageDelivery"];

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::SNS::Topic",
        fixed: "TopicName",
        mutable: "DisplayName KmsMasterKeyId Subscription",
        attributes: "TopicArn=$ TopicName",
        tags: Some(style(
            "sns:TagResource",
            "sns:UntagResource",
            "ResourceArn=$",
        )),
        put: put_topic,
        delete: |change| change.send("sns:DeleteTopic", "TopicArn=$"),
    },
    ResourceType {
        name: "AWS::SNS::Subscription",
        fixed: "TopicArn Protocol Endpoint",
        mutable: "FilterPolicy FilterPolicyScope RawMessageDelivery",
        attributes: "Arn=$",
        put: |change| {
            change.create(
                "sns:Subscribe",
                "TopicArn Protocol Endpoint ReturnSubscriptionArn='true",
                "SubscriptionArn",
            )?;
            for (name, default) in
                SUBSCRIPTION_ATTRIBUTES
                    .into_iter()
                    .zip(["", "MessageAttributes", "false"])
            {
                let fields = format!(
                    "SubscriptionArn=$ AttributeName='{name} AttributeValue=~{name}|{default}"
                );
                change.sync(name, "sns:SetSubscriptionAttributes", &fields)?;
            }
            Ok(())
        },
        delete: |change| change.send("sns:Unsubscribe", "SubscriptionArn=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::SNS::TopicPolicy",
        mutable: "Topics PolicyDocument",
        attributes: "Id=$",
        put: |change| {
            change.name("Id", 128);
            sync_topic_policy(change)
        },
        delete: |change| {
            change.new = json!({});
            sync_topic_policy(change)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::Events::Rule",
        fixed: "Name EventBusName",
        mutable: "Description EventPattern ScheduleExpression State RoleArn Targets",
        attributes: "Arn",
        tags: Some(style(
            "events:TagResource",
            "events:UntagResource",
            "ResourceARN=$Arn",
        )),
        put: put_rule,
        delete: |change| {
            change.new = json!({});
            remove_targets(change)?;
            change.send("events:DeleteRule", "Name=$")
        },
    },
    ResourceType {
        name: "AWS::Scheduler::Schedule",
        fixed: "Name GroupName",
        mutable: "Description ScheduleExpression ScheduleExpressionTimezone StartDate EndDate FlexibleTimeWindow State Target",
        attributes: "Arn",
        put: |change| {
            change.name("Name", 64);
            let action = if change.is_new() {
                "scheduler:CreateSchedule"
            } else {
                "scheduler:UpdateSchedule"
            };
            let response = change.call_with(
                action,
                "",
                with_timestamps(change.new.clone(), ["StartDate", "EndDate"])?,
            )?;
            change.keep(&response, "Arn=ScheduleArn");
            Ok(())
        },
        delete: |change| change.send("scheduler:DeleteSchedule", "Name=$ GroupName"),
        ..BASE
    },
];

fn put_topic(change: &mut Change<'_>) -> Progress {
    change.name("TopicName", 255);
    change.id = change.arn("sns", &change.text("TopicName"));
    change.set("TopicName", change.text("TopicName"));
    change.require_absent("sns:GetTopicAttributes", "TopicArn=$", "Attributes")?;
    change.create("sns:CreateTopic", "Name=TopicName", "TopicArn")?;

    for name in ["DisplayName", "KmsMasterKeyId"] {
        change.sync(
            name,
            "sns:SetTopicAttributes",
            &format!("TopicArn=$ AttributeName='{name} AttributeValue={name}"),
        )?;
    }

    // Subscribing again returns the existing subscription, whose endpoint a list would hide.
    let (removed, added) = change.difference("Subscription");
    for subscription in removed {
        let existing = change.call_with(
            "sns:Subscribe",
            "TopicArn=$ ReturnSubscriptionArn='true",
            subscription,
        )?;
        change.call_with("sns:Unsubscribe", "", existing)?;
    }
    for subscription in added {
        change.call_with("sns:Subscribe", "TopicArn=$", subscription)?;
    }
    Ok(())
}

fn sync_topic_policy(change: &mut Change<'_>) -> Progress {
    const ACTION: &str = "sns:SetTopicAttributes";
    for topic in change.difference("Topics").0 {
        unless_missing(change.call_with(
            ACTION,
            "AttributeName='Policy",
            json!({"TopicArn": topic}),
        ))?;
    }
    for topic in items(&change.new["Topics"].clone()) {
        change.call_with(
            ACTION,
            "AttributeName='Policy AttributeValue=~PolicyDocument",
            json!({"TopicArn": topic}),
        )?;
    }
    Ok(())
}

fn put_rule(change: &mut Change<'_>) -> Progress {
    change.name("Name", 64);
    change.require_absent("events:DescribeRule", "Name", "Arn")?;
    remove_targets(change)?;
    let rule = change.call(
        "events:PutRule",
        "* -Tags -Targets EventPattern=~EventPattern",
    )?;
    change.keep(&rule, "Arn=RuleArn");

    let (_, mut targets) = change.difference("Targets");
    for parameters in targets
        .iter_mut()
        .filter_map(|target| target.get_mut("EcsParameters"))
    {
        *parameters = change.request(
            "* -PlacementStrategies PlacementStrategy=PlacementStrategies -TagList Tags=TagList",
            parameters,
        );
    }
    if !targets.is_empty() {
        change.call_with("events:PutTargets", "Rule=$", json!({"Targets": targets}))?;
    }
    Ok(())
}

fn remove_targets(change: &mut Change<'_>) -> Progress {
    let ids = |rule: &Value| {
        Vec::from_iter(
            items(&rule["Targets"])
                .iter()
                .map(|target| at(target, "Id").clone()),
        )
    };
    let removed = without(&ids(&change.old), &ids(&change.new));
    if !removed.is_empty() {
        change.call_with("events:RemoveTargets", "Rule=$", json!({"Ids": removed}))?;
    }
    Ok(())
}
