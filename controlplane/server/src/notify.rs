//! Sends notifications to people and other systems. See docs/design/0033-notifications.md.
//!
//! The leader stores `incidents` and `sns` messages in raft before delivering them, so its successor knows which are
//! pending. `events` feeds EventBridge rules. `quorum` reports loss of quorum, which raft cannot store.

pub(crate) mod channel;
pub(crate) mod events;
mod incidents;
mod mail;
mod message;
mod quorum;
pub(crate) mod sns;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use roadstead_client::Backoff;
use roadstead_client::delivery::Sender;
use roadstead_core::health::HealthObservations;
use roadstead_core::notify::rate::{Limit, Usage};
use tokio::time::{Instant, sleep};

use crate::container_logs::ContainerLogs;
use crate::leader::LeaderTerms;
use crate::sealing::Sealing;
use crate::store::Store;
use crate::{Config, clock};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(60);
const MAX_PARALLEL: usize = 64;

/// Collects the observations for the problem list, which are in a higher layer.
pub(crate) type Observe = Box<dyn Fn() -> BoxFuture<'static, HealthObservations> + Send + Sync>;

#[derive(Debug, Clone)]
pub(crate) struct Notifier {
    pub(crate) store: Store,
    pub(crate) config: Arc<Config>,
    pub(crate) sealing: Arc<Sealing>,
    pub(crate) logs: Arc<ContainerLogs>,
    pub(crate) leader_terms: LeaderTerms,
    /// The address of this server's console.
    pub(crate) listening: Arc<std::sync::OnceLock<std::net::SocketAddr>>,
    pub(crate) outbox: Arc<Outbox>,
}

/// A server's in-memory delivery state.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    pub(crate) usage: Mutex<Usage>,
    http: Sender,
    mail: mail::Progress,
}

/// One attempt to deliver a recipient's pending messages. Resolves to whether all were delivered.
type Attempt<'a> = BoxFuture<'a, bool>;

impl Notifier {
    pub(crate) async fn run(self, observe: Observe) {
        let lead = async {
            loop {
                sleep(POLL_INTERVAL).await;
                // The read ensures that a new leader sees its predecessor's deliveries.
                if let Ok(leader_term) = self.leader_terms.current()
                    && self.store.read().await.is_ok()
                {
                    let jobs = async {
                        tokio::join!(
                            self.track_incidents(&observe),
                            self.send_heartbeats(),
                            self.deliver()
                        )
                    };
                    leader_term.ended.run_until_cancelled(Box::pin(jobs)).await;
                }
            }
        };
        tokio::join!(
            lead,
            Box::pin(self.watch_quorum()),
            Box::pin(self.route_events())
        );
    }

    fn may_send(&self, limit: Limit, recipient: &str) -> bool {
        self.outbox
            .usage
            .lock()
            .remaining(limit, recipient, clock::now())
            > 0
    }

    fn count_message(&self, limit: Limit, recipient: &str) {
        self.outbox
            .usage
            .lock()
            .record(limit, recipient, clock::now());
    }

    /// Runs one attempt at a time for each recipient, so that a slow one delays no other and its messages stay in order.
    async fn deliver(&self) {
        // The time of each recipient's next attempt, or `None` during one.
        let mut recipients = BTreeMap::<String, (Option<Instant>, Backoff)>::new();
        let mut attempts = FuturesUnordered::new();
        loop {
            let state = self.store.newest();
            let owed = BTreeMap::from_iter(
                self.channel_attempts(&state)
                    .into_iter()
                    .chain(self.topic_attempts(&state)),
            );
            recipients.retain(|name, (next, _)| next.is_none() || owed.contains_key(name));
            for (name, attempt) in owed {
                let (next, _) = recipients.entry(name.clone()).or_insert_with(|| {
                    (Some(Instant::now()), Backoff::new(FIRST_RETRY, LAST_RETRY))
                });
                if attempts.len() < MAX_PARALLEL
                    && next.take_if(|at| *at <= Instant::now()).is_some()
                {
                    attempts.push(attempt.map(|succeeded| (name, succeeded)));
                }
            }
            tokio::select! {
                () = sleep(POLL_INTERVAL) => {}
                Some((name, succeeded)) = attempts.next() => {
                    if succeeded {
                        recipients.remove(&name);
                    } else if let Some((next, backoff)) = recipients.get_mut(&name) {
                        *next = Some(Instant::now() + backoff.pause());
                    }
                }
            }
        }
    }
}
