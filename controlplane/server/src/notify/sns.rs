//! Publishes to SNS topics: a message is sealed and stored, and the leader delivers it to each subscription.

mod alarm;
mod delivery;

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::event_bus::Pattern;
use roadstead_core::policy::{Context, Decision, Policy, Request, RequestPrincipal};
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::kms::{self, KmsKey};
use roadstead_core::state::document::sns::{Subscription, Topic, TopicMessage, topic_name};
use roadstead_core::{ClusterState, Rejection, arn};
use serde_json::Value;

use super::Notifier;
use crate::clock;
use crate::error::{ApiError, fault, not_found};
use crate::store::document;

const MAX_MESSAGE_BYTES: usize = 40 << 10;
/// For each topic, so that one dead endpoint does not block the other topics.
const MAX_QUEUED: usize = 1000;
const MAX_QUEUED_BYTES: usize = 4 << 20;

pub(crate) fn find(state: &ClusterState, arn: &str) -> Result<Topic, ApiError> {
    let name = topic_name(arn)
        .ok_or_else(|| Rejection::invalid(format!("'{arn:.100}' is not the ARN of a topic.")))?;
    document::find(state, name)?
        .ok_or_else(|| not_found("NotFound", format!("Topic {name:.100} does not exist")))
}

/// Returns the name under which a topic's endpoints and messages are sealed.
pub(crate) fn secret_name(topic: &str) -> String {
    format!("topic/{topic}")
}

/// Returns the customer key that encrypts a topic's messages.
pub(crate) fn kms_key(state: &ClusterState, topic: &Topic) -> Result<Option<KmsKey>, ApiError> {
    let key = topic
        .attributes
        .get("KmsMasterKeyId")
        .filter(|key| !kms::is_aws_managed(key));
    key.map(|key| {
        KmsKey::find(state, key).ok_or_else(|| {
            not_found(
                "KMSNotFound",
                format!("The KMS key {key:.100} does not exist."),
            )
        })
    })
    .transpose()
}

impl Notifier {
    /// Publishes for an alarm or a rule, if the topic has no policy or its policy allows that.
    pub(super) async fn publish_from(
        &self,
        source_arn: &str,
        topic_arn: &str,
        id: &str,
        content: &Value,
    ) -> Result<usize, ApiError> {
        let state = self.store.newest();
        let topic = find(&state, topic_arn)?;
        let service = format!(
            "{}.amazonaws.com",
            source_arn.split(':').nth(2).unwrap_or_default()
        );
        if let Some(policy) = topic.attributes.get("Policy") {
            let account = state.identity.account.as_str();
            let keys = [
                ("aws:SourceArn", source_arn),
                ("aws:SourceAccount", account),
                ("aws:SourceOwner", account),
                ("aws:SecureTransport", "true"),
            ];
            let context = Context::from_iter(
                keys.map(|(key, value)| (key.to_owned(), vec![value.to_owned()])),
            );
            let request = Request {
                action: "sns:Publish",
                resource: &state.arns().of("sns", &topic.name),
                context: &context,
            };
            let takers = [
                RequestPrincipal {
                    kind: "Service",
                    names: std::slice::from_ref(&service),
                },
                RequestPrincipal {
                    kind: "AWS",
                    names: &[],
                },
            ];
            let policy = serde_json::from_str::<Policy>(&arn::replace_regions(
                policy,
                &state.identity.region,
            ));
            if !policy.is_ok_and(|policy| {
                takers
                    .into_iter()
                    .any(|taker| policy.decide_for(taker, &request) == Decision::Allowed)
            }) {
                return Err(fault(
                    "AuthorizationError",
                    format!("The topic's policy does not allow {service} to publish"),
                ));
            }
        }
        self.publish(&topic, id, content).await
    }

    /// Returns the number of recipients. `content` has SNS's fields `Message`, `Subject` and `MessageAttributes`.
    pub(crate) async fn publish(
        &self,
        topic: &Topic,
        id: &str,
        content: &Value,
    ) -> Result<usize, ApiError> {
        let text = content.to_string();
        if text.len() > MAX_MESSAGE_BYTES {
            return Err(Rejection::invalid(format!(
                "A message can have {} KiB, with its subject and attributes.",
                MAX_MESSAGE_BYTES >> 10
            ))
            .into());
        }
        let pending = BTreeSet::from_iter(
            topic
                .subscriptions
                .iter()
                .filter(|subscription| accepts(subscription, content))
                .map(|subscription| subscription.id.clone()),
        );
        if pending.is_empty() {
            return Ok(0);
        }
        let name = secret_name(&topic.name);
        let plain = text.as_bytes();
        let sealed = match kms_key(&self.store.newest(), topic)? {
            Some(key) => self.sealing.seal_with_kms(&key, &name, plain).await?,
            None => self.sealing.seal(&name, plain).await?,
        };
        let message = TopicMessage {
            topic: topic.name.clone(),
            id: id.to_owned(),
            at: clock::now(),
            content: STANDARD.encode(sealed.bytes),
            sealed_with: sealed.with,
            kms_key: sealed.kms_key,
            pending,
        };
        document::change(
            &self.store,
            &TopicMessage::name(&topic.name, id),
            |state, known| {
                let sizes = Vec::from_iter(
                    state
                        .documents_in(DocumentKind::TopicMessage, &topic.name)
                        .map(|(_, text)| text.len()),
                );
                if sizes.len() >= MAX_QUEUED || sizes.iter().sum::<usize>() >= MAX_QUEUED_BYTES {
                    return Err(fault(
                        "Throttled",
                        format!(
                            "Topic {} has {} recent or undelivered messages",
                            topic.name,
                            sizes.len()
                        ),
                    ));
                }
                Ok(known.or_else(|| Some(message.clone())))
            },
        )
        .await?;
        Ok(message.pending.len())
    }

    pub(crate) async fn endpoint(
        &self,
        topic: &str,
        subscription: &Subscription,
    ) -> Result<String, ApiError> {
        let name = secret_name(topic);
        let endpoint = self.sealing.open_text(&name, &subscription.endpoint);
        Ok(endpoint.await?)
    }
}

fn accepts(subscription: &Subscription, content: &Value) -> bool {
    let Some(policy) = subscription.attributes.get("FilterPolicy") else {
        return true;
    };
    let parsed = |text: &Value| {
        text.as_str()
            .and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or(Value::Null)
    };
    let subject = if subscription
        .attributes
        .get("FilterPolicyScope")
        .is_some_and(|scope| scope == "MessageBody")
    {
        parsed(&content["Message"])
    } else {
        let value = |attribute: &Value| {
            if attribute["Type"] == "String" {
                attribute["Value"].clone()
            } else {
                parsed(&attribute["Value"])
            }
        };
        content["MessageAttributes"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, attribute)| (name.clone(), value(attribute)))
            .collect()
    };
    Pattern::parse(policy).is_ok_and(|pattern| pattern.matches(&subject))
}
