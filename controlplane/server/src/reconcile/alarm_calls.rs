//! Makes alarms' pending webhook calls.
//!
//! A call is marked finished after it is made, so the next leader may repeat it with the same `Id`. Each URL receives
//! an alarm's transitions in order.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use roadstead_core::state::alarm::AlarmCall;
use roadstead_core::state::document;
use roadstead_core::{Command, Timestamp};
use serde_json::{Value, json};
use tokio::time::sleep;
use tracing::warn;

use super::SLOW_TICK;
use crate::leader::LeaderTerm;
use crate::raft::log::Log;
use crate::{clock, sealed_url, webhook};

const MAX_AT_ONCE: usize = 64;
const SECONDS_BEFORE_RETRIES: [u64; 3] = [1, 10, 60];

pub(super) async fn run<L: Log>(
    log: Arc<L>,
    leader_term: Arc<LeaderTerm>,
    client: sealed_url::Client,
) {
    let mut busy = BTreeSet::new();
    let mut under_way = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            () = leader_term.ended.cancelled() => return,
            Some(done) = under_way.next() => { busy.remove(&done); }
            () = sleep(SLOW_TICK) => {}
        }
        for (name, status) in &log.newest().alarms {
            // `notify` publishes to topics.
            for call in status
                .calls
                .iter()
                .filter(|call| document::sns::topic_name(&call.url).is_none())
            {
                if busy.len() < MAX_AT_ONCE && busy.insert((name.clone(), call.url.clone())) {
                    under_way.push(make(&*log, &client, name.clone(), call.clone()));
                }
            }
        }
    }
}

/// Makes a call and marks it finished. Returns the alarm name and URL.
async fn make(
    log: &impl Log,
    client: &sealed_url::Client,
    name: String,
    call: AlarmCall,
) -> (String, String) {
    let transition = &call.transition;
    let (state, time) = (
        transition.to.name(),
        UNIX_EPOCH + transition.at.since(Timestamp(0)),
    );
    let body = json!({
        "Id": call.id,
        "AlarmName": name,
        "AlarmArn": document::alarm::arn(&log.newest(), &name),
        "OldStateValue": transition.from.name(),
        "NewStateValue": state,
        "NewStateReason": transition.reason,
        "StateChangeTime": humantime::format_rfc3339_millis(time).to_string(),
        // The field that chat services' incoming webhooks display.
        "text": webhook::escape_chat(&format!("{state}: {name}: {}", transition.reason)),
    });
    let outcome = deliver(client, &call.url, &body)
        .await
        .unwrap_or_else(|failure| {
            warn!(alarm = name, failure, "an action of an alarm has failed");
            failure
        });
    let finish = Command::FinishAlarmCall {
        name: name.clone(),
        call: call.id,
        outcome,
        at: clock::now(),
    };
    // A rejection means that the call is already marked finished.
    while let Err(error) = log.write(finish.clone()).await {
        warn!(alarm = name, %error, "cannot record that a call was made; trying again");
        sleep(SLOW_TICK).await;
    }
    (name, call.url)
}

/// Both `Ok` and `Err` hold a line for the alarm's history. It only includes the host, because the rest of a URL is
/// often secret.
async fn deliver(client: &sealed_url::Client, url: &str, body: &Value) -> Result<String, String> {
    if url.starts_with("arn:") {
        return Err(format!(
            "Failed to execute action {url}: an alarm can scale, roll back, call a URL or publish to an SNS topic"
        ));
    }
    let host = sealed_url::origin(url);
    let mut pauses = SECONDS_BEFORE_RETRIES.into_iter();
    while let Err(why) = client.post(url, body).await {
        let pause = pauses
            .next()
            .ok_or_else(|| format!("Failed to call {host}: {why}"))?;
        sleep(Duration::from_secs(pause)).await;
    }
    Ok(format!("Successfully called {host}"))
}
