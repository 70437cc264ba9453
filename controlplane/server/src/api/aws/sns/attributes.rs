//! Validates the attributes of topics and subscriptions. An empty value removes an attribute.

use std::collections::BTreeMap;

use roadstead_core::event_bus::Pattern;
use roadstead_core::policy::Policy;
use roadstead_core::state::document::sns::{Subscription, Topic};
use roadstead_core::{ClusterState, Rejection};
use serde_json::{Value, json};

use crate::error::ApiError;
use crate::notify::sns;

pub(super) fn set_on_topic(
    state: &ClusterState,
    topic: &mut Topic,
    name: &str,
    value: &str,
) -> Result<(), ApiError> {
    let checked = match name {
        "Policy" => check_policy(value),
        "DeliveryPolicy" | "DisplayName" | "KmsMasterKeyId" | "SignatureVersion"
        | "TracingConfig" => Ok(()),
        "FifoTopic" | "ContentBasedDeduplication" if value == "false" => Ok(()),
        _ if name.ends_with("FeedbackRoleArn") || name.ends_with("FeedbackSampleRate") => Ok(()),
        _ => Err("it is not supported".to_owned()),
    };
    set(&mut topic.attributes, name, value, checked)?;
    sns::kms_key(state, topic).map(drop)
}

pub(super) fn set_on_subscription(
    subscription: &mut Subscription,
    name: &str,
    value: &str,
) -> Result<(), ApiError> {
    let checked = match (name, value) {
        ("FilterPolicy", "{}") => return set(&mut subscription.attributes, name, "", Ok(())),
        ("FilterPolicy", _) => Pattern::parse(value).map(drop),
        ("RawMessageDelivery", "true") if !subscription.is_mail() => Ok(()),
        ("RawMessageDelivery", "false")
        | ("FilterPolicyScope", "MessageAttributes" | "MessageBody")
        | ("DeliveryPolicy", _) => Ok(()),
        _ => Err(format!("the value {value:.40} is not supported")),
    };
    set(&mut subscription.attributes, name, value, checked)
}

fn set(
    attributes: &mut BTreeMap<String, String>,
    name: &str,
    value: &str,
    checked: Result<(), String>,
) -> Result<(), ApiError> {
    attributes.remove(name);
    if !value.is_empty() {
        checked.map_err(|reason| {
            Rejection::invalid(format!("Invalid attribute {name:.100}: {reason}."))
        })?;
        attributes.insert(name.to_owned(), value.to_owned());
    }
    Ok(())
}

/// Returns the conditions of a policy's denials.
fn denials(policy: &str) -> Vec<String> {
    let policy: Value = serde_json::from_str(policy).unwrap_or_default();
    let statements = policy["Statement"]
        .as_array()
        .map_or(std::slice::from_ref(&policy["Statement"]), Vec::as_slice);
    let conditions = statements
        .iter()
        .filter(|statement| statement["Effect"] != "Allow")
        .map(|statement| statement["Condition"].to_string());
    conditions
        .map(|text| text.to_lowercase().replace(['"', '[', ']'], ""))
        .collect()
}

fn check_policy(text: &str) -> Result<(), String> {
    serde_json::from_str::<Policy>(text).map_err(|error| error.to_string())?;
    if denials(text)
        .iter()
        .any(|condition| condition != "{bool:{aws:securetransport:false}}")
    {
        return Err("a topic's policy can only deny requests without aws:SecureTransport. Put other denials in IAM policies".to_owned());
    }
    Ok(())
}

pub(super) fn requires_tls(topic: &Topic) -> bool {
    topic
        .attributes
        .get("Policy")
        .is_some_and(|policy| !denials(policy).is_empty())
}

pub(super) fn of_topic(state: &ClusterState, topic: Topic) -> BTreeMap<String, String> {
    let (arn, account) = (state.arns().of("sns", &topic.name), &state.identity.account);
    let policy = json!({"Version": "2008-10-17", "Id": "__default_policy_ID", "Statement": [{
        "Sid": "__default_statement_ID",
        "Effect": "Allow",
        "Principal": {"AWS": "*"},
        "Action": ["SNS:Publish"],
        "Resource": arn,
        "Condition": {"StringEquals": {"AWS:SourceOwner": account}},
    }]});
    let defaults = [
        ("TopicArn", arn),
        ("Owner", account.clone()),
        ("Policy", policy.to_string()),
        ("DisplayName", String::new()),
        (
            "SubscriptionsConfirmed",
            topic.subscriptions.len().to_string(),
        ),
        ("SubscriptionsPending", "0".to_owned()),
    ];
    defaults
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .chain(topic.attributes)
        .collect()
}
