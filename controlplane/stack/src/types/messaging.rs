//! SNS topics, EventBridge rules and schedules.

use serde_json::{Value, json};

use super::scaling::with_timestamps;
use super::tags::style;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, json_text};
use crate::resource::Instance;
use crate::value::{at, items};

const TOPIC: &str = "AWS::SNS::Topic";
const SUBSCRIPTION: &str = "AWS::SNS::Subscription";
const TOPIC_POLICY: &str = "AWS::SNS::TopicPolicy";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: TOPIC,
        properties: properties! {
            Replacing: TopicName;
            Updatable: DisplayName, KmsMasterKeyId, Subscription;
        },
        attributes: &["TopicName"],
        id_attribute: Some("TopicArn"),
        tags: Some(style(
            "sns:TagResource",
            "sns:UntagResource",
            |change| json!({"ResourceArn": change.id}),
        )),
        put: put_topic,
        delete: |change| change.send_id("sns:DeleteTopic", "TopicArn"),
        ..BASE
    },
    ResourceType {
        name: SUBSCRIPTION,
        properties: properties! {
            Replacing: TopicArn, Protocol, Endpoint;
            Updatable: FilterPolicy = "", FilterPolicyScope = "MessageAttributes", RawMessageDelivery = false;
        },
        id_attribute: Some("Arn"),
        put: |change| {
            let request = change.values(&["TopicArn", "Protocol", "Endpoint"]);
            let request = request.with("ReturnSubscriptionArn", true);
            change.create("sns:Subscribe", request, "SubscriptionArn")?;
            let names = ["FilterPolicy", "FilterPolicyScope", "RawMessageDelivery"];
            sync_attributes(
                change,
                &names,
                "sns:SetSubscriptionAttributes",
                "SubscriptionArn",
            )
        },
        delete: |change| {
            if has_other_owner(change, &change.text("TopicArn"), &change.old) {
                return Ok(());
            }
            change.send_id("sns:Unsubscribe", "SubscriptionArn")
        },
        ..BASE
    },
    ResourceType {
        name: TOPIC_POLICY,
        properties: properties! { Updatable: Topics, PolicyDocument; },
        id_attribute: Some("Id"),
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
        // The API accepts only the default bus, so no other value can replace a rule.
        properties: properties! {
            Replacing: Name;
            Updatable: EventBusName = "default", Description, EventPattern, ScheduleExpression, State = "ENABLED", RoleArn, Targets;
        },
        attributes: &["Arn"],
        tags: Some(style(
            "events:TagResource",
            "events:UntagResource",
            |change| json!({"ResourceARN": change.attribute("Arn")}),
        )),
        put: put_rule,
        delete: |change| {
            change.new = json!({});
            remove_targets(change)?;
            change.send_id("events:DeleteRule", "Name")
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::Scheduler::Schedule",
        properties: properties! {
            Replacing: Name;
            Unchangeable: GroupName = "default";
            Updatable: Description, ScheduleExpression, ScheduleExpressionTimezone = "UTC", StartDate, EndDate, FlexibleTimeWindow,
                State = "ENABLED", Target;
        },
        attributes: &["Arn"],
        put: |change| {
            change.name("Name", 64);
            let request = with_timestamps(change.new.clone(), ["StartDate", "EndDate"])?;
            let calls = ["scheduler:CreateSchedule", "scheduler:UpdateSchedule"];
            let response = change.create_or_update(calls, request)?;
            change.set("Arn", at(&response, "ScheduleArn"));
            Ok(())
        },
        delete: |change| {
            let request = change.new.only(&["GroupName"]).with("Name", &change.id);
            change.send("scheduler:DeleteSchedule", request)
        },
        ..BASE
    },
];

/// SNS sets one attribute in each call. `id_field` names the resource.
fn sync_attributes(
    change: &mut Change<'_>,
    names: &[&str],
    action: &'static str,
    id_field: &str,
) -> Progress {
    for &name in names {
        if change.changed(&[name]) {
            let request = json!({id_field: change.id, "AttributeName": name, "AttributeValue": json_text(&change[name])});
            change.send(action, request)?;
        }
    }
    Ok(())
}

