//! Hands a node's listening sockets from a running load balancer process to its successor.
//!
//! The successor starts accepting once it has applied its table and probed its targets, and the predecessor has
//! yielded.
//!
//! `cli/roles/src/handover.rs` starts the processes. It directs each through `Phase` and observes it through
//! `Readiness`. Every message carries the complete state, so a late message is harmless.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::sync::Arc;

use tokio::sync::{Notify, watch};

/// A process's role during a handover.
//
//   predecessor   Alone ──► HandingOver ──────────► Leaving ──► exit
//                   ▲            │ the successor        │
//                   └────────────┘ failed               │ phases change one process at a time, so that
//   successor     Waiting ──────────────────────────► Joined ──► Alone     one of them is always serving
//   predecessor                                 Leaving ──► Ending ──► exit, if it is told to stop meanwhile
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Phase {
    /// The predecessor is serving. This process is starting up, accepts no connections and has no session.
    Waiting,
    /// This process is serving. Targets do not count as drained until the predecessor finishes its requests to them.
    Joined,
    /// There is no other process.
    #[default]
    Alone,
    /// This process is still serving, with the table and sockets that the successor was given.
    HandingOver,
    /// The successor is serving. Each connection here may finish its current request, or one already in transit.
    Leaving,
    /// Like `Leaving`, but told to stop: requests that do not finish soon are aborted.
    Ending,
}

impl Phase {
    /// Returns whether connections are accepted, and a session kept.
    #[must_use]
    pub fn serves(self) -> bool {
        match self {
            Self::Joined | Self::Alone | Self::HandingOver => true,
            Self::Waiting | Self::Leaving | Self::Ending => false,
        }
    }

    /// Returns whether new tables may be applied. They may not while a successor reads the table on disk, because it
    /// would miss newly opened listeners and newly drained targets.
    pub(crate) fn follows_tables(self) -> bool {
        match self {
            Self::Joined | Self::Alone => true,
            Self::Waiting | Self::HandingOver | Self::Leaving | Self::Ending => false,
        }
    }

    /// Returns whether this process sees all of the node's in-flight requests.
    pub(crate) fn is_alone(self) -> bool {
        self == Self::Alone
    }
}

/// A load balancer's status, as reported to its supervisor.
#[derive(Debug, Clone, Default)]
pub struct Readiness {
    /// The most recently acknowledged phase.
    pub phase: Phase,
    /// Serving or ready to serve: every listener that can be opened is open, and a successor has probed its targets.
    pub ready: bool,
    /// The newest table is saved where a successor can load it.
    pub saved: bool,
    /// All listening sockets. The kernel assigns connections even to a socket that no process accepts from, so hold one
    /// only until a process can take it over.
    pub sockets: Vec<Arc<TcpListener>>,
    /// The targets with in-flight requests, once a predecessor has stopped starting new ones.
    pub busy: Option<BTreeSet<TargetName>>,
}

/// A target group's ARN and a target's id there.
pub type TargetName = (String, String);

/// A load balancer's end of the link to its supervisor.
#[derive(Debug)]
pub struct Supervised {
    pub(crate) phase: watch::Receiver<Phase>,
    pub(crate) progress: watch::Sender<Readiness>,
    pub(crate) inherited: Vec<TcpListener>,
    pub(crate) reopen_log: Arc<Notify>,
    /// The targets to which the predecessor still has requests in flight, or `None` if unknown.
    pub(crate) held: watch::Receiver<Option<BTreeSet<TargetName>>>,
}

/// The supervisor's end of the link, for the code that starts load balancers.
#[derive(Debug)]
pub struct Supervisor {
    phase: watch::Sender<Phase>,
    progress: watch::Receiver<Readiness>,
    reopen_log: Arc<Notify>,
    held: watch::Sender<Option<BTreeSet<TargetName>>>,
}

impl Supervised {
    /// Creates both ends for a load balancer with no running predecessor. `kept` holds any listening sockets that
    /// outlived the predecessor.
    #[must_use]
    pub fn alone(kept: Vec<TcpListener>) -> (Self, Supervisor) {
        Self::new(Phase::Alone, kept)
    }

