//! Replicates metrics between servers.
//!
//! Each batch is sent once to every other server. A server that may have missed one compares window digests with its
//! peers, and merges the windows that differ. Replication uses separate connections, so that it never delays raft.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roadstead_client::{Endpoint, with_causes};
use roadstead_proto::raft::metric_copies_client::MetricCopiesClient;
use roadstead_proto::raft::metric_copies_server::MetricCopies;
use roadstead_proto::raft::{
    CopyMetricsRequest, CopyMetricsResponse, ListMetricWindowsRequest, ListMetricWindowsResponse,
    MetricWindow, ReadMetricWindowRequest, ReadMetricWindowResponse,
};
use roadstead_store::metrics::{Batch, MetricsError, Tier, Window};
use tokio::sync::Notify;
use tokio::time::sleep;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use tracing::debug;

use super::{Metrics, now};
use crate::raft::within;

const COPY_DEADLINE: Duration = Duration::from_secs(2);
const PAGE_DEADLINE: Duration = Duration::from_secs(30);
/// The interval of routine store comparisons, and the minimum interval when a batch may have been missed.
const MAX_SYNC_INTERVAL: Duration = Duration::from_secs(3600);
const MIN_SYNC_INTERVAL: Duration = Duration::from_secs(30);
/// Gives a starting server time to discover its peers.
const AFTER_START: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Notified when this server may have missed a batch.
    pub(super) behind: Notify,
    channels: Mutex<BTreeMap<Endpoint, Channel>>,
    /// Members that did not acknowledge their last batch.
    missed: Mutex<BTreeSet<Endpoint>>,
}

impl Metrics {
    /// Sends a batch to the other servers, waiting only for those that acknowledged the previous one.
    pub(super) async fn copy(self: &Arc<Self>, batch: &Batch) {
        let mut awaited = Vec::new();
        for member in self.node.other_endpoints() {
            let missed = self.copies.missed.lock().contains(&member);
            let request = CopyMetricsRequest {
                batch: batch.0.clone(),
                missed,
            };
            let copy = Arc::clone(self).copy_to(member, request);
            if missed {
                roadstead_client::spawn(copy);
            } else {
                awaited.push(copy);
            }
        }
        join_all(awaited).await;
    }

    async fn copy_to(self: Arc<Self>, member: Endpoint, request: CopyMetricsRequest) {
        let had_missed = request.missed;
        let copy = async { self.client(&member).await?.copy_metrics(request).await };
        if let Err(status) = within(COPY_DEADLINE, Box::pin(copy)).await {
            debug!(%member, reason = status.message(), "it takes no metrics");
            self.copies.channels.lock().remove(&member);
            self.copies.missed.lock().insert(member);
        } else if had_missed {
            self.copies.missed.lock().remove(&member);
        }
    }

    /// Fetches missing data from the other servers whenever this one may be behind.
    pub(super) async fn catch_up(&self) {
        sleep(AFTER_START).await;
        loop {
            let mut has_compared = false;
            for member in self.node.other_endpoints() {
                match self.fetch_from(&member).await {
                    Ok(()) => has_compared = true,
                    Err(status) => {
                        debug!(%member, reason = status.message(), "cannot compare metrics");
                    }
                }
            }
            sleep(MIN_SYNC_INTERVAL).await;
            if has_compared {
                tokio::select! {
                    () = self.copies.behind.notified() => {}
                    () = sleep(MAX_SYNC_INTERVAL) => {}
                }
            }
        }
    }

    async fn fetch_from(&self, member: &Endpoint) -> Result<(), Status> {
        let mut client = within(COPY_DEADLINE, Box::pin(self.client(member))).await?;
        let theirs = within(
            PAGE_DEADLINE,
            client.list_metric_windows(ListMetricWindowsRequest {}),
        )
        .await?;
        let (mut wanted, own) = (theirs.into_inner().windows, self.windows().await?);
        wanted.retain(|window| !own.contains(window));
        wanted.sort_by_key(|window| window.start);
        // The newest first: alarms read those.
        while let Some(window) = wanted.pop() {
            let (tier, mut next) = (tier_of(window)?, Some(String::new()));
            while let Some(from) = next {
                let request = ReadMetricWindowRequest {
                    window: Some(window),
                    from,
                };
                let page = within(PAGE_DEADLINE, client.read_metric_window(request))
                    .await?
                    .into_inner();
                next = page.next;
                let imported = self.write(move |store| store.import(tier, &Batch(page.batch)));
                imported.await.map_err(|error| failed(&error))?;
            }
        }
        Ok(())
    }

    async fn windows(&self) -> Result<Vec<MetricWindow>, Status> {
        let windows = self.write(|store| store.settle(now()).and_then(|()| store.windows()));
        let windows = windows.await.map_err(|error| failed(&error))?.into_iter();
        Ok(windows
            .map(|(window, content)| MetricWindow {
                step: window.tier.step,
                start: window.start,
                digest: content.digest,
            })
            .collect())
    }

    async fn client(&self, member: &Endpoint) -> Result<MetricCopiesClient<Channel>, Status> {
        if let Some(channel) = self.copies.channels.lock().get(member) {
            return Ok(MetricCopiesClient::new(channel.clone()));
        }
        let channel = self.node.connect(member).await?;
        self.copies
            .channels
            .lock()
            .insert(member.clone(), channel.clone());
        Ok(MetricCopiesClient::new(channel))
    }
}

#[tonic::async_trait]
impl MetricCopies for Metrics {
    async fn copy_metrics(
        &self,
        request: Request<CopyMetricsRequest>,
    ) -> Result<Response<CopyMetricsResponse>, Status> {
        let request = request.into_inner();
        if request.missed {
            self.copies.behind.notify_one();
        }
        self.keep(Batch(request.batch)).await;
        Ok(Response::new(CopyMetricsResponse {}))
    }

    async fn list_metric_windows(
        &self,
        _: Request<ListMetricWindowsRequest>,
    ) -> Result<Response<ListMetricWindowsResponse>, Status> {
        let windows = self.windows().await?;
        Ok(Response::new(ListMetricWindowsResponse { windows }))
    }

    async fn read_metric_window(
        &self,
        request: Request<ReadMetricWindowRequest>,
    ) -> Result<Response<ReadMetricWindowResponse>, Status> {
        let ReadMetricWindowRequest { window, from } = request.into_inner();
        let window = window.unwrap_or_default();
        let window = Window {
            tier: tier_of(window)?,
            start: window.start,
        };
        let page = self.read(move |store| store.export(window, from)).await;
        let (Batch(batch), next) = page.map_err(|error| failed(&error))?;
        Ok(Response::new(ReadMetricWindowResponse { batch, next }))
    }
}

fn tier_of(window: MetricWindow) -> Result<Tier, Status> {
    Tier::of_step(window.step)
        .ok_or_else(|| Status::invalid_argument(format!("no tier has a step of {} s", window.step)))
}

fn failed(error: &MetricsError) -> Status {
    Status::internal(with_causes(error))
}
