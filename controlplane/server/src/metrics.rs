//! Metrics. The leader samples every ten seconds, and every server stores all samples and serves queries from its own
//! copy.
//!
//! `sample` turns agent and load balancer counters into points, without I/O. They are written to the local store, and
//! `copies` replicates them to the other servers outside raft. `cloudwatch` reads the series by their AWS names.

pub(crate) mod cloudwatch;
mod copies;
mod sample;
mod usage;

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use roadstead_core::alarm::builtin::sample_seconds;
use roadstead_store::metrics::{Batch, MetricStore, MetricsError, Point, Series, Tier};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::jobs::{Job, JobError};
use crate::leader::LeaderTerm;
use crate::raft::Node;
use crate::{Config, clock, disk};
pub(crate) use cloudwatch::{MetricQuery, Reader, Statistic};
use copies::Copies;
use sample::Sampler;
pub(crate) use usage::UsageRelay;

/// Seconds between two samples.
pub(crate) const INTERVAL: u64 = Tier::SECONDS.step;
/// Maximum agents queried concurrently. More responses at once would delay their heartbeats.
const MAX_CONCURRENT_QUERIES: usize = 256;
/// Seconds between flushes of in-memory samples to files.
const FLUSH_INTERVAL_SECONDS: u64 = 600;
/// Storage limit, above which the oldest points are deleted.
const MAX_BYTES: u64 = 4 << 30;
/// Blocking threads for reads, and the same number for writes. The raft log needs the rest.
const THREADS: usize = 2;

/// This server's metrics service.
#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) usage: UsageRelay,
    node: Arc<Node>,
    store: Arc<MetricStore>,
    /// The time of the newest round that this server has sampled and stored.
    sampled_at: Arc<AtomicU64>,
    copies: Copies,
    readers: Arc<Semaphore>,
    writers: Arc<Semaphore>,
    /// Whether a failure to write samples has already been logged.
    failing: AtomicBool,
}

impl Metrics {
    pub(crate) fn new(node: &Arc<Node>, config: &Config) -> Self {
        let most_bytes = MAX_BYTES.min(disk::share(&config.data_dir, config.metric_share));
        let store = MetricStore::new(config.data_dir.clone(), most_bytes, |directory| {
            disk::has_room_for_logs(directory, 0)
        });
        Self {
            usage: UsageRelay::default(),
            node: Arc::clone(node),
            store: Arc::new(store),
            sampled_at: Arc::default(),
            copies: Copies::default(),
            readers: Arc::new(Semaphore::new(THREADS)),
            writers: Arc::new(Semaphore::new(THREADS)),
            failing: AtomicBool::new(false),
        }
    }

    pub(crate) fn reader(&self) -> Reader {
        Reader::new(&self.store, &self.sampled_at)
    }

