//! Zero-downtime handover from a load balancer process to its successor.
//!
//! ```text
//! predecessor                              successor
//! SIGUSR2: freezes the routing table
//! spawns it with sockets and lock   ────►  opens the table's listeners, probes targets
//!                                   ◄────  READY
//! GO                                ────►  accepts connections, opens its session
//! tells systemd, then the successor        holds all drains open
//! stops accepting, finishes requests
//! reports its busy targets          ────►  lets drains of all other targets finish
//! exits: the link closes            ────►  serves alone
//! ```
//!
//! Without a handover, an upgrade would refuse connections during the restart, and cut off WebSockets and long
//! responses.
//!
//! GO is the commit point. If anything fails before it, the predecessor keeps serving.

mod busy;
mod departure;
mod inheritance;
mod successor;

use std::io;
use std::net::TcpListener;
use std::process::ExitStatus;
use std::time::Duration;

use roadstead_lb::{Phase, Readiness, Supervised, Supervisor};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::data_dir::Claim;
use super::systemd::{self, Store};
use busy::hear;
use departure::Departure;
pub(super) use departure::Limits;
pub(super) use inheritance::{Inheritance, Predecessor};
use successor::Successor;

/// The handshake bytes sent over the link. They must match those of the previous release.
const READY: [u8; 2] = *b"RH";
const GO: u8 = b'G';
/// How long a successor may take to be ready.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason that a handover failed. This process keeps serving.
#[derive(Debug, thiserror::Error)]
pub(super) enum HandoverError {
    #[error("the newest routing table was not saved to disk within {} s, so a successor cannot read it", READY_TIMEOUT.as_secs())]
    Unsaved,
    #[error("cannot start {program} as the successor")]
    Start {
        program: String,
        #[source]
        cause: io::Error,
    },
    #[error("the successor ended with {0}; see its log for the reason")]
    Ended(ExitStatus),
    #[error("the successor closed its link but did not exit")]
    Silent,
    #[error("the successor was not ready within {} s", READY_TIMEOUT.as_secs())]
    Slow,
    #[error("cannot tell the successor to start serving")]
    Go(#[source] io::Error),
    #[error("this process is stopping")]
    Stopping,
}

/// The reason that a successor could not take over.
#[derive(Debug, thiserror::Error)]
pub(super) enum TakeoverError {
    #[error("cannot wait for SIGUSR2, SIGUSR1 and SIGHUP")]
    Signal(#[source] io::Error),
    #[error("cannot use the link to the predecessor")]
    Link(#[source] io::Error),
    #[error("the predecessor did not hand over")]
    Refused(#[source] io::Error),
}

/// Manages this process's takeover from its predecessor and its handover to a successor.
#[derive(Debug)]
pub(super) struct Handover {
    handle: Supervisor,
    handover_signal: Signal,
    claim: Option<Claim>,
    predecessor: Option<UnixStream>,
    store: Store,
    limits: Limits,
    stop: CancellationToken,
}

impl Handover {
    /// Returns the handover and the load balancer's `Supervised` handle. `kept` holds the sockets that systemd stored
    /// for earlier processes. After this call, SIGUSR2, SIGUSR1 and SIGHUP no longer terminate the process.
    ///
    /// # Errors
    /// Fails if a signal handler or the link cannot be registered.
    pub(super) fn new(
        claim: Option<Claim>,
        predecessor: Option<Predecessor>,
        (store, kept): (Store, Vec<TcpListener>),
        limits: Limits,
        stop: CancellationToken,
    ) -> Result<(Self, Supervised), TakeoverError> {
        let listen = |kind| signal(kind).map_err(TakeoverError::Signal);
        let handover_signal = listen(SignalKind::user_defined2())?;
        // Reopen the log on these signals, as nginx does and logrotate expects.
        let mut log_moved = [
            listen(SignalKind::hangup())?,
            listen(SignalKind::user_defined1())?,
        ];
        let (predecessor, store, (supervised, handle)) = match predecessor {
            None => (None, store, Supervised::alone(kept)),
            Some(Predecessor { link, sockets }) => {
                let link = watched(link).map_err(TakeoverError::Link)?;
                let store = Store::after(&sockets);
                (Some(link), store, Supervised::after(sockets))
            }
        };
        let open_log = handle.log_opener();
        // Runs until the process exits, in every handover phase.
        roadstead_client::spawn(async move {
            loop {
                either(&mut log_moved).await;
                open_log();
            }
        });
        let handover = Self {
            handle,
            handover_signal,
            claim,
            predecessor,
            store,
            limits,
            stop,
        };
        Ok((handover, supervised))
    }

    /// Takes over from any predecessor, then handles handover requests until this load balancer stops.
    ///
    /// Hold the returned data directory claim until the load balancer has finished. The successor treats this process's
    /// exit as the end of its requests.
    ///
    /// # Errors
    /// Fails, and stops this load balancer, if the predecessor keeps serving.
    pub(super) async fn keep(mut self) -> Result<Option<Claim>, TakeoverError> {
        match self.predecessor.take() {
            None => {
                if let Some(progress) = self.handle.until(|progress| progress.ready).await {
                    self.keep_sockets(&progress);
                    systemd::ready();
                }
            }
            Some(link) => {
                if let Err(error) = self.take_over(link).await {
                    self.stop.cancel();
                    return Err(error);
                }
            }
        }
        loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return Ok(self.claim),
                _ = self.handover_signal.recv() => {}

                Some(progress) = self.handle.changed() => {
                    self.keep_sockets(&progress);
                    continue;
                }
            }
            match self.hand_over().await {
                Ok(successor) => {
                    info!(successor = successor.pid(), "handed over");
                    self.handle.enter(Phase::Leaving);
                    self.stop.cancel();
                    self.name(successor.pid());
                    let departure = Departure {
                        successor,
                        handle: self.handle,
                        handover_signal: self.handover_signal,
                        ended: [
                            signal(SignalKind::terminate()).map_err(TakeoverError::Signal)?,
                            signal(SignalKind::interrupt()).map_err(TakeoverError::Signal)?,
                        ],
                        limits: self.limits,
                    };
                    roadstead_client::spawn(departure.take());
                    return Ok(self.claim);
                }
                Err(error) => {
                    warn!(
                        error = &error as &dyn std::error::Error,
                        "not handed over; continuing to serve"
                    );
                    self.handle.enter(Phase::Alone);
                    // Wait, or the next handover could mistake this one's state for its own.
                    let alone = |progress: &Readiness| progress.phase == Phase::Alone;
                    self.handle.until(alone).await;
                }
            }
        }
    }

    async fn take_over(&mut self, mut link: UnixStream) -> Result<(), TakeoverError> {
        if self.handle.until(|progress| progress.ready).await.is_none() {
            // The load balancer has already reported the error.
            return Ok(());
        }
        let response = async {
            link.write_all(&READY).await?;
            link.read_u8().await
        };
        let response = tokio::select! {
            // Exiting closes the link, which tells the predecessor to keep serving.
            () = self.stop.cancelled() => return Ok(()),
            response = response => response,
        };
        match response {
            Ok(GO) => {}
            Ok(other) => {
                let error = io::Error::other(format!("it says {other}"));
                return Err(TakeoverError::Refused(error));
            }
            Err(error) => return Err(TakeoverError::Refused(error)),
        }
        self.handle.enter(Phase::Joined);
        info!("taken over; the predecessor is finishing its requests");
        let (sender, mut words) = mpsc::channel(1);
        roadstead_client::spawn(hear(link, sender));
        // The predecessor's first message means that systemd now treats this as the main process.
        let mut is_main = false;
        loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return Ok(()),
                word = words.recv() => match word {
                    Some(word) => {
                        is_main = true;
                        self.handle.set_predecessor_targets(word.busy);
                    }
                    None => break,
                },
                Some(progress) = self.handle.changed(), if is_main => self.keep_sockets(&progress),
            }
        }
        info!("the predecessor has ended");
        self.handle.enter(Phase::Alone);
        Ok(())
    }

