//! The background jobs of the log store, and the summary of all servers' stores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use roadstead_core::state::document::{self, DocumentKind, monitoring};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_logs::LogStream;
use roadstead_logs::store::{EVERY_NAME, GroupUsage, Selector};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use tonic::Status;

use super::peer::{List, Request};
use super::{ContainerLogs, stream};
use crate::convert::date;
use crate::{clock, disk};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// Agents still send lines from before the deletion of a group for this long.
const LAST_LINES_MS: i64 = 60_000;
/// An empty declared stream is deleted at this age.
const EMPTY_STREAM_MS: i64 = 30 * DAY_MS;
const MAX_SENTENCES: usize = 5;

type Job = fn(&ContainerLogs) -> BoxFuture<'_, Result<(), Status>>;

/// Each job with its interval in seconds.
const JOBS: [(&str, u64, Job); 5] = [
    ("publish the metrics of log filters", 2, |logs| {
        Box::pin(logs.publish_metrics())
    }),
    ("archive logs", 5, |logs| {
        Box::pin(logs.upload_old_segments())
    }),
    ("read its logs", 10, |logs| {
        Box::pin(async { logs.refresh_summary().await.map(drop) })
    }),
    ("compress logs", 60, |logs| {
        Box::pin(logs.expire_and_compress())
    }),
    ("delete archived logs", 60, |logs| {
        Box::pin(logs.delete_expired_objects())
    }),
];

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Summary {
    pub(crate) groups: BTreeMap<String, GroupUsage>,
    /// By destination.
    pub(crate) forwarding: BTreeMap<String, Vec<String>>,
    /// The servers whose disks are nearly full.
    pub(crate) disk_pressure: BTreeSet<u64>,
    failures: Vec<String>,
}

impl Summary {
    /// Describes the lines of a group that are missing from a search that starts at `since`.
    pub(crate) fn losses(&self, group: &str, since: i64) -> [Option<String>; 2] {
        let losses = self
            .groups
            .get(group)
            .map(|usage| usage.losses)
            .unwrap_or_default();
        [
            (losses.dropped_at > since).then(|| {
                format!(
                    "Hosts dropped {} lines of {group}, most recently at {}.",
                    losses.dropped_lines,
                    date(Timestamp(losses.dropped_at))
                )
            }),
            (losses.evicted_until > since).then(|| {
                format!(
                    "Log storage ran out, so {} lines of {group} from before {} were deleted.",
                    losses.evicted_lines,
                    date(Timestamp(losses.evicted_until))
                )
            }),
        ]
    }

    /// Returns the entries of the problem list. Evictions count only if they break a group's retention period.
    pub(crate) fn problems(
        &self,
        state: &ClusterState,
        now: Timestamp,
    ) -> [(&'static str, Vec<String>); 2] {
        let losses = self.groups.iter().flat_map(|(group, usage)| {
            let ([dropped, evicted], retention) = (
                self.losses(group, 0),
                state
                    .log_groups
                    .get(group)
                    .and_then(|group| group.retention_in_days),
            );
            let is_early = retention
                .is_some_and(|days| now.0 - usage.losses.evicted_until < i64::from(days) * DAY_MS);
            [
                dropped.filter(|_| now.0 - usage.losses.dropped_at < HOUR_MS),
                evicted.filter(|_| is_early && now.0 - usage.losses.evicted_at < DAY_MS),
            ]
        });
        [
            (
                "logs",
                self.failures
                    .iter()
                    .cloned()
                    .chain(losses.flatten())
                    .take(MAX_SENTENCES)
                    .collect(),
            ),
            (
                "log forwarding",
                self.forwarding
                    .values()
                    .flatten()
                    .take(MAX_SENTENCES)
                    .cloned()
                    .collect(),
            ),
        ]
    }
}

impl ContainerLogs {
    pub(crate) async fn run(self: Arc<Self>) {
        let logs = &*self;
        let jobs = JOBS.map(|(activity, seconds, job)| async move {
            loop {
                sleep(Duration::from_secs(seconds)).await;
                logs.note(activity, &job(logs).await);
            }
        });
        join_all(jobs).await;
    }

