//! The leader's jobs for channels: it stores incidents, sends their messages, and calls the heartbeat URLs.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use parking_lot::Mutex;
use roadstead_core::ClusterState;
use roadstead_core::health::{self, ProblemWatch};
use roadstead_core::notify::Tracker;
use roadstead_core::notify::rate::{self, Batch, Limit};
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::notification::{Alert, Channel, ChannelKind, Incident, Phase};
use roadstead_core::state::schedule::outcome;
use roadstead_logs::Matcher;
use roadstead_logs::search::{Direction, PageRequest};
use roadstead_logs::store::Selector;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::{Notifier, Observe, delivery};
use crate::blocking::blocking;
use crate::clock;
use crate::error::ApiError;
use crate::jobs::{Job, Step};
use crate::store::document;

const TRACK_INTERVAL: Duration = Duration::from_secs(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
const LOG_LINES: usize = 10;
/// A message goes out without its log lines rather than late.
const LOG_TIMEOUT: Duration = Duration::from_secs(8);
/// An attempt goes past a few failures, so that one rejected message does not hold up the later ones.
const MAX_FAILURES: usize = 5;

impl Notifier {
    pub(super) fn incident_job<'a>(&'a self, observe: &'a Observe<'_>) -> Job<'a> {
        let tracker = Arc::default();
        Job::every("incident", TRACK_INTERVAL, move || {
            Box::pin(
                self.track_incidents(observe, Arc::clone(&tracker))
                    .err_into(),
            )
        })
    }

    async fn track_incidents(
        &self,
        observe: &Observe<'_>,
        tracker: Arc<Mutex<(ProblemWatch, Tracker)>>,
    ) -> Result<(), ApiError> {
        let kinds = [DocumentKind::NotificationChannel, DocumentKind::Incident];
        if kinds
            .iter()
            .all(|kind| self.store.newest().documents_of(*kind).next().is_none())
        {
            return Ok(());
        }

        let (observed, state, now) = (observe().await, self.store.newest(), clock::now());
        let commands = blocking(move || {
            let (watch, tracker) = &mut *tracker.lock();
            let problems = watch.problems(&state, &observed, now);
            tracker.decide(&state, problems, &observed.servers, now)
        })
        .await;

        // One incident that cannot be stored must not block or delay the others.
        if !commands.is_empty() {
            let (outcomes, _) = self.store.write_each(commands).await?;
            for rejection in outcomes.into_iter().filter_map(Result::err) {
                warn!(%rejection, "cannot store an incident; trying again");
            }
        }
        Ok(())
    }

    pub(super) fn channel_attempts(
        &self,
        state: &ClusterState,
        incidents: &[Incident],
    ) -> Vec<Step<'_>> {
        let attempts = document::readable::<Channel>(state)
            .into_iter()
            .filter_map(|channel| {
                let batch = self
                    .outbox
                    .usage
                    .lock()
                    .batch(&channel, incidents, clock::now());
                (!batch.separate.is_empty() || !batch.summarized.is_empty()).then(|| {
                    delivery(
                        format!("channel {}", channel.name),
                        Box::pin(self.send_batch(channel, batch)),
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

    pub(super) fn heartbeat_job(&self) -> Job<'_> {
        Job::new("heartbeat", HEARTBEAT_INTERVAL, |state| {
            let monitors = document::readable::<Channel>(state)
                .into_iter()
                .filter(|channel| channel.kind == ChannelKind::Heartbeat);
            monitors
                .map(|channel| {
                    Step::new(
                        channel.name.clone(),
                        Box::pin(self.send_heartbeat(channel).err_into()),
                    )
                })
                .collect()
        })
    }

    async fn send_heartbeat(&self, channel: Channel) -> Result<(), ApiError> {
        // The read proves that a majority of the servers works.
        self.store.read().await?;
        self.record_outcome(&channel, self.test(&channel).await.as_ref().err())
            .await;
        Ok(())
    }
}