    /// Stores the listening sockets with systemd, but only while this process is serving.
    fn keep_sockets(&mut self, progress: &Readiness) {
        if progress.phase.serves() && progress.ready {
            self.store.keep(&progress.sockets);
        }
    }

    /// Starts a successor and tells it to serve. On error, no successor is left running.
    async fn hand_over(&mut self) -> Result<Successor, HandoverError> {
        info!("handing over to a successor");
        let deadline = Instant::now() + READY_TIMEOUT;
        self.handle.enter(Phase::HandingOver);
        let frozen = self
            .handle
            .until(|progress| progress.phase == Phase::HandingOver && progress.saved);
        let progress = tokio::select! {
            () = self.stop.cancelled() => return Err(HandoverError::Stopping),
            frozen = timeout_at(deadline, frozen) => frozen.map_err(|_elapsed| HandoverError::Unsaved)?,
        };
        let progress = progress.ok_or(HandoverError::Stopping)?;
        let lock = self.claim.as_ref().map(Claim::lock);
        let mut successor = Successor::start(lock, &progress.sockets)?;
        // Release the socket references, or the sockets would outlive their listeners.
        drop(progress);
        let ready = tokio::select! {
            () = self.stop.cancelled() => Err(HandoverError::Stopping),
            ready = timeout_at(deadline, successor.ready()) => ready.unwrap_or(Err(HandoverError::Slow)),
        };
        match ready.and_then(|()| successor.go().map_err(HandoverError::Go)) {
            Ok(()) => Ok(successor),
            Err(error) => {
                if let Err(error) = successor.end().await {
                    let error = &error as &dyn std::error::Error;
                    warn!(error, "cannot wait for the successor to exit");
                }
                Err(error)
            }
        }
    }

    /// Records `pid` as the main process and data directory owner. systemd must be told before this process exits.
    fn name(&self, pid: u32) {
        systemd::main_process(pid);
        if let Some(claim) = &self.claim
            && let Err(error) = claim.name_owner(pid)
        {
            warn!(
                error = &error as &dyn std::error::Error,
                "cannot record the owner of the data directory"
            );
        }
    }
}

async fn either(signals: &mut [Signal; 2]) {
    let [one, other] = signals;
    tokio::select! {
        _ = one.recv() => {}
        _ = other.recv() => {}
    }
}

fn watched(link: std::os::unix::net::UnixStream) -> io::Result<UnixStream> {
    link.set_nonblocking(true)?;
    UnixStream::from_std(link)
}
