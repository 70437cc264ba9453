//! SNS topics with their subscriptions, and the messages that wait for delivery.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::notification::{Channel, ChannelKind};
use super::{TagPairs, readable};
use crate::advice::NO_MAIL_SERVER;
use crate::state::sealed::Sealed;
use crate::{ClusterState, Timestamp};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Topic {
    pub name: String,
    pub attributes: BTreeMap<String, String>,
    pub tags: TagPairs,
    pub subscriptions: Vec<Subscription>,
    /// Why an alarm last failed to publish. A change of the topic clears it.
    pub failure: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Subscription {
    pub id: String,
    /// `http`, `https`, `email` or `email-json`.
    pub protocol: String,
    /// The part of the endpoint that is not secret.
    pub target: String,
    pub endpoint: Sealed,
    pub attributes: BTreeMap<String, String>,
    /// Why the last delivery failed.
    pub failure: Option<String>,
}

impl Subscription {
    #[must_use]
    pub fn is_mail(&self) -> bool {
        self.protocol.starts_with("email")
    }
}

/// It stays for a moment after its delivery, so that a new leader does not publish it again.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TopicMessage {
    pub topic: String,
    pub id: String,
    pub at: Timestamp,
    /// A sealed JSON object with SNS's fields, in Base64.
    pub content: String,
    pub sealed_with: String,
    pub kms_key: Option<String>,
    /// The subscriptions that have not received it.
    pub pending: BTreeSet<String>,
}

impl TopicMessage {
    #[must_use]
    pub fn name(topic: &str, id: &str) -> String {
        format!("{topic}:{id}")
    }
}

/// Returns the name of the topic in the ARN of a topic or a subscription.
#[must_use]
pub fn topic_name(arn: &str) -> Option<&str> {
    match Vec::from_iter(arn.split(':'))[..] {
        ["arn", _, "sns", _, _, name] | ["arn", _, "sns", _, _, name, _] => Some(name),
        _ => None,
    }
}

/// Returns the channel whose SMTP server delivers to mail subscriptions.
#[must_use]
pub fn mail_channel(state: &ClusterState) -> Option<Channel> {
    readable::<Channel>(state)
        .into_iter()
        .find(|channel| channel.kind == ChannelKind::Mail)
}

/// Returns the topics that cannot deliver, with the reason.
pub(crate) fn problems(state: &ClusterState) -> Vec<(String, String)> {
    let can_mail = mail_channel(state).is_some();
    let problem = |subscription: &Subscription| match &subscription.failure {
        _ if subscription.is_mail() && !can_mail => Some(NO_MAIL_SERVER.to_owned()),
        failure => Some(format!(
            "Delivery to {} failed: {}",
            subscription.target,
            failure.as_ref()?
        )),
    };
    readable::<Topic>(state)
        .into_iter()
        .filter_map(|topic| {
            Some((
                topic.name,
                topic
                    .subscriptions
                    .iter()
                    .find_map(problem)
                    .or(topic.failure)?,
            ))
        })
        .collect()
}
