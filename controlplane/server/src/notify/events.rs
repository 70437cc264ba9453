//! Sends ECS events to the targets of EventBridge rules.
//!
//! The leader compares each state with the one before. Followers remember the last seconds, so a new leader repeats those events
//! instead of losing them. An event's ID is the same on every server, which lets topics and `RunTask` drop the repetitions.

mod shape;
mod target;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::event_bus::{self, Pattern};
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::event_rule::EventRule;
use serde_json::Value;
use tokio::time::sleep;
use tracing::warn;

use super::Notifier;
use crate::blocking::blocking;
use crate::clock;
use crate::raft::log::Leadership;
use crate::store::document;

/// Changes that are closer together become one event.
const PASS_INTERVAL: Duration = Duration::from_millis(100);
const REMEMBERED_PASSES: usize = 50;

impl Notifier {
    pub(super) async fn route_events(&self) {
        let (mut states, mut history) = (
            self.store.node.watch(),
            VecDeque::<Arc<ClusterState>>::new(),
        );
        let has_rules = |state: &Arc<ClusterState>| {
            state.documents_of(DocumentKind::EventRule).next().is_some()
        };
        while states.wait_for(has_rules).await.is_ok() {
            // A server that starts must not mistake the replay of its log for news.
            let state = if history.is_empty() {
                self.store.read().await.ok()
            } else {
                Some(self.store.newest())
            };
            if let Some(state) = state {
                if self.leader_terms.current().is_ok() {
                    if let Some(before) = history
                        .pop_front()
                        .filter(|before| before.version != state.version)
                    {
                        self.route(before, Arc::clone(&state)).await;
                    }
                    history = [state].into();
                } else if matches!(self.store.node.leadership(), Leadership::Elsewhere(Some(_))) {
                    history.push_back(state);
                    history.drain(..history.len().saturating_sub(REMEMBERED_PASSES));
                }
            }
            sleep(PASS_INTERVAL).await;
            if !has_rules(&self.store.newest()) {
                history.clear();
            }
        }
    }

    async fn route(&self, before: Arc<ClusterState>, after: Arc<ClusterState>) {
        for (rule, events) in blocking(move || matches(&before, &after)).await {
            let mut failure = None;
            for event in &events {
                for target in &rule.targets {
                    if let Err(refusal) = Box::pin(self.invoke(&rule.name, target, event)).await {
                        let reason = format!(
                            "An event did not reach target {}: {:.300}",
                            target.id,
                            refusal.into_message()
                        );
                        warn!(rule = rule.name, reason, "a target has failed");
                        failure = Some(reason);
                    }
                }
            }
            if failure != rule.failure {
                // The next event records its own outcome.
                drop(
                    document::update(&self.store, &rule.name, |stored: &mut EventRule| {
                        stored.failure.clone_from(&failure);
                    })
                    .await,
                );
            }
        }
    }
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