    /// Maintains this server's store until `stop` is cancelled.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let all = async { tokio::join!(self.settle(), self.catch_up()) };
        stop.run_until_cancelled(Box::pin(all)).await;
    }

    /// Reads the store on another thread.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&MetricStore) -> T + Send + 'static,
    ) -> T {
        self.blocking(&self.readers, work).await
    }

    /// Adds samples to series that only this server writes, and copies the result to the others.
    pub(crate) async fn add(
        self: &Arc<Self>,
        samples: Vec<(Series, Point)>,
    ) -> Result<(), MetricsError> {
        let batch = self.write(|store| store.add(samples)).await?;
        self.copy(&batch).await;
        Ok(())
    }

    pub(crate) fn job<'a>(self: &'a Arc<Self>, term: &Arc<LeaderTerm>) -> Job<'a> {
        // The previous leader can no longer notify this server of missed batches.
        self.copies.behind.notify_one();

        let (term, sampler) = (Arc::clone(term), Arc::default());
        let job = Job::every("metrics", Duration::from_secs(1), move || {
            Box::pin(self.sample(Arc::clone(&term), Arc::clone(&sampler)))
        });
        Job {
            pause: Duration::ZERO,
            ..job
        }
    }

    async fn sample(
        self: &Arc<Self>,
        term: Arc<LeaderTerm>,
        sampler: Arc<parking_lot::Mutex<Sampler>>,
    ) -> Result<(), JobError> {
        let interval = sample_seconds(&self.node.newest());
        let at = next_multiple(interval.into()).await;

        let earlier = std::mem::take(&mut *sampler.lock());
        *sampler.lock() = self.sample_once(&term, earlier, at).await;
        Ok(())
    }

    async fn sample_once(
        self: &Arc<Self>,
        leader_term: &LeaderTerm,
        mut sampler: Sampler,
        at: u64,
    ) -> Sampler {
        let state = self.node.newest();
        let reports = leader_term
            .presence
            .take_unsampled_reports(&|process| sampler.needs_all_counters(process, at));
        let connected = state
            .container_instances
            .values()
            .filter(|instance| instance.agent_connected);
        let connected: Vec<_> = connected.map(|instance| instance.id.clone()).collect();
        let queries = connected.into_iter().map(|instance| async move {
            let usage = self.usage.ask(leader_term, &instance).await;
            let usage = usage.inspect_err(|reason| debug!(%instance, reason, "no sample"));
            Some((instance, usage.ok()?))
        });
        let answers = stream::iter(queries).buffer_unordered(MAX_CONCURRENT_QUERIES);
        let hosts = answers.filter_map(std::future::ready).collect().await;
        let sampled = self.write(move |_| {
            (
                Batch::from_points(&sampler.sample(at, &state, hosts, &reports)),
                sampler,
            )
        });
        let (batch, sampler) = sampled.await;
        let keep = async {
            self.keep(batch.clone()).await;
            self.sampled_at.store(at, Ordering::Release);
        };
        tokio::join!(keep, self.copy(&batch));
        sampler
    }

    async fn keep(&self, batch: Batch) {
        let kept = self.write(move |store| store.record(&batch)).await;
        match (self.failing.swap(kept.is_err(), Ordering::Relaxed), kept) {
            (false, Err(error)) => warn!(
                error = &error as &dyn Error,
                "new metrics stay in memory only"
            ),
            (true, Ok(())) => {
                info!("metrics are being written to disk again");
                self.copies.behind.notify_one();
            }
            (false, Ok(())) | (true, Err(_)) => {}
        }
    }

    async fn settle(&self) {
        loop {
            let at = next_multiple(FLUSH_INTERVAL_SECONDS).await;
            let at = at.min(clock::now_for_expiry().0.unsigned_abs() / 1000);
            // Flush between two samples, so that neither blocks the other.
            sleep(Duration::from_secs(INTERVAL / 2)).await;
            if let Err(error) = self.write(move |store| store.settle(at)).await {
                warn!(
                    error = &error as &dyn Error,
                    "cannot store the newest metrics"
                );
            }
        }
    }

    async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&MetricStore) -> T + Send + 'static,
    ) -> T {
        self.blocking(&self.writers, work).await
    }

    async fn blocking<T: Send + 'static>(
        &self,
        threads: &Arc<Semaphore>,
        work: impl FnOnce(&MetricStore) -> T + Send + 'static,
    ) -> T {
        let turn = Arc::clone(threads).acquire_owned().await;
        let store = Arc::clone(&self.store);
        let done = roadstead_client::spawn_blocking(move || {
            // Hold the permit until the work finishes, even if the client disconnects.
            let _turn = turn;
            work(&store)
        });
        done.await
            .expect("work on the store neither panics nor is aborted")
    }
}

/// Returns the seconds since the epoch.
pub(crate) fn now() -> u64 {
    clock::now().0.unsigned_abs() / 1000
}

/// Parses epoch seconds or an RFC 3339 UTC time into epoch milliseconds.
pub(crate) fn parse_time(text: &str) -> Option<u64> {
    let since = match text.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
        Err(_) => humantime::parse_rfc3339(text)
            .ok()?
            .duration_since(std::time::UNIX_EPOCH)
            .ok()?,
    };
    u64::try_from((since.as_micros() + 500) / 1000).ok()
}

/// Sleeps until the wall-clock time is a multiple of `seconds`, and returns that time.
async fn next_multiple(seconds: u64) -> u64 {
    let (now, period) = (clock::now().0.unsigned_abs(), seconds * 1000);
    let wait = period - now % period;
    sleep(Duration::from_millis(wait)).await;
    (now + wait) / 1000
}
