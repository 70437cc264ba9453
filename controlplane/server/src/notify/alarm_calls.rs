//! Makes the pending calls of alarms.
//!
//! A call is marked finished after it is made, so the next leader may repeat it with the same `Id`. Each URL receives an alarm's
//! transitions in order.

use std::time::{Duration, UNIX_EPOCH};

use roadstead_core::arn::name_id;
use roadstead_core::state::alarm::AlarmCall;
use roadstead_core::state::document::{alarm, sns};
use roadstead_core::{ClusterState, Command, Timestamp};
use serde_json::{Value, json};

use super::{Notifier, RETRIED_FOR, delivery};
use crate::jobs::{JobError, Step};
use crate::{clock, sealed_url, webhook};

/// A call that an endpoint always rejects holds up the alarm's next transition for at most this long.
const SUPERSEDED_AFTER: Duration = Duration::from_mins(1);

impl Notifier {
    pub(super) fn alarm_attempts(&self, state: &ClusterState) -> Vec<Step<'_>> {
        let mut steps = Vec::new();
        for (name, status) in &state.alarms {
            for call in &status.calls {
                let mut queue = status.calls.iter().filter(|other| other.url == call.url);
                if queue.next() != Some(call) {
                    continue;
                }

                let subject = format!("action {} of alarm {name}", name_id(&call.url));
                let retried_for = queue.next().map_or(RETRIED_FOR, |_| SUPERSEDED_AFTER);
                steps.push(match sns::topic_name(&call.url) {
                    Some(_) => delivery(
                        subject,
                        Box::pin(self.publish_alarm(name.clone(), call.clone())),
                    ),
                    None => Step::new(
                        subject,
                        Box::pin(self.call_url(name.clone(), call.clone(), retried_for)),
                    ),
                });
            }
        }
        steps
    }

    async fn call_url(
        &self,
        name: String,
        call: AlarmCall,
        retried_for: Duration,
    ) -> Result<(), JobError> {
        // The rest of a URL is often secret.
        let (url, host) = (&call.url, sealed_url::origin(&call.url));
        let body = body(&self.store.newest(), &name, &call);

        let (outcome, result) = if url.starts_with("arn:") {
            let reason = "an alarm can scale, roll back, call a URL or publish to an SNS topic";
            (format!("Failed to execute action {url}: {reason}"), Ok(()))
        } else if let Err(cause) = sealed_url::Client::new(&self.sealing)
            .post(url, &body)
            .await
        {
            let failure = format!("Failed to call {host}: {cause}");
            let error = JobError::Shared(format!("{failure:.500}"));
            if clock::now().since(call.transition.at) < retried_for {
                return Err(error);
            }
            // The problem stays on the list until the alarm's next call succeeds.
            (failure, Err(error))
        } else {
            (format!("Successfully called {host}"), Ok(()))
        };

        let finish = Command::FinishAlarmCall {
            name,
            call: call.id,
            outcome,
            at: clock::now(),
        };
        self.store.command(finish).await?;
        result
    }
}

fn body(state: &ClusterState, name: &str, call: &AlarmCall) -> Value {
    let transition = &call.transition;
    let new_state = transition.to.name();
    let time = UNIX_EPOCH + transition.at.since(Timestamp(0));
    json!({
        "Id": call.id,
        "AlarmName": name,
        "AlarmArn": alarm::arn(state, name),
        "OldStateValue": transition.from.name(),
        "NewStateValue": new_state,
        "NewStateReason": transition.reason,
        "StateChangeTime": humantime::format_rfc3339_millis(time).to_string(),
        // The field that chat services' incoming webhooks display.
        "text": webhook::escape_chat(&format!("{new_state}: {name}: {}", transition.reason)),
    })
}
