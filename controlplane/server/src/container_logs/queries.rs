//! Insights queries that run in the background, and their results. Both live in the memory of the server that started them.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_logs::insights::{Query, Table};
use roadstead_logs::search::Progress;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::peer::Request;
use super::{ContainerLogs, OpenSearch};
use crate::error::ApiError;
use crate::id;

const LIFETIME: Duration = Duration::from_mins(15);
const MAX_RESULTS: usize = 200;
const MAX_BYTES: usize = 32 << 20;

/// Newest first.
#[derive(Debug, Default)]
pub(super) struct Queries(Mutex<VecDeque<Arc<Entry>>>);

#[derive(Debug)]
struct Entry {
    id: String,
    started: Instant,
    progress: Arc<Progress>,
    outcome: OnceLock<Outcome>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Complete(Arc<Table>),
    Failed(String),
    Cancelled,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    /// `None` while the query runs.
    pub(crate) outcome: Option<Outcome>,
    pub(crate) scanned_lines: u64,
    pub(crate) scanned_bytes: u64,
}

impl Queries {
    /// Returns the state from before the query is stopped.
    pub(super) fn report(&self, id: &str, stops: bool) -> Option<Report> {
        let entry = self.0.lock().iter().find(|entry| entry.id == id).cloned()?;
        let outcome = entry.outcome.get().cloned();
        if stops && entry.outcome.set(Outcome::Cancelled).is_ok() {
            entry.progress.is_cancelled.store(true, Relaxed);
        }
        Some(Report {
            outcome,
            scanned_lines: entry.progress.scanned_lines.load(Relaxed),
            scanned_bytes: entry.progress.scanned_bytes.load(Relaxed),
        })
    }

    pub(super) fn expire(&self) {
        let (mut results, mut bytes) = (0, 0);
        self.0.lock().retain(|entry| {
            let Some(outcome) = entry.outcome.get() else {
                return true;
            };
            results += 1;
            if let Outcome::Complete(table) = outcome {
                bytes += table.bytes;
            }
            results <= MAX_RESULTS && bytes <= MAX_BYTES && entry.started.elapsed() < LIFETIME
        });
    }
}

impl ContainerLogs {
    /// Returns the query's ID.
    pub(crate) fn start_query(self: &Arc<Self>, search: OpenSearch, query: Query) -> String {
        let (id, logs) = (id::request(), Arc::clone(self));
        let entry = Arc::new(Entry {
            id: id.clone(),
            started: Instant::now(),
            progress: Arc::clone(&search.progress),
            outcome: OnceLock::new(),
        });
        self.queries.0.lock().push_front(Arc::clone(&entry));
        roadstead_client::spawn(async move {
            let table = search.run(move |search| query.run(search)).await;
            entry.outcome.get_or_init(|| {
                match search.check_complete().map_err(ApiError::from).and(table) {
                    Ok(table) => Outcome::Complete(table.into()),
                    Err(refusal) => Outcome::Failed(refusal.into_message()),
                }
            });
            logs.queries.expire();
        });
        id
    }

    /// Finds a query on any server, and optionally stops it.
    pub(crate) async fn query(&self, id: String, stops: bool) -> Option<Report> {
        match self.queries.report(&id, stops) {
            None => self
                .ask_others(Request::Query { id, stops })
                .await
                .into_iter()
                .find_map(|(_, report)| report),
            report => report,
        }
    }
}
