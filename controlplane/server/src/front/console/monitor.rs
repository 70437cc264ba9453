//! Maintains one overview for all tabs, while at least one is subscribed.
//!
//! Health is reevaluated on every state change. Data from other servers or from metrics is polled every few seconds.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::health::{self, HealthObservations, Rows};
use roadstead_proto::console::console_client::ConsoleClient;
use serde::Serialize;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;
use tonic::transport::Channel;

use crate::api::Api;
use crate::api::roadstead::problems;
use crate::blocking::blocking;
use crate::clock;

const BETWEEN_OBSERVATIONS: Duration = Duration::from_secs(3);
/// Longer than an election.
const TIME_TO_CONFIRM: Duration = Duration::from_secs(3);
const MIN_REST: Duration = Duration::from_millis(50);

/// Whether a quorum confirms this server's state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Majority {
    #[default]
    Unknown,
    Present,
    Lost,
}

/// All resources and their health.
#[derive(Debug, Clone, Default)]
pub(super) struct Overview {
    pub(super) rows: Arc<Rows>,
    pub(super) majority: Majority,
}

type Observation = (Majority, Arc<HealthObservations>);

/// State shared by all tabs on this server.
pub(super) struct Monitor {
    pub(super) api: Api,
    /// This server's socket, which forwards calls to the leader.
    pub(super) socket: PathBuf,
    overviews: Mutex<watch::Sender<Option<Overview>>>,
}

impl Monitor {
    pub(super) fn new(api: &Api, socket: &Path) -> Self {
        Self {
            api: api.clone(),
            socket: socket.to_owned(),
            overviews: Mutex::default(),
        }
    }

    /// Connects to the gRPC API that `ctl` uses.
    pub(super) async fn client(&self) -> Result<ConsoleClient<Channel>, Status> {
        crate::own_socket::console(&self.socket).await
    }

    /// Subscribes to the overview, which is `None` until it is first computed.
    pub(super) fn subscribe(self: &Arc<Self>) -> watch::Receiver<Option<Overview>> {
        let mut shared = self.overviews.lock();
        if !shared.is_closed() {
            return shared.subscribe();
        }
        let (overviews, receiver) = watch::channel(None);
        *shared = overviews.clone();
        let monitor = Arc::clone(self);
        roadstead_client::spawn(async move {
            let observations = watch::Sender::default();
            tokio::select! {
                () = overviews.closed() => {}
                () = monitor.judge(observations.subscribe(), &overviews) => {}
                () = Box::pin(monitor.observe(&observations)) => {}
            }
        });
        receiver
    }

    async fn judge(
        &self,
        mut observations: watch::Receiver<Observation>,
        overviews: &watch::Sender<Option<Overview>>,
    ) {
        let mut states = self.api.node.watch();
        loop {
            let (state, began) = (Arc::clone(&states.borrow_and_update()), Instant::now());
            let (majority, observed) = observations.borrow_and_update().clone();
            let rows = blocking(move || {
                let mut rows = health::rows(&state, &observed, clock::now());
                health::add_unacknowledged_runs(&state, &mut rows);
                Arc::new(rows)
            })
            .await;
            overviews.send_replace(Some(Overview { rows, majority }));
            rest(began).await;
            tokio::select! {
                Ok(()) = states.changed() => {}
                _ = observations.changed() => {}
            }
        }
    }

    async fn observe(&self, observations: &watch::Sender<Observation>) {
        loop {
            let majority = match timeout(TIME_TO_CONFIRM, self.api.read()).await {
                Ok(Ok(_)) => Majority::Present,
                Ok(Err(_)) | Err(_) => {
                    // Publish now, because the queries below may block on unreachable servers.
                    observations.send_modify(|(majority, _)| *majority = Majority::Lost);
                    Majority::Lost
                }
            };
            let mut observed = problems::observe(&self.api).await;
            let state = self.api.newest();
            observed.without_room = blocking(move || health::without_room(&state)).await;
            observations.send_replace((majority, Arc::new(observed)));
            sleep(BETWEEN_OBSERVATIONS).await;
        }
    }
}

/// Sleeps at least as long as the last pass took, which limits a constantly changing cluster to half a core.
pub(super) async fn rest(began: Instant) {
    sleep(began.elapsed().max(MIN_REST)).await;
}
