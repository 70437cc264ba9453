//! Container logs, stored on this server and one other, and readable from any location.
//!
//! `intake` stores new lines and feeds the `metric_filters`. `read` streams one log, and `search` scans many, with
//! blocks from each `peer` and from the `archive`. `upkeep` compresses and expires logs. `hosts` handles control
//! messages between the leader and the agents.

mod archive;
mod hosts;
mod intake;
mod metric_filters;
mod peer;
mod queries;
mod read;
mod search;
pub(crate) mod stream;
mod upkeep;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_logs::LogStore;
use tokio::sync::{OnceCell, Semaphore};
use tonic::Status;

pub(crate) use self::hosts::destination_secret;
pub(crate) use self::queries::Outcome as QueryOutcome;
pub(crate) use self::read::{Lines, LogReadOptions};
pub(crate) use self::search::OpenSearch;
use crate::blocking::blocking;
use crate::metrics::Metrics;
use crate::raft::Node;
use crate::registry::Registry;
use crate::sealing::Sealing;
use crate::{Config, disk};

pub(crate) const FOLDER: &str = "logs";
/// So many threads write, and as many read. Raft's log needs the others.
const THREADS: usize = 2;

#[derive(Debug)]
pub(crate) struct ContainerLogs {
    node: Arc<Node>,
    config: Arc<Config>,
    sealing: Arc<Sealing>,
    registry: Arc<Registry>,
    metrics: Arc<Metrics>,
    /// Opened on first use, so that a large index does not delay raft.
    store: OnceCell<Arc<LogStore>>,
    writers: Arc<Semaphore>,
    readers: Arc<Semaphore>,
    intake: intake::Intake,
    searches: search::Slots,
    queries: queries::Queries,
    peers: peer::Peers,
    hosts: hosts::Hosts,
    buckets: archive::Buckets,
    filters: Arc<metric_filters::Filters>,
    /// Current errors on this server, by activity.
    failures: Mutex<BTreeMap<&'static str, String>>,
    summary: Mutex<Arc<upkeep::Summary>>,
}

impl ContainerLogs {
    pub(crate) fn new(
        node: &Arc<Node>,
        config: &Arc<Config>,
        sealing: &Arc<Sealing>,
        registry: &Arc<Registry>,
        metrics: &Arc<Metrics>,
    ) -> Self {
        Self {
            node: Arc::clone(node),
            config: Arc::clone(config),
            sealing: Arc::clone(sealing),
            registry: Arc::clone(registry),
            metrics: Arc::clone(metrics),
            store: OnceCell::new(),
            writers: Semaphore::new(THREADS).into(),
            readers: Semaphore::new(THREADS).into(),
            intake: intake::Intake::new(),
            searches: search::Slots::new(),
            queries: Default::default(),
            peers: Default::default(),
            hosts: Default::default(),
            buckets: Default::default(),
            filters: Arc::default(),
            failures: Mutex::default(),
            summary: Mutex::default(),
        }
    }

    async fn store(&self) -> Result<Arc<LogStore>, Status> {
        let config = Arc::clone(&self.config);
        let open = move || {
            LogStore::open(
                config.data_dir.join(FOLDER),
                config
                    .log_storage
                    .min(disk::share(&config.data_dir, config.log_share)),
            )
            .map(Arc::new)
        };
        self.store
            .get_or_try_init(|| blocking(open))
            .await
            .cloned()
            .map_err(unusable)
    }

    async fn with_store<T: Send + 'static>(
        &self,
        threads: &Arc<Semaphore>,
        work: impl FnOnce(&LogStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        let store = self.store().await?;
        let thread = Arc::clone(threads).acquire_owned().await;
        blocking(move || (work(&store), thread).0)
            .await
            .map_err(unusable)
    }

    /// Records whether an activity such as "store logs" works, for the problem list.
    fn note<T>(&self, activity: &'static str, result: &Result<T, Status>) {
        let mut failures = self.failures.lock();
        match result {
            Ok(_) => drop(failures.remove(activity)),
            Err(status) => {
                if failures
                    .insert(activity, status.message().to_owned())
                    .is_none()
                {
                    tracing::warn!(reason = status.message(), "cannot {activity}");
                }
            }
        }
    }
}

fn unusable(error: impl std::fmt::Display) -> Status {
    Status::internal(error.to_string())
}
