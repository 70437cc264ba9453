//! Subscriptions. They need no confirmation, because only an operator can create one.

use std::collections::BTreeMap;

use roadstead_core::Rejection;
use roadstead_core::state::document::sns::{Subscription, Topic};
use serde::Deserialize;
use serde_json::{Value, json};

use super::attributes::set_on_subscription;
use super::{ListRequest, TopicRequest, change, find};
use crate::api::Api;
use crate::convert::within;
use crate::error::{ApiError, not_found};
use crate::notify::{channel, sns};
use crate::store::document;
use crate::{id, webhook};

const MAX_SUBSCRIPTIONS: usize = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SubscribeRequest {
    topic_arn: String,
    protocol: String,
    endpoint: String,
    attributes: BTreeMap<String, String>,
    /// The ARN is always returned.
    #[serde(rename = "ReturnSubscriptionArn")]
    _returns_arn: bool,
}

pub(super) async fn create(api: &Api, request: SubscribeRequest) -> Result<Value, ApiError> {
    let (topic, protocol) = (
        find(api, &*api.read().await?, &request.topic_arn)?,
        request.protocol.to_lowercase(),
    );
    let target = target(&protocol, &request.endpoint)
        .map_err(|reason| Rejection::invalid(format!("Invalid subscription: {reason}.")))?;
    let endpoint = api
        .services
        .sealing
        .seal(&sns::secret_name(&topic.name), request.endpoint.as_bytes())
        .await?;
    // A repeated request gets the same ID, and the ID does not help to guess the endpoint.
    let digest = api
        .services
        .sealing
        .derive(
            &endpoint.with,
            format!(
                "subscription {} {protocol} {}",
                topic.name, request.endpoint
            )
            .as_bytes(),
        )
        .await?;
    let mut subscription = Subscription {
        id: id::derived(&format!("{digest:?}")),
        protocol,
        target,
        endpoint,
        attributes: BTreeMap::new(),
        failure: None,
    };
    // A subscription from before a key rotation has an ID that was derived from another key.
    for known in &topic.subscriptions {
        if known.protocol == subscription.protocol && known.target == subscription.target {
            let endpoint = api.notifier().endpoint(&topic.name, known).await;
            if endpoint.is_ok_and(|endpoint| endpoint == request.endpoint) {
                subscription.id.clone_from(&known.id);
            }
        }
    }
    for (name, value) in &request.attributes {
        set_on_subscription(&mut subscription, name, value)?;
    }
    change(api, &request.topic_arn, &|_, topic| {
        match topic
            .subscriptions
            .iter()
            .find(|known| known.id == subscription.id)
        {
            None => topic.subscriptions.push(subscription.clone()),
            Some(known)
                if subscription.attributes.is_empty()
                    || known.attributes == subscription.attributes => {}
            Some(_) => {
                return Err(Rejection::invalid(
                    "The subscription already exists with different attributes.",
                )
                .into());
            }
        }
        Ok(within(
            topic.subscriptions.len(),
            MAX_SUBSCRIPTIONS,
            "A topic's list of subscriptions",
        )?)
    })
    .await?;
    Ok(json!({"SubscriptionArn": describe(api, &topic, &subscription).await?["SubscriptionArn"]}))
}

/// Validates an endpoint, and returns the part of it that is not secret.
fn target(protocol: &str, endpoint: &str) -> Result<String, String> {
    match protocol {
        "email" | "email-json" => channel::check_address(endpoint).map(|_| endpoint.to_owned()),
        "http" | "https" if webhook::check(endpoint)?.scheme() == protocol => {
            Ok(format!("{}/****", webhook::public_part(endpoint)))
        }
        "http" | "https" => Err(format!("the endpoint must start with {protocol}://")),
        _ => Err(format!(
            "the protocol {protocol:.20} is not supported. Use http, https, email or email-json, or `ctl notify add` for Slack and PagerDuty"
        )),
    }
}

fn position(topic: &Topic, arn: &str) -> Result<usize, ApiError> {
    topic
        .subscriptions
        .iter()
        .position(|subscription| arn.ends_with(&subscription.id))
        .ok_or_else(|| not_found("NotFound", "Subscription does not exist"))
}

/// Describes a subscription. Only callers allowed to subscribe to the topic see the full URL.
async fn describe(
    api: &Api,
    topic: &Topic,
    subscription: &Subscription,
) -> Result<Value, ApiError> {
    let state = api.newest();
    let arn = state.arns().of("sns", &topic.name);
    let endpoint = match api.require("sns:Subscribe", &json!({"TopicArn": arn})) {
        Ok(()) => api.notifier().endpoint(&topic.name, subscription).await?,
        Err(_) => subscription.target.clone(),
    };
    Ok(json!({
        "SubscriptionArn": format!("{arn}:{}", subscription.id),
        "TopicArn": arn,
        "Owner": state.identity.account,
        "Protocol": subscription.protocol,
        "Endpoint": endpoint,
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SubscriptionRequest {
    subscription_arn: String,
}

pub(super) async fn delete(api: &Api, request: SubscriptionRequest) -> Result<Value, ApiError> {
    change(api, &request.subscription_arn, &|_, topic| {
        position(topic, &request.subscription_arn)
            .map(|index| drop(topic.subscriptions.remove(index)))
    })
    .await
}

pub(super) async fn get_attributes(
    api: &Api,
    request: SubscriptionRequest,
) -> Result<Value, ApiError> {
    let topic = find(api, &*api.read().await?, &request.subscription_arn)?;
    let subscription = &topic.subscriptions[position(&topic, &request.subscription_arn)?];
    let mut attributes = describe(api, &topic, subscription).await?;
    let scope = subscription
        .attributes
        .get("FilterPolicy")
        .map(|_| ("FilterPolicyScope", "MessageAttributes"));
    let defaults = [
        ("PendingConfirmation", "false"),
        ("ConfirmationWasAuthenticated", "true"),
        ("RawMessageDelivery", "false"),
    ];
    for (name, value) in defaults.into_iter().chain(scope).chain(
        subscription
            .attributes
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    ) {
        attributes[name] = value.into();
    }
    Ok(json!({"Attributes": attributes}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SetSubscriptionAttributesRequest {
    subscription_arn: String,
    attribute_name: String,
    attribute_value: String,
}

pub(super) async fn set_attribute(
    api: &Api,
    request: SetSubscriptionAttributesRequest,
) -> Result<Value, ApiError> {
    change(api, &request.subscription_arn, &|_, topic| {
        let index = position(topic, &request.subscription_arn)?;
        set_on_subscription(
            &mut topic.subscriptions[index],
            &request.attribute_name,
            &request.attribute_value,
        )
    })
    .await
}

pub(super) async fn list(api: &Api, _request: ListRequest) -> Result<Value, ApiError> {
    describe_all(api, &document::readable(&*api.read().await?)).await
}

pub(super) async fn list_by_topic(api: &Api, request: TopicRequest) -> Result<Value, ApiError> {
    describe_all(api, &[find(api, &*api.read().await?, &request.topic_arn)?]).await
}

async fn describe_all(api: &Api, topics: &[Topic]) -> Result<Value, ApiError> {
    let mut subscriptions = Vec::new();
    for topic in topics {
        for subscription in &topic.subscriptions {
            subscriptions.push(describe(api, topic, subscription).await?);
        }
    }
    Ok(json!({"Subscriptions": subscriptions}))
}