    /// Returns both ends for a successor that gets the listening sockets of its predecessor. Their addresses tell them apart.
    #[must_use]
    pub fn after(inherited: Vec<TcpListener>) -> (Self, Supervisor) {
        Self::new(Phase::Waiting, inherited)
    }

    fn new(first: Phase, inherited: Vec<TcpListener>) -> (Self, Supervisor) {
        let (phase, phases) = watch::channel(first);
        let (sender, progress) = watch::channel(Readiness {
            phase: first,
            ..Readiness::default()
        });
        let (holds, held) = watch::channel(None);
        let supervised = Self {
            phase: phases,
            progress: sender,
            inherited,
            reopen_log: Arc::default(),
            held,
        };
        let supervisor = Supervisor {
            phase,
            progress,
            reopen_log: Arc::clone(&supervised.reopen_log),
            held: holds,
        };
        (supervised, supervisor)
    }
}

impl Supervisor {
    /// Moves the load balancer to `phase`.
    pub fn enter(&self, phase: Phase) {
        self.phase.send_replace(phase);
    }

    /// Sets the targets that the predecessor still uses after it has stopped starting requests, or `None` if unknown.
    pub fn set_predecessor_targets(&self, requests: Option<BTreeSet<TargetName>>) {
        self.held.send_replace(requests);
    }

    /// Returns a function that reopens the access log after rotation.
    pub fn log_opener(&self) -> impl Fn() + Send + 'static {
        let reopen_log = Arc::clone(&self.reopen_log);
        move || reopen_log.notify_one()
    }

    /// Waits until `so_far` is true. Returns `None` if the load balancer exits first.
    pub async fn until(&mut self, so_far: impl Fn(&Readiness) -> bool) -> Option<Readiness> {
        let progress = self.progress.wait_for(|progress| so_far(progress)).await;
        Some(progress.ok()?.clone())
    }

    /// Waits for a status change. Returns `None` if the load balancer exits first.
    pub async fn changed(&mut self) -> Option<Readiness> {
        self.progress.changed().await.ok()?;
        Some(self.progress.borrow_and_update().clone())
    }
}

/// Waits until this load balancer serves, or until its supervisor is gone and no other phase can come.
pub(crate) async fn turn(phase: &mut watch::Receiver<Phase>) {
    phase.wait_for(|phase| phase.serves()).await.ok();
}

/// Assigns a port's sockets to workers. Requires at least one socket.
///
/// Every worker gets at least one socket. Every socket gets at least one worker, or its connections would never be
/// accepted.
pub(crate) fn share(sockets: usize, workers: usize) -> Vec<Vec<usize>> {
    (0..workers)
        .map(|worker| {
            if worker < sockets {
                (worker..sockets).step_by(workers).collect()
            } else {
                vec![worker % sockets]
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_worker_has_its_own_socket_where_the_numbers_are_equal() {
        assert_eq!(share(3, 3), [[0], [1], [2]]);
    }

    #[test]
    fn no_socket_and_no_worker_is_left_out_where_the_numbers_differ() {
        assert_eq!(share(5, 2), [vec![0, 2, 4], vec![1, 3]]);
        assert_eq!(share(2, 3), [[0], [1], [0]]);
        for (sockets, workers) in (1..9).flat_map(|n| (1..9).map(move |m| (n, m))) {
            let shares = share(sockets, workers);
            assert_eq!(shares.len(), workers);
            assert!(shares.iter().all(|share| !share.is_empty()));
            let served: BTreeSet<usize> = shares.into_iter().flatten().collect();
            assert_eq!(served, (0..sockets).collect());
        }
    }

    #[test]
    fn of_two_that_are_one_node_only_one_serves_and_none_lets_a_drain_end() {
        for (predecessor, successor) in [
            (Phase::HandingOver, Phase::Waiting),
            (Phase::Leaving, Phase::Joined),
            (Phase::Ending, Phase::Joined),
        ] {
            assert_ne!(predecessor.serves(), successor.serves());
            assert!(!predecessor.is_alone() && !successor.is_alone());
        }
    }
}