fn put_topic(change: &mut Change<'_>) -> Progress {
    change.name("TopicName", 255);
    let name = change.text("TopicName");
    change.id = change.arn("sns", &name);
    change.set("TopicName", &name);

    let topic = json!({"TopicArn": change.id});
    change.require_absent("sns:GetTopicAttributes", topic.clone(), "Attributes")?;
    change.create("sns:CreateTopic", json!({"Name": name}), "TopicArn")?;
    let names = ["DisplayName", "KmsMasterKeyId"];
    sync_attributes(change, &names, "sns:SetTopicAttributes", "TopicArn")?;

    // Subscribing again returns the existing subscription, whose endpoint a list would hide.
    let (mut removed, added) = change.difference("Subscription");
    removed.retain(|subscription| !has_other_owner(change, &change.id, subscription));
    for subscription in removed {
        let request = subscription.with("ReturnSubscriptionArn", true);
        let existing = change.call("sns:Subscribe", request.merged(&topic))?;
        change.send("sns:Unsubscribe", existing)?;
    }
    for subscription in added {
        change.send("sns:Subscribe", subscription.merged(&topic))?;
    }
    Ok(())
}

/// Returns whether another logical ID declares the subscription, as it does once that has moved into or out of its topic.
fn has_other_owner(change: &Change<'_>, topic: &str, subscription: &Value) -> bool {
    const TARGET: &[&str] = &["Protocol", "Endpoint"];
    let mut declared = change
        .others()
        .flat_map(|other| match other.type_name.as_str() {
            TOPIC if other.id == topic => items(&other.sent()["Subscription"]),
            SUBSCRIPTION if other.sent()["TopicArn"] == topic => items(other.sent()),
            _ => &[],
        });
    declared.any(|other| other.only(TARGET) == subscription.only(TARGET))
}

fn sync_topic_policy(change: &mut Change<'_>) -> Progress {
    const ACTION: &str = "sns:SetTopicAttributes";
    let request = |topic: &Value, policy: &Value| json!({"TopicArn": topic, "AttributeName": "Policy", "AttributeValue": json_text(&policy["PolicyDocument"])});

    // A topic keeps the policy that another logical ID declares for it.
    for topic in change.difference("Topics").0 {
        let remaining = change
            .others()
            .find(|other| {
                other.type_name == TOPIC_POLICY && items(&other.sent()["Topics"]).contains(&topic)
            })
            .map_or(&Value::Null, Instance::sent);
        change.remove(ACTION, request(&topic, remaining))?;
    }
    for topic in items(&change["Topics"].clone()) {
        change.send(ACTION, request(topic, &change.new))?;
    }
    Ok(())
}

fn put_rule(change: &mut Change<'_>) -> Progress {
    change.name("Name", 64);
    change.require_absent("events:DescribeRule", json!({"Name": change.id}), "Arn")?;
    remove_targets(change)?;

    let mut request = change.new.except(&["Tags", "Targets"]);
    request["EventPattern"] = json_text(&change["EventPattern"]);
    let rule = change.call("events:PutRule", request)?;
    change.set("Arn", at(&rule, "RuleArn"));

    let (_, mut targets) = change.difference("Targets");
    for target in &mut targets {
        if let Some(parameters) = target.get_mut("EcsParameters") {
            *parameters = parameters
                .take()
                .renamed("PlacementStrategies", "PlacementStrategy")
                .renamed("TagList", "Tags");
        }
    }
    let rule = json!({"Rule": change.id});
    change.send_list("events:PutTargets", &rule, "Targets", &targets)
}

fn remove_targets(change: &mut Change<'_>) -> Progress {
    let rule = json!({"Rule": change.id});
    let removed = change.removed_keys("Targets", "Id");
    change.send_list("events:RemoveTargets", &rule, "Ids", &removed)
}
