//! State shared by the control loop and all workers.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};

use crate::access_log::AccessLog;
use crate::addresses::Connections;
use crate::alarm::Alarm;
use crate::clock::Limits;
use crate::config::Config;
use crate::handover::Phase;
use crate::shared_limit::SharedLimit;
use crate::table::{Listener, ListenerIdentity, RoutingTable};
use crate::trace::Tracer;
use crate::trouble::Trouble;
use crate::zones::Zones;

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) config: Config,
    /// Client connection timeouts, derived from `config`.
    pub(crate) limits: Limits,
    pub(crate) table: ArcSwap<RoutingTable>,
    pub(crate) zones: ArcSwap<Zones>,
    pub(crate) alarm: Alarm,
    /// This process's handover phase.
    pub(crate) phase: watch::Receiver<Phase>,
    pub(crate) access_log: Option<AccessLog>,
    pub(crate) tracer: Option<Tracer>,
    /// One permit for each client connection that may still be accepted.
    pub(crate) connections: Arc<Semaphore>,
    pub(crate) by_address: Arc<Connections>,
    /// The number of in-flight requests per worker.
    pub(crate) under_way: Box<[InFlightCounter]>,
    /// Problems that prevent the newest table from being fully applied.
    pub(crate) trouble: Mutex<Trouble>,
    pub(crate) shared_limit: Mutex<SharedLimit>,
    is_withdrawn: AtomicBool,
}

/// A worker's in-flight request count, on its own cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
pub(crate) struct InFlightCounter(AtomicUsize);

impl InFlightCounter {
    /// Increments the count and returns the new value.
    pub(crate) fn begin(&self) -> usize {
        self.0.fetch_add(1, Relaxed) + 1
    }

    pub(crate) fn end(&self) {
        self.0.fetch_sub(1, Relaxed);
    }

    fn count(&self) -> usize {
        self.0.load(Relaxed)
    }
}

impl Shared {
    /// Returns whether clients should move to another node, because this host is about to reboot.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.is_withdrawn.load(Relaxed)
    }

    pub(crate) fn set_withdrawn(&self, is_withdrawn: bool) {
        self.is_withdrawn.store(is_withdrawn, Relaxed);
    }

    /// Returns the per-worker limit on in-flight requests.
    pub(crate) fn most_under_way(&self) -> usize {
        self.config.max_requests.div_ceil(self.under_way.len())
    }

    /// Returns how many client connections are open.
    pub(crate) fn open_connections(&self) -> usize {
        let free = self.connections.available_permits();
        self.config.max_connections.saturating_sub(free)
    }

    pub(crate) fn requests_under_way(&self) -> usize {
        self.under_way.iter().map(InFlightCounter::count).sum()
    }

    pub(crate) fn new(
        config: Config,
        access_log: Option<AccessLog>,
        tracer: Option<Tracer>,
        phase: watch::Receiver<Phase>,
    ) -> Self {
        let connections = Arc::new(Semaphore::new(
            config.max_connections.min(Semaphore::MAX_PERMITS),
        ));
        let by_address = Connections::new(config.max_connections_per_address);
        let workers = config.worker_count();
        Self {
            limits: config.limits(),
            by_address: Arc::new(by_address),
            alarm: Alarm::new(workers),
            under_way: (0..workers).map(|_| InFlightCounter::default()).collect(),
            config,
            table: ArcSwap::from_pointee(RoutingTable::default()),
            zones: ArcSwap::default(),
            phase,
            access_log,
            tracer,
            connections,
            trouble: Mutex::default(),
            shared_limit: Mutex::default(),
            is_withdrawn: AtomicBool::new(false),
        }
    }
}

/// Whether a listener still accepts requests.
enum Listening {
    Open,
    /// Each connection closes after its next response.
    Closing,
    /// Idle connections close too.
    Closed,
}

/// One port, open on every worker. Connections to a shared port are counted for its first listener.
#[derive(Debug)]
pub(crate) struct OpenListener {
    pub(crate) port: u16,
    pub(crate) identity: Arc<ListenerIdentity>,
    listening: AtomicU8,
}

impl OpenListener {
    pub(crate) fn new(listener: &Listener) -> Self {
        Self {
            port: listener.port,
            identity: Arc::clone(&listener.identity),
            listening: AtomicU8::new(Listening::Open as u8),
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.listening.load(Acquire) == Listening::Open as u8
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.listening.load(Acquire) == Listening::Closed as u8
    }

    /// Stops accepting, and closes each connection after its next response.
    ///
    /// Idle connections stay open, because a request that no other process could answer may be in transit. The caller
    /// must ring the alarm.
    pub(crate) fn close_soon(&self) {
        self.listening.fetch_max(Listening::Closing as u8, AcqRel);
    }

    /// Closes the listener and all its unused connections. The caller must ring the alarm.
    pub(crate) fn close(&self) {
        self.listening.fetch_max(Listening::Closed as u8, AcqRel);
    }
}
