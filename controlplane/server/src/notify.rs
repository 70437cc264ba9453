//! Sends notifications to people and other systems. See docs/design/0033-notifications.md.
//!
//! The leader stores `incidents` and `sns` messages in raft before delivering them, so its successor knows which are
//! pending. `events` feeds EventBridge rules. `quorum` reports loss of quorum, which raft cannot store.

mod alarm_calls;
pub(crate) mod channel;
pub(crate) mod events;
mod incidents;
mod mail;
mod message;
mod quorum;
pub(crate) mod sns;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roadstead_client::delivery::Sender;
use roadstead_core::health::HealthObservations;
use roadstead_core::notify::ParsedIncidents;
use roadstead_core::notify::rate::{Limit, Usage};

use crate::container_logs::ContainerLogs;
use crate::jobs::{self, Job, JobError, Step};
use crate::leader::LeaderTerms;
use crate::sealing::Sealing;
use crate::store::Store;
use crate::{Config, clock};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the outbox retries an alarm's call, an SNS message or an event. An incident's messages last as long as the incident.
const RETRIED_FOR: Duration = Duration::from_hours(6);

/// Collects the observations for the problem list, which are in a higher layer.
type Observe<'a> = dyn Fn() -> BoxFuture<'a, HealthObservations> + Sync + 'a;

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
    events: Mutex<events::Queues>,
    http: Sender,
    mail: mail::Progress,
}

/// Returns a step for a delivery that records its own failures. `attempt` resolves to whether everything was delivered.
fn delivery(recipient: String, attempt: BoxFuture<'_, bool>) -> Step<'_> {
    Step::new(
        recipient,
        Box::pin(attempt.map(|is_done| is_done.then_some(()).ok_or(JobError::Reported))),
    )
}

impl Notifier {
    pub(crate) async fn run(&self, observe: &Observe<'_>) {
        let for_term = |_: &_| {
            vec![
                self.incident_job(observe),
                self.heartbeat_job(),
                self.outbox_job(),
            ]
        };
        tokio::join!(
            jobs::drive(self.leader_terms.clone(), &for_term),
            Box::pin(self.watch_quorum()),
            Box::pin(self.route_events())
        );
    }

    /// Each recipient is a subject of the job, so a slow one delays no other and its messages stay in order.
    fn outbox_job(&self) -> Job<'_> {
        let mut incidents = ParsedIncidents::default();
        let job = Job::new("delivery", POLL_INTERVAL, move |state| {
            let steps = [
                self.channel_attempts(state, &incidents.get(state)),
                self.topic_attempts(state),
                self.alarm_attempts(state),
                self.event_attempts(),
            ];
            steps.into_iter().flatten().collect()
        });
        Job {
            pause: Duration::ZERO,
            ..job
        }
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
}
