//! Sends ECS events to the targets of EventBridge rules.
//!
//! The leader compares each state with the one before. Followers remember the last seconds and any longer backlog, so a new leader
//! repeats those events instead of losing them.
//! An event's ID is the same on every server, which lets topics and `RunTask` drop the repetitions.

mod history;
mod shape;
mod target;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::event_bus::{self, Pattern};
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::event_rule::{EventRule, Target};
use roadstead_wire::Fault;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use tracing::warn;

use self::history::{History, Interval};
use super::{Notifier, RETRIED_FOR, delivery};
use crate::blocking::blocking;
use crate::clock;
use crate::jobs::Step;
use crate::raft::log::Leadership;
use crate::store::document;

/// Changes that are closer together become one event.
const PASS_INTERVAL: Duration = Duration::from_millis(100);
/// How often the leader records the events that have waited this long. Twice this is within the time that followers remember anyway.
const BACKLOG_INTERVAL: Duration = Duration::from_secs(2);
/// For each step.
const BATCH: usize = 100;
/// For each target.
const MAX_PENDING: usize = 50_000;

/// By rule and target, oldest first.
pub(super) type Queues = BTreeMap<(String, String), VecDeque<Pending>>;

/// [`EventRule::backlog`] by rule.
type Backlogs = BTreeMap<String, BTreeMap<String, u64>>;

#[derive(Debug, Clone)]
pub(super) struct Pending {
    event: Arc<Value>,
    /// The last version of the state before the event.
    version: u64,
    at: Instant,
}

impl Notifier {
    pub(super) async fn route_events(&self) {
        let (mut states, mut history) = (self.store.node.watch(), History::default());
        let (mut backlogs, mut recorded_at) = (Backlogs::new(), Instant::now());
        let has_rules = |state: &Arc<ClusterState>| {
            state.documents_of(DocumentKind::EventRule).next().is_some()
        };
        while states.wait_for(has_rules).await.is_ok() {
            // A server that starts must not mistake the replay of its log for news.
            let state = match history.newest() {
                None => self.store.read().await.ok(),
                Some(_) => Some(self.store.newest()),
            };
            if let Some(state) = state {
                if history
                    .newest()
                    .is_none_or(|last| last.version != state.version)
                {
                    let rules = document::readable::<EventRule>(&state).into_iter();
                    backlogs = rules.map(|rule| (rule.name, rule.backlog)).collect();
                }
                if self.leader_terms.current().is_ok() {
                    for interval in history.advance(state) {
                        self.route(interval, &backlogs).await;
                    }
                    if recorded_at.elapsed() >= BACKLOG_INTERVAL {
                        self.record_backlogs(&backlogs).await;
                        recorded_at = Instant::now();
                    }
                } else if matches!(self.store.node.leadership(), Leadership::Elsewhere(Some(_))) {
                    self.outbox.events.lock().clear();
                    history.push(
                        state,
                        backlogs.values().flat_map(BTreeMap::values).min().copied(),
                    );
                }
            }
            sleep(PASS_INTERVAL).await;
            if !has_rules(&self.store.newest()) {
                history = History::default();
            }
        }
    }

    /// Tells the followers how far back a new leader must repeat the events of each target.
    async fn record_backlogs(&self, recorded: &Backlogs) {
        let mut current = Backlogs::new();
        for ((rule, target), queue) in &*self.outbox.events.lock() {
            let was_late = recorded
                .get(rule)
                .is_some_and(|backlog| backlog.contains_key(target));
            let is_late = |event: &&Pending| was_late || event.at.elapsed() >= BACKLOG_INTERVAL;
            if let Some(oldest) = queue.front().filter(is_late) {
                current
                    .entry(rule.clone())
                    .or_default()
                    .insert(target.clone(), oldest.version);
            }
        }

        for (rule, before) in recorded {
            let backlog = current.remove(rule).unwrap_or_default();
            if backlog != *before {
                // A later pass retries.
                let record = |stored: &mut EventRule| stored.backlog.clone_from(&backlog);
                drop(document::update(&self.store, rule, record).await);
            }
        }
    }

