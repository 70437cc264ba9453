//! Starts the reconcile loops when this server becomes the leader, and stops them when it no longer is.

mod flapping;

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::state::Identity;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{info, warn};

use self::flapping::FlapDetector;
use super::Dependencies;
use crate::leader::{LeaderTerm, LeaderTerms};
use crate::raft::log::{Leadership, Log};
use crate::{Config, id, pki};

const FIRST_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// Spawns a task on `tasks` that follows leadership changes until `stop` is cancelled.
pub(crate) fn follow<L: Log>(
    log: &Arc<L>,
    config: &Arc<Config>,
    dependencies: Dependencies,
    tasks: &TaskTracker,
    stop: CancellationToken,
) -> LeaderTerms<L> {
    let (sender, current) = watch::channel(None);
    let (log, config) = (Arc::clone(log), Arc::clone(config));
    let leader_terms = LeaderTerms::new(&log, current);
    let outages = dependencies.outages.clone().observe(Arc::clone(&log));
    tasks.spawn(stop.clone().run_until_cancelled_owned(outages));
    tasks.spawn(async move {
        let mut leadership = log.leadership();
        let mut flapping = FlapDetector::default();
        loop {
            // Count each election once: it appears first as no leader, then as a new leader.
            if !matches!(leadership, Leadership::Elsewhere(None)) && flapping.grows(Instant::now()) {
                warn!(
                    election_timeout = ?config.election_timeout,
                    "the leader keeps changing: servers do not answer each other in time; set a longer election_timeout, the same on each server"
                );
            }
            let next = match &leadership {
                Leadership::Here { term } => {
                    info!(term, "this server leads");
                    leader_term(&log, &config, &dependencies, &leadership, &sender, &stop).await
                }
                Leadership::Elsewhere(leader) => {
                    match leader {
                        Some(leader) => info!(%leader, "another server leads"),
                        None => info!("no leader is known"),
                    }
                    moved(&*log, &leadership, &stop).await
                }
            };
            match next {
                Some(next) => leadership = next,
                None => return,
            }
        }
    });
    leader_terms
}

/// Runs one leader term. Returns the next leadership, or `None` on shutdown.
async fn leader_term<L: Log>(
    log: &Arc<L>,
    config: &Arc<Config>,
    dependencies: &Dependencies,
    leadership: &Leadership,
    current: &watch::Sender<Option<Arc<LeaderTerm>>>,
    stop: &CancellationToken,
) -> Option<Leadership> {
    // Accept no sessions until the control plane has an identity, which sessions distribute, and any restore has
    // finished.
    tokio::select! {
        biased;
        next = moved(&**log, leadership, stop) => return next,
        () = async {
            name_control_plane(&**log, config).await;
            // It fails only when raft has stopped, which `moved` sees too.
            drop(log.watch().wait_for(|state| !state.is_being_restored()).await);
        } => {}
    }
    let leader_term = Arc::new(LeaderTerm::new());
    let loops = TaskTracker::new();
    super::spawn(log, config, &leader_term, dependencies, &loops);
    loops.close();
    current.send_replace(Some(Arc::clone(&leader_term)));
    let next = moved(&**log, leadership, stop).await;
    current.send_replace(None);
    leader_term.ended.cancel();
    loops.wait().await;
    next
}

async fn moved(log: &impl Log, known: &Leadership, stop: &CancellationToken) -> Option<Leadership> {
    tokio::select! {
        biased;
        () = stop.cancelled() => None,
        next = log.leadership_changed(known) => next,
    }
}

const DEFAULT_ACCOUNT: &str = "000000000000";

/// Creates the control plane's identity, unless an earlier leader did.
async fn name_control_plane(log: &impl Log, config: &Config) {
    // No jitter is needed, because only the leader retries.
    let mut pause = FIRST_PAUSE;
    loop {
        let named = async {
            if !log.read().await?.identity.control_plane_id.is_empty() {
                return Ok(());
            }
            let control_plane_id = id::hex32();
            let identity = Identity {
                authority: Some(pki::create_authority(
                    &control_plane_id,
                    config.authority_lifetime,
                )?),
                control_plane_id,
                region: config.region.clone(),
                account: config.account.as_deref().unwrap_or(DEFAULT_ACCOUNT).into(),
                any_region: config.any_region,
                home_region: None,
            };
            // A rejection means that another leader already created the identity.
            drop(log.write(Command::NameControlPlane(identity)).await?);
            Ok::<_, Box<dyn std::error::Error + Send + Sync>>(())
        };
        let Err(error) = named.await else { return };
        warn!(
            error = &*error as &dyn std::error::Error,
            "cannot take over as leader; trying again"
        );
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(MAX_PAUSE);
    }
}