    /// Returns the summary of the last few seconds.
    pub(crate) fn summary(&self) -> Arc<Summary> {
        Arc::clone(&self.summary.lock())
    }

    pub(crate) async fn refresh_summary(&self) -> Result<Arc<Summary>, Status> {
        let mut summary = self.summary_here().await?;
        for (_, other) in self.ask_others::<Summary>(Request::Summary).await {
            for (group, usage) in other.groups {
                summary.groups.entry(group).or_default().add(&usage);
            }
            summary.forwarding.extend(other.forwarding);
            summary.disk_pressure.extend(other.disk_pressure);
            summary.failures.extend(other.failures);
        }
        *self.summary.lock() = Arc::new(summary);
        Ok(self.summary())
    }

    pub(super) async fn summary_here(&self) -> Result<Summary, Status> {
        let (id, directory) = (self.node.id(), self.config.data_dir.clone());
        let (groups, is_full) = self
            .with_store(&self.readers, move |store| {
                Ok((store.usage(), disk::is_under_pressure(&directory)))
            })
            .await?;
        let failures = self.failures.lock();
        // A full disk is a problem of its own, and the cause of these.
        let failures = failures
            .iter()
            .filter(|_| !is_full)
            .map(|(activity, reason)| {
                format!(
                    "Server {id} cannot {activity}: {}.",
                    reason.trim_end_matches('.')
                )
            });
        Ok(Summary {
            groups,
            forwarding: self.hosts.forwarding_problems(&self.node.newest()),
            disk_pressure: is_full.then_some(id).into_iter().collect(),
            failures: failures.collect(),
        })
    }

    async fn expire_and_compress(&self) -> Result<(), Status> {
        // A server that is behind could apply a retention period that has been extended.
        let state = self.node.read().await.ok();
        let now = clock::now().0;
        self.queries.expire();
        self.with_store(&self.writers, move |store| {
            let expiry = clock::now_for_expiry().0;
            store.expire(|stream| cutoff(state.as_ref()?, stream, expiry), now);
            store.compress(None, now)
        })
        .await
    }

    pub(crate) async fn delete_empty_streams(&self) -> Result<(), Status> {
        let (state, now) = (self.node.newest(), clock::now_for_expiry().0);
        if state.documents_of(DocumentKind::LogStream).next().is_none() {
            return Ok(());
        }
        let (members, listings) = self
            .list_everywhere(List::Streams(Selector::Names {
                cluster: String::new(),
                names: vec![EVERY_NAME.to_owned()],
            }))
            .await?;
        let used = BTreeSet::from_iter(listings.iter().flatten().map(|listing| {
            monitoring::LogStream::key(&listing.stream.group, &listing.stream.name)
        }));
        let is_old = |text| {
            serde_json::from_str(text).is_ok_and(|stream: monitoring::LogStream| {
                now - stream.created_at.0 > EMPTY_STREAM_MS
            })
        };
        let empty = state
            .documents_of(DocumentKind::LogStream)
            .filter(|(key, text)| !used.contains(*key) && is_old(text));
        let removals = Vec::from_iter(
            empty.map(|(key, _)| document::removal::<monitoring::LogStream>(&state, key)),
        );
        if !removals.is_empty() && members.len() == self.node.other_endpoints().len() {
            // After a change of leader, the new one does this.
            drop(self.node.propose(removals).await);
        }
        Ok(())
    }
}

/// Returns the time before which a stream's files are deleted.
fn cutoff(state: &ClusterState, stream: &LogStream, now: i64) -> Option<i64> {
    if stream::visible_since(state, stream).is_none() {
        return Some(now - LAST_LINES_MS);
    }
    let group = state.log_groups.get(&stream.group)?;
    // The lines of a group that was created again must stay.
    let deleted = group.deleted_at.map(|at| {
        (at.0 + LAST_LINES_MS).min(group.created_at.map_or(i64::MAX, |created| created.0))
    });
    deleted.filter(|at| *at <= now).max(
        group
            .retention_in_days
            .map(|days| now - i64::from(days) * DAY_MS),
    )
}