    async fn route(&self, interval: Interval, backlogs: &Backlogs) {
        let Interval {
            before,
            after,
            is_recent,
        } = interval;
        let (version, next_version) = (before.version, after.version);
        for (rule, events) in blocking(move || matches(&before, &after)).await {
            let is_owed = |target: &&Target| {
                let since = backlogs
                    .get(&rule.name)
                    .and_then(|backlog| backlog.get(&target.id));
                is_recent || since.is_some_and(|since| *since < next_version)
            };
            let mut queues = self.outbox.events.lock();
            for target in rule.targets.iter().filter(is_owed) {
                let queue = queues
                    .entry((rule.name.clone(), target.id.clone()))
                    .or_default();
                queue.extend(events.iter().map(|event| Pending {
                    event: Arc::clone(event),
                    version,
                    at: Instant::now(),
                }));
                if queue.len() > MAX_PENDING {
                    warn!(
                        rule = rule.name,
                        "too many events are waiting, so some are dropped"
                    );
                    queue.truncate(MAX_PENDING);
                }
            }
        }
    }

    pub(super) fn event_attempts(&self) -> Vec<Step<'_>> {
        let mut queues = self.outbox.events.lock();
        queues.retain(|_, queue| !queue.is_empty());
        queues
            .keys()
            .map(|key| {
                delivery(
                    format!("target {} of event rule {}", key.1, key.0),
                    Box::pin(self.deliver_events(key.clone())),
                )
            })
            .collect()
    }

    /// An event leaves its queue only after its delivery, because an election can cancel this step.
    async fn deliver_events(&self, key: (String, String)) -> bool {
        let batch = Vec::from_iter(
            self.outbox
                .events
                .lock()
                .get(&key)
                .into_iter()
                .flatten()
                .take(BATCH)
                .cloned(),
        );
        for Pending { event, at, .. } in batch {
            if !self.deliver_event(&key.0, &key.1, &event).await && at.elapsed() < RETRIED_FOR {
                return false;
            }
            self.outbox
                .events
                .lock()
                .get_mut(&key)
                .and_then(VecDeque::pop_front);
        }
        true
    }

    /// Returns false if the event must be retried. A rejected event is not, because it would be rejected again.
    async fn deliver_event(&self, name: &str, id: &str, event: &Value) -> bool {
        let Ok(Some(rule)) = document::find::<EventRule>(&self.store.newest(), name) else {
            return true;
        };
        let target = rule.targets.iter().find(|target| target.id == id);
        let Some(target) = target.filter(|_| rule.is_enabled) else {
            return true;
        };

        let fault = Box::pin(self.invoke(name, target, event))
            .await
            .err()
            .map(Fault::from);
        let failure = fault
            .as_ref()
            .map(|fault| format!("{}{:.300}", failure_prefix(id), fault.message));
        if let Some(reason) = &failure {
            warn!(rule = name, reason, "a target has failed");
        }

        // A rule has room for one failure, which only its own target replaces.
        let mut others = rule.targets.iter().filter(|other| other.id != id);
        let is_taken = rule
            .failure
            .as_ref()
            .is_some_and(|text| others.any(|other| text.starts_with(&failure_prefix(&other.id))));
        if failure != rule.failure && !is_taken {
            // The next event records its own outcome.
            let record = |stored: &mut EventRule| stored.failure.clone_from(&failure);
            drop(document::update(&self.store, name, record).await);
        }
        fault.is_none_or(|fault| !fault.status.is_server_error())
    }
}

fn failure_prefix(target: &str) -> String {
    format!("An event did not reach target {target}: ")
}

/// Returns the rules that have matching events.
fn matches(before: &ClusterState, after: &ClusterState) -> Vec<(EventRule, Vec<Arc<Value>>)> {
    let rules = document::readable::<EventRule>(after)
        .into_iter()
        .filter(|rule| rule.is_enabled);
    let mut rules = Vec::from_iter(rules.filter_map(|rule| {
        Some((
            Pattern::parse(rule.pattern.as_ref()?).ok()?,
            rule,
            Vec::new(),
        ))
    }));
    let now = clock::now();
    for change in if rules.is_empty() {
        Vec::new()
    } else {
        event_bus::changes(before, after, now)
    } {
        let event = Arc::new(shape::event(after, &change, now));
        rules
            .iter_mut()
            .filter(|(pattern, ..)| pattern.matches(&event))
            .for_each(|(.., events)| events.push(Arc::clone(&event)));
    }
    rules
        .into_iter()
        .filter(|(.., events)| !events.is_empty())
        .map(|(_, rule, events)| (rule, events))
        .collect()
}
