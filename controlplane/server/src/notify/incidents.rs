//! The leader's loops for channels: it stores incidents, sends their messages, and calls the heartbeat URLs.

use std::time::Duration;

use futures_util::future::join_all;
use roadstead_core::notify::rate::{self, Batch, Limit};
use roadstead_core::notify::{self, Tracker};
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::notification::{Alert, Channel, ChannelKind, Incident, Phase};
use roadstead_core::state::schedule::outcome;
use roadstead_core::{ClusterState, health};
use roadstead_logs::Matcher;
use roadstead_logs::search::{Direction, PageRequest};
use roadstead_logs::store::Selector;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::{Attempt, Notifier, Observe};
use crate::blocking::blocking;
use crate::clock;
use crate::store::document;

const TRACK_INTERVAL: Duration = Duration::from_secs(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
const LOG_LINES: usize = 10;
/// A message goes out without its log lines rather than late.
const LOG_TIMEOUT: Duration = Duration::from_secs(8);
/// An attempt goes past a few failures, so that one rejected message does not hold up the later ones.
const MAX_FAILURES: usize = 5;

impl Notifier {
    pub(super) async fn track_incidents(&self, observe: &Observe) {
        let mut tracker = Tracker::default();
        loop {
            sleep(TRACK_INTERVAL).await;
            let state = self.store.newest();
            if [DocumentKind::NotificationChannel, DocumentKind::Incident]
                .into_iter()
                .all(|kind| state.documents_of(kind).next().is_none())
            {
                continue;
            }
            let (observed, state, now) = (observe().await, self.store.newest(), clock::now());
            let commands;
            (commands, tracker) = blocking(move || {
                (
                    tracker.decide(
                        &state,
                        health::problems(health::rows(&state, &observed, now)),
                        &observed.servers,
                        now,
                    ),
                    tracker,
                )
            })
            .await;
            if commands.is_empty() {
                continue;
            }
            // One incident that cannot be stored must not block the others.
            let written = self.store.write_each(commands).await;
            let written = written.and_then(|(outcomes, _)| {
                Ok(outcomes.into_iter().try_for_each(|outcome| outcome)?)
            });
            if let Err(refusal) = written {
                warn!(
                    reason = refusal.into_message(),
                    "cannot store an incident; trying again"
                );
            }
        }
    }

    pub(super) fn channel_attempts(&self, state: &ClusterState) -> Vec<(String, Attempt<'_>)> {
        let incidents = notify::incidents(state);
        let attempts = document::readable::<Channel>(state)
            .into_iter()
            .filter_map(|channel| {
                let batch = self
                    .outbox
                    .usage
                    .lock()
                    .batch(&channel, &incidents, clock::now());
                (!batch.separate.is_empty() || !batch.summarized.is_empty()).then(|| {
                    (
                        format!("channel {}", channel.name),
                        Box::pin(self.send_batch(channel, batch)) as Attempt<'_>,
                    )
                })
            });
        attempts.collect()
    }

    async fn send_batch(&self, channel: Channel, batch: Batch) -> bool {
        let (mut failures, mut warning) = (Vec::new(), None);
        for (incident, phase) in batch.separate {
            let mut message = self.message(&incident, phase);
            if phase != Phase::Resolved {
                message.log_lines =
                    timeout(LOG_TIMEOUT, Box::pin(self.last_lines(&incident.alert)))
                        .await
                        .ok()
                        .flatten()
                        .unwrap_or_default();
            }
            match self.send(&channel, &message).await {
                Ok(refused) => {
                    warning = refused.or(warning);
                    if phase != Phase::Resolved {
                        self.count_message(Limit::Messages, &channel.name);
                    }
                    let record =
                        |stored: &mut Incident| stored.record_message(&channel.name, phase);
                    self.record_delivery(&channel, &incident, phase, &record)
                        .await;
                }
                Err(reason) => failures.push(reason),
            }
            if failures.len() == MAX_FAILURES {
                break;
            }
        }
        match Box::pin(self.send_summary(&channel, &batch.summarized)).await {
            Ok(refused) => warning = refused.or(warning),
            Err(reason) => failures.push(reason),
        }
        self.record_outcome(&channel, failures.last().or(warning.as_ref()))
            .await;
        failures.is_empty()
    }

    async fn send_summary(
        &self,
        channel: &Channel,
        messages: &[(Incident, Phase)],
    ) -> Result<Option<String>, String> {
        let Some((summary, phase)) = rate::summary(messages) else {
            return Ok(None);
        };
        let warning = self.send(channel, &self.message(&summary, phase)).await?;
        self.count_message(Limit::Summaries, &channel.name);
        for (incident, phase) in messages {
            let record =
                |stored: &mut Incident| stored.record_summary(&channel.name, incident, *phase);
            self.record_delivery(channel, incident, *phase, &record)
                .await;
        }
        Ok(warning)
    }

    /// Retries until the term ends, because giving up would repeat the message.
    async fn record_delivery(
        &self,
        channel: &Channel,
        incident: &Incident,
        phase: Phase,
        record: &(dyn Fn(&mut Incident) + Sync),
    ) {
        info!(
            channel = channel.name,
            title = incident.alert.title,
            status = phase.name(),
            "sent a notification"
        );
        while document::update::<Incident>(&self.store, &incident.name(), record)
            .await
            .is_err()
        {
            sleep(TRACK_INTERVAL).await;
        }
    }

    /// Puts a channel on the problem list, or takes it off.
    pub(crate) async fn record_outcome(&self, channel: &Channel, failure: Option<&String>) {
        if let Some(reason) = failure {
            warn!(channel = channel.name, reason, "cannot send a notification");
        }
        if channel.failure.as_ref() != failure {
            let record = |stored: &mut Channel| {
                if stored.secret == channel.secret {
                    stored.failure = failure.cloned();
                }
            };
            // The next attempt records its own outcome.
            drop(document::update(&self.store, &channel.name, record).await);
        }
    }

    async fn last_lines(&self, alert: &Alert) -> Option<Vec<String>> {
        let name = alert
            .failed_task
            .as_ref()
            .map(ToString::to_string)
            .or_else(|| (alert.kind == health::Kind::Service.name()).then(|| alert.name.clone()))?;
        let task = alert
            .failed_task
            .as_ref()
            .and_then(|id| self.store.newest().tasks.get(id).cloned());
        let leader_term = self.leader_terms.current().ok()?;
        self.logs
            .flush(
                &leader_term,
                task.iter()
                    .map(|task| task.container_instance.clone())
                    .collect(),
            )
            .await;
        // The lines of sidecars that were stopped afterwards would hide those of the container that failed.
        let failed = task
            .iter()
            .flat_map(|task| outcome::essential_containers(&self.store.newest(), task))
            .filter(|container| !matches!(container.exit_code, None | Some(0 | 143)))
            .min_by_key(|container| container.exit_code);
        let since = if alert.failed_task.is_some() {
            0
        } else {
            clock::now().0 - 3_600_000
        };
        let selector = Selector::Names {
            cluster: alert.cluster.as_ref()?.to_string(),
            names: vec![name],
        };
        let search = self
            .logs
            .search(selector, since..=i64::MAX, Matcher::default(), &mut |log| {
                failed.is_none_or(|container| container.name == log.container)
            })
            .await
            .ok()?;
        let request = PageRequest {
            direction: Direction::NewestFirst,
            from: None,
            max_matches: LOG_LINES,
            max_bytes: usize::MAX,
            context: 0,
            time: LOG_TIMEOUT,
        };
        let page = search.run(move |search| search.page(&request)).await.ok()?;
        // A stack trace names its error first.
        let mut lines = Vec::from_iter(
            page.matches
                .iter()
                .flat_map(|found| found.line.message.lines().take(LOG_LINES / 2))
                .map(|line| format!("{line:.200}")),
        );
        Some(lines.split_off(lines.len().saturating_sub(LOG_LINES)))
    }

    pub(super) async fn send_heartbeats(&self) {
        loop {
            // The read proves that a majority of the servers works.
            if let Ok(state) = self.store.read().await {
                let monitors = document::readable::<Channel>(&state)
                    .into_iter()
                    .filter(|channel| channel.kind == ChannelKind::Heartbeat);
                join_all(monitors.map(|channel| async move {
                    self.record_outcome(&channel, self.test(&channel).await.as_ref().err())
                        .await;
                }))
                .await;
            }
            sleep(HEARTBEAT_INTERVAL).await;
        }
    }
}
