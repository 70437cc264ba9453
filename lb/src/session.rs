//! The control plane session, which receives routing tables and sends reports.
//!
//! A session begins with a complete message in each direction, so messages lost with a connection do not matter. Reports pass through
//! a watch channel, so only the newest pending one is sent, with all counters that have changed since the one before.

mod identity;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::{Backoff, ConnectError, ControlPlane};
use roadstead_proto::counters::Counters;
use roadstead_proto::lb::load_balancer_session_client::LoadBalancerSessionClient;
use roadstead_proto::lb::{NodeReport, Table};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::WatchStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tracing::{info, warn};

pub(crate) use identity::Identity;
pub use identity::{IdentityError, node_id};

const OPEN_DEADLINE: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The message size limit, twice the size of a table with a million targets.
const MAX_BYTES: usize = 256 * 1024 * 1024;

/// Why a session is over.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error("the control plane is unreachable")]
    Connect(#[from] ConnectError),
    #[error("the control plane did not open a session")]
    Slow,
    #[error("the control plane ended the session")]
    Refused(#[from] Status),
    #[error("the control plane closed the session")]
    Closed,
}

/// What the control loop gives the session to send.
#[derive(Debug)]
pub(crate) struct Reports {
    pub(crate) newest: watch::Receiver<NodeReport>,
    pub(crate) counters: Arc<Mutex<Counters>>,
}

/// Keeps a session open until `stop`.
pub(crate) async fn keep(
    control_plane: ControlPlane,
    reports: Reports,
    tables: mpsc::Sender<Table>,
    stop: CancellationToken,
) {
    let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    loop {
        let session = converse(&control_plane, &reports, &tables, &mut backoff);
        let error = tokio::select! {
            () = stop.cancelled() => return,
            error = session => error,
        };
        if let SessionError::Refused(status) = &error
            && control_plane.learn(status)
        {
            backoff.reset();
        }
        warn!(
            error = roadstead_client::with_causes(&error),
            "no session with the control plane; continuing to serve"
        );
        tokio::select! {
            () = stop.cancelled() => return,
            () = sleep(backoff.pause()) => {}
        }
    }
}

async fn converse(
    control_plane: &ControlPlane,
    reports: &Reports,
    tables: &mpsc::Sender<Table>,
    backoff: &mut Backoff,
) -> SessionError {
    let outcome: Result<(), SessionError> = async {
        let channel = control_plane.connect().await?;
        let mut client =
            LoadBalancerSessionClient::new(channel).max_decoding_message_size(MAX_BYTES);
        let takes_changes = Arc::new(AtomicBool::new(false));
        let (counters, may_omit) = (
            Arc::clone(&reports.counters),
            Arc::downgrade(&takes_changes),
        );
        let outgoing = WatchStream::new(reports.newest.clone()).map_while(move |mut report| {
            // The stream of an ended session must not take changes from the next one.
            let needs_all = !may_omit.upgrade()?.load(Relaxed);
            counters.lock().take_changes(&mut report, needs_all);
            Some(report)
        });
        let session = client.session(outgoing);
        let response = timeout(OPEN_DEADLINE, session)
            .await
            .map_err(|_elapsed| SessionError::Slow)?;
        let mut stream = response?.into_inner();
        while let Some(mut table) = stream.message().await? {
            backoff.reset();
            info!(revision = table.revision, "routing table received");
            // These do not affect routing, and must not affect table equality.
            if table.base_revision == 0 {
                control_plane.learn_servers(&std::mem::take(&mut table.servers));
                takes_changes.store(std::mem::take(&mut table.takes_changes), Relaxed);
            }
            if tables.send(table).await.is_err() {
                break; // The control loop has ended, and we are about to be stopped.
            }
        }
        Err(SessionError::Closed)
    }
    .await;
    outcome.err().unwrap_or(SessionError::Closed)
}
