//! Delivers stored SNS messages over HTTP and by mail. Mail above the rate limit is combined into digests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::ClusterState;
use roadstead_core::notify::rate::Limit;
use roadstead_core::state::document::sns::{self, Subscription, Topic, TopicMessage};
use roadstead_core::state::sealed::Sealed;
use serde_json::Value;
use tracing::warn;

use super::secret_name;
use crate::convert::date;
use crate::error::ApiError;
use crate::jobs::Step;
use crate::notify::mail::{Mail, check_address};
use crate::notify::{Notifier, RETRIED_FOR, delivery};
use crate::store::document;
use crate::{clock, id, webhook};

const REMEMBERED_FOR: Duration = Duration::from_secs(60);
const MAX_FAILURES: usize = 5;

impl Notifier {
    pub(crate) fn topic_attempts(&self, state: &ClusterState) -> Vec<Step<'_>> {
        let mut attempts = Vec::new();
        let (mut messages, now) = (document::readable::<TopicMessage>(state), clock::now());
        messages.sort_by_key(|message| message.at);
        let topics = if messages.is_empty() {
            Vec::new()
        } else {
            document::readable::<Topic>(state)
        };
        let mut queues = BTreeMap::from_iter(
            topics
                .into_iter()
                .flat_map(|topic| topic.subscriptions)
                .map(|subscription| (subscription.id.clone(), (subscription, Vec::new()))),
        );
        let mut expired = Vec::new();
        for message in messages.into_iter().map(Arc::new) {
            let is_owed = message.pending.iter().any(|id| queues.contains_key(id));
            if now.since(message.at) > if is_owed { RETRIED_FOR } else { REMEMBERED_FOR } {
                expired.push(document::removal::<TopicMessage>(
                    state,
                    &TopicMessage::name(&message.topic, &message.id),
                ));
                continue;
            }
            for id in &message.pending {
                queues
                    .entry(id.clone())
                    .and_modify(|(_, queue)| queue.push(Arc::clone(&message)));
            }
        }
        for (id, (subscription, queue)) in
            queues.into_iter().filter(|(_, (subscription, queue))| {
                !queue.is_empty()
                    && (!self.is_limited(subscription)
                        || self.may_send(Limit::Digests, &subscription.id))
            })
        {
            attempts.push(delivery(
                format!("subscription {id}"),
                Box::pin(self.deliver_queue(subscription, queue)),
            ));
        }
        if !expired.is_empty() {
            attempts.push(delivery(
                "expired messages".to_owned(),
                Box::pin(async { self.store.write_each(expired).await.is_ok() }),
            ));
        }
        attempts
    }

    /// An HTTP endpoint expects each message in its own request, so only its topic's queue limits it.
    fn is_limited(&self, subscription: &Subscription) -> bool {
        subscription.is_mail() && !self.may_send(Limit::Mails, &mailbox(subscription))
    }

    async fn deliver_queue(
        &self,
        subscription: Subscription,
        mut queue: Vec<Arc<TopicMessage>>,
    ) -> bool {
        let (topic, mut failures) = (queue[0].topic.clone(), Vec::new());
        // If the endpoint rejects some messages for good, the newest must still get its turn.
        if subscription.failure.is_some() && queue.len() > MAX_FAILURES {
            queue[MAX_FAILURES - 1..].rotate_right(1);
        }
        for (index, message) in queue.iter().enumerate() {
            let is_limited = self.is_limited(&subscription);
            let delivered = if is_limited {
                Box::pin(self.deliver_digest(&subscription, &queue[index..])).await
            } else {
                Box::pin(self.deliver_message(&subscription, message)).await
            };
            if let Err(reason) = delivered {
                warn!(
                    topic,
                    target = subscription.target,
                    reason,
                    "cannot deliver an SNS message"
                );
                failures.push(format!("{reason:.200}"));
            }
            if is_limited || failures.len() == MAX_FAILURES {
                break;
            }
        }
        if subscription.failure.as_ref() != failures.last() {
            let record = |stored: &mut Topic| {
                stored
                    .subscriptions
                    .iter_mut()
                    .filter(|other| other.id == subscription.id)
                    .for_each(|own| own.failure = failures.last().cloned());
            };
            // The next attempt records its own outcome.
            drop(document::update(&self.store, &topic, record).await);
        }
        failures.is_empty()
    }

    async fn deliver_message(
        &self,
        subscription: &Subscription,
        message: &TopicMessage,
    ) -> Result<(), String> {
        let state = self.store.newest();
        let topic_arn = state.arns().of("sns", &message.topic);
        let endpoint = self
            .endpoint(&message.topic, subscription)
            .await
            .map_err(ApiError::into_message)?;
        let envelope = self
            .envelope(message, &topic_arn)
            .await
            .map_err(|error| error.to_string())?;
        let text = envelope["Message"].as_str().unwrap_or_default();
        if subscription.is_mail() {
            let body = if subscription.protocol == "email" {
                readable(text)
            } else {
                envelope.to_string()
            };
            let mail = Mail {
                id: message.id.clone(),
                to: &[endpoint],
                subject: envelope["Subject"]
                    .as_str()
                    .unwrap_or(&message.topic)
                    .to_owned(),
                body,
            };
            self.send_mail(mail).await?;
            self.count_message(Limit::Mails, &mailbox(subscription));
        } else {
            let is_raw = subscription
                .attributes
                .get("RawMessageDelivery")
                .is_some_and(|raw| raw == "true");
            let subscription_arn = format!("{topic_arn}:{}", subscription.id);
            let mut headers = vec![
                ("content-type", "text/plain; charset=UTF-8"),
                ("x-amz-sns-message-type", "Notification"),
                ("x-amz-sns-message-id", &message.id),
                ("x-amz-sns-topic-arn", &topic_arn),
                ("x-amz-sns-subscription-arn", &subscription_arn),
            ];
            headers.extend(is_raw.then_some(("x-amz-sns-rawdelivery", "true")));
            webhook::send(
                &self.outbox.http,
                &endpoint,
                &headers,
                Some(if is_raw {
                    text.to_owned()
                } else {
                    envelope.to_string()
                }),
            )
            .await?;
        }
        self.record_receipt(subscription, message).await
    }

    /// Sends the complete messages in one mail, unless the previous digest is too recent.
    async fn deliver_digest(
        &self,
        subscription: &Subscription,
        messages: &[Arc<TopicMessage>],
    ) -> Result<(), String> {
        if !self.may_send(Limit::Digests, &subscription.id) {
            return Ok(());
        }
        let topic = &messages[0].topic;
        let topic_arn = self.store.newest().arns().of("sns", topic);
        let mut body = format!(
            "This address reached its limit of {} messages in {} minutes, so further messages are combined every {} minutes.",
            Limit::Mails.count(),
            Limit::Mails.minutes(),
            Limit::Digests.minutes()
        );
        let (mut included, mut outcome) = (Vec::<&TopicMessage>::new(), Ok(()));
        for message in messages {
            match self.envelope(message, &topic_arn).await {
                Ok(envelope) => {
                    body.push_str(&digest_entry(subscription, &envelope));
                    included.push(message);
                }
                Err(error) => outcome = Err(error.to_string()),
            }
        }
        if included.is_empty() {
            return outcome;
        }
        let endpoint = self
            .endpoint(topic, subscription)
            .await
            .map_err(ApiError::into_message)?;
        let ids = String::from_iter(included.iter().map(|message| message.id.as_str()));
        let mail = Mail {
            id: id::derived(&format!("digest {ids}")),
            to: &[endpoint],
            subject: format!("Digest of topic {topic} ({})", included.len()),
            body,
        };
        self.send_mail(mail).await?;
        self.count_message(Limit::Digests, &subscription.id);
        for message in included {
            self.record_receipt(subscription, message).await?;
        }
        outcome
    }

    async fn send_mail(&self, mail: Mail<'_>) -> Result<(), String> {
        let channel = sns::mail_channel(&self.store.newest())
            .ok_or(roadstead_core::advice::NO_MAIL_SERVER)?;
        let (url, _) = self.open(&channel).await?;
        // The mail has one recipient, so a refusal is an error and not a warning.
        mail.send(&channel, &url, &self.outbox.mail).await.map(drop)
    }

    async fn record_receipt(
        &self,
        subscription: &Subscription,
        message: &TopicMessage,
    ) -> Result<(), String> {
        let record = |stored: &mut TopicMessage| {
            if stored.pending.remove(&subscription.id) && stored.pending.is_empty() {
                stored.content.clear();
            }
        };
        document::update(
            &self.store,
            &TopicMessage::name(&message.topic, &message.id),
            record,
        )
        .await
        .map_err(ApiError::into_message)
    }

    async fn envelope(
        &self,
        message: &TopicMessage,
        topic_arn: &str,
    ) -> Result<Value, Box<dyn std::error::Error + Send + Sync>> {
        let sealed = Sealed {
            bytes: STANDARD.decode(&message.content)?,
            with: message.sealed_with.clone(),
            kms_key: message.kms_key.clone(),
        };
        let mut envelope: Value = serde_json::from_slice(
            &self
                .sealing
                .open(&secret_name(&message.topic), &sealed)
                .await?,
        )?;
        let timestamp = format!("{:.19}.{:03}Z", date(message.at), message.at.0 % 1000);
        for (field, value) in [
            ("Type", "Notification"),
            ("MessageId", &message.id),
            ("TopicArn", topic_arn),
            ("Timestamp", &timestamp),
        ] {
            envelope[field] = value.into();
        }
        Ok(envelope)
    }
}

/// All subscriptions of one address share its limit.
fn mailbox(subscription: &Subscription) -> String {
    let target = &subscription.target;
    let address =
        check_address(target).map_or_else(|_| target.clone(), |mailbox| mailbox.email.to_string());
    address.to_lowercase()
}

fn digest_entry(subscription: &Subscription, envelope: &Value) -> String {
    if subscription.protocol != "email" {
        return format!("\n\n{envelope}");
    }
    let [time, subject, text] = ["Timestamp", "Subject", "Message"]
        .map(|field| envelope[field].as_str().unwrap_or_default());
    format!("\n\n--- {time} {subject}\n{text}")
}

/// Indents JSON for people, and puts an alarm's reason first.
fn readable(text: &str) -> String {
    match serde_json::from_str::<Value>(text) {
        Ok(json) if json.is_object() => format!(
            "{}\n\n{json:#}",
            json["NewStateReason"].as_str().unwrap_or("")
        )
        .trim()
        .to_owned(),
        Ok(_) | Err(_) => text.to_owned(),
    }
}
