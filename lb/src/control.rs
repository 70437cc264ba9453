//! The control loop: applies routing tables, aborts requests at their deadlines, and reports status.
//!
//! The drain handshake depends on this order:
//!
//! 1. Publish the new table, so that every core sees the new targets.
//! 2. Mark departing targets, so that they get no new requests.
//! 3. Wait for each worker to pass through its loop, so that none holds the old table.
//! 4. Report the revision.
//!
//! A target counts as drained only once the table that drains it is on disk. Otherwise a killed load balancer would
//! restart with the previous table and route to a task that was told to stop. A target also does not count as drained
//! while another process of this node may have requests in flight to it.

mod end;
mod sockets;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roadstead_client::tick::Ticks;
use roadstead_client::with_causes;
use roadstead_proto::counters::Counters;
use roadstead_proto::lb::{NodeReport, Table};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::counts::MAX_RETIRED;
use crate::handover::{Phase, Readiness, Supervised, TargetName, share};
use crate::health::UNPROBED;
use crate::registry::Registry;
use crate::session::{Identity, Reports};
use crate::shared::{OpenListener, Shared};
use crate::table::disk::Disk;
use crate::table::received::ReceivedTable;
use crate::table::{Listener, TableError};
use crate::tls::Keyring;
use crate::traffic::BOUNDS;
use crate::udp::UdpPorts;
use crate::worker::{Worker, WorkerError};
use sockets::{Open, bind, bind_error, by_port, host_addresses};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const ADDRESS_INTERVAL: Duration = Duration::from_secs(5);
const SAVE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a successor waits for each target's first probe. A target whose host is down never responds.
const FIRST_PROBES: Duration = Duration::from_secs(5);

/// Why a table could not be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApplyError {
    #[error("the table cannot be applied")]
    Table(#[from] TableError),
    #[error("the table cannot be applied on every worker")]
    Worker(#[from] WorkerError),
}

/// The state of the control loop.
#[derive(Debug)]
pub(crate) struct Control {
    shared: Arc<Shared>,
    workers: Vec<Worker>,
    registry: Registry,
    keyring: Keyring,
    changed: Arc<Notify>,
    open: BTreeMap<u16, Open>,
    udp_ports: UdpPorts,
    /// Sockets inherited from earlier processes, by port. Kept until the first table is applied.
    inherited: BTreeMap<u16, Vec<Arc<TcpListener>>>,
    /// The newest table. `revision` shows whether it is fully applied.
    table: Option<ReceivedTable>,
    /// A newer table that was not applied.
    refused: Option<ReceivedTable>,
    /// The last revision applied on every worker.
    revision: u64,
    identity: Identity,
    network_namespace: String,
    host_addresses: Vec<String>,
    reports: watch::Sender<NodeReport>,
    counters: Arc<Mutex<Counters>>,
    /// Only a complete report lets the session and the leader forget retired deployments.
    changes_until_complete_report: usize,
    disk: Disk,
    phase: watch::Receiver<Phase>,
    /// The targets to which the predecessor still has requests in flight.
    held: watch::Receiver<Option<BTreeSet<TargetName>>>,
    progress: watch::Sender<Readiness>,
    born: Instant,
    /// When the first table was applied, possibly only in part.
    started: Option<Instant>,
}

impl Control {
    /// Returns a control loop that has no table yet.
    pub(crate) fn new(
        shared: Arc<Shared>,
        workers: Vec<Worker>,
        identity: Identity,
        reports: watch::Sender<NodeReport>,
        disk: Disk,
        supervised: Supervised,
    ) -> Self {
        let changed = Arc::new(Notify::new());
        let (pool_size, zone) = (shared.config.pool_size, shared.config.zone.clone());
        Self {
            registry: Registry::new(workers.len(), pool_size, zone, Arc::clone(&changed)),
            keyring: Keyring::new(),
            workers,
            changed,
            open: BTreeMap::new(),
            udp_ports: UdpPorts::default(),
            inherited: by_port(supervised.inherited, &shared),
            table: None,
            refused: None,
            counters: Arc::default(),
            changes_until_complete_report: 0,
            revision: 0,
            identity,
            network_namespace: roadstead_client::network_namespace(),
            host_addresses: host_addresses(),
            reports,
            disk,
            phase: supervised.phase,
            held: supervised.held,
            progress: supervised.progress,
            born: Instant::now(),
            started: None,
            shared,
        }
    }

    /// Applies new tables and sends reports until `stop`.
    pub(crate) async fn run(
        &mut self,
        mut tables: mpsc::Receiver<Table>,
        stop: &CancellationToken,
    ) {
        let changed = Arc::clone(&self.changed);
        let mut tick = Ticks::new(REPORT_INTERVAL);
        let mut addresses_read_at = Instant::now();
        loop {
            let deadline = self.registry.next_deadline(Instant::now());
            let follows_tables = self.phase.borrow().follows_tables();
            tokio::select! {
                () = stop.cancelled() => return,
                Some(table) = tables.recv(), if follows_tables => self.receive(table).await,
                () = changed.notified() => {}
                Ok(()) = self.disk.saved.changed() => {}
                Ok(()) = self.phase.changed() => {}
                Ok(()) = self.held.changed() => {}
                () = tick.tick() => {
                    self.shared.table.load().forget_idle(Instant::now());
                    if addresses_read_at.elapsed() >= ADDRESS_INTERVAL {
                        self.host_addresses = host_addresses();
                        addresses_read_at = Instant::now();
                    }
                    self.catch_up().await;
                }
                () = sleep_until_some(deadline) => {}
            }
            self.udp_ports.reconcile(&self.shared);
            self.cut_overdue();
            self.report();
        }
    }

    fn cut_overdue(&self) {
        if self.registry.cut_overdue(Instant::now()) {
            self.shared.alarm.ring();
        }
    }

    /// Completes startup and closes unused inherited sockets. Call after trying to apply the first table, if there is
    /// one.
    pub(crate) fn start(&mut self) {
        self.inherited.clear();
        self.started = Some(Instant::now());
        self.report();
    }

    pub(crate) fn subscribe(&self) -> Reports {
        Reports {
            newest: self.reports.subscribe(),
            counters: Arc::clone(&self.counters),
        }
    }

    /// Reports the current state.
    pub(crate) fn report(&mut self) {
        let phase = *self.phase.borrow();
        if phase == Phase::HandingOver {
            self.save_for_successor();
        }
        let saved = *self.disk.saved.borrow();
        let held = self.held.borrow();
        // Another process of this node may not know that a target is draining. Once it stops starting requests, it
        // reports which targets it still uses.
        let drains = |target: &TargetName| match &*held {
            _ if phase.is_alone() => true,
            Some(held) if phase == Phase::Joined => !held.contains(target),
            Some(_) | None => false,
        };
        let table = self.shared.table.load();
        let mut report = NodeReport {
            node_id: self.identity.node_id.clone(),
            incarnation: self.identity.incarnation.clone(),
            table_revision: self.revision,
            targets: self.registry.report(Instant::now(), saved, drains),
            bucket_bounds: BOUNDS.to_vec(),
            addresses: self.shared.zones.load().report(),
            trouble: self.shared.trouble.lock().to_string(),
            warning: self.shared.shared_limit.lock().warning(Instant::now()),
            network_namespace: self.network_namespace.clone(),
            host_addresses: self.host_addresses.clone(),
            bind: self.shared.config.bind.to_string(),
            shares_ports: true,
            enforces_tls_policies: true,
            availability_zone: self.shared.config.zone.clone(),
            uptime_milliseconds: u64::try_from(self.born.elapsed().as_millis()).unwrap_or(u64::MAX),
            takes_changes: true,
            takes_route_changes: true,
            ..NodeReport::default()
        };

        if self.changes_until_complete_report == 0 {
            self.changes_until_complete_report = MAX_RETIRED;
            self.registry.add_all_counters(&mut report, &table);
        } else {
            self.registry
                .add_active_counters(&mut report, &table, Instant::now());
        }
        self.counters.lock().update(&report);

        let probed = || {
            report
                .targets
                .iter()
                .all(|target| target.reason != UNPROBED)
        };
        let ready = self.started.is_some_and(|started| {
            phase != Phase::Waiting || started.elapsed() >= FIRST_PROBES || probed()
        });
        self.reports.send_replace(report);
        self.progress.send_replace(Readiness {
            phase,
            ready,
            saved: self.disk.newest.borrow().number <= saved,
            sockets: self.sockets(),
            busy: None,
        });
    }

    fn sockets(&self) -> Vec<Arc<TcpListener>> {
        let sockets = self.open.values().flat_map(|open| &open.sockets);
        sockets.map(Arc::clone).collect()
    }

    /// Retries the current table if it is not fully applied.
    async fn catch_up(&mut self) {
        let wanted = self.table.as_ref().map(ReceivedTable::revision);
        if !self.phase.borrow().follows_tables() || wanted.is_none_or(|it| it == self.revision) {
            return;
        }
        let before = self.shared.trouble.lock().clone();
        let enforced = self.enforce().await;
        // Logs a failure only when it changes, not once a second.
        let is_news = before != *self.shared.trouble.lock();
        match enforced {
            Ok(()) => info!(revision = self.revision, "routing table in force after all"),
            Err(error) if is_news => {
                let error = &error as &dyn std::error::Error;
                warn!(error, "routing table still not in force");
            }
            Err(_known) => {}
        }
    }

    /// Opens and closes the workers' listeners to match the table, then marks its revision as applied.
    async fn enforce(&mut self) -> Result<(), WorkerError> {
        let table = self.shared.table.load_full();
        // The first listener of each port opens its sockets.
        let mut listeners: BTreeMap<u16, &Listener> = BTreeMap::new();
        for listener in table.listeners.iter() {
            listeners
                .entry(listener.port)
                .or_insert(Arc::as_ref(listener));
        }
        let is_another = |port: &u16, open: &mut Open| {
            listeners
                .get(port)
                .is_none_or(|first| first.identity.arn != open.listener.identity.arn)
        };
        let closing: Vec<_> = self.open.extract_if(.., is_another).collect();
        for (port, open) in &closing {
            if open.is_shared && listeners.contains_key(port) {
                // Its connections include those of the listeners that remain.
                open.listener.close_soon();
            } else {
                open.listener.close();
            }
            if listeners.contains_key(port) {
                // A new listener reuses the port of a removed one. It inherits the sockets and their pending
                // connections.
                self.inherited.insert(*port, open.sockets.clone());
            }
        }
        if !closing.is_empty() {
            self.shared.alarm.ring();
        }
        // Release the sockets, so that they do not outlive their listeners.
        drop(closing);
        let mut failure = None;
        let mut closed = BTreeMap::new();
        for listener in listeners.values() {
            if let Some(open) = self.open.get_mut(&listener.port) {
                open.is_shared = table.shared_ports.contains_key(&listener.port);
            } else if let Err(error) = self.open(listener).await {
                closed.insert(listener.port, with_causes(&error));
                failure.get_or_insert(error);
            }
        }
        self.shared.trouble.lock().closed = closed;
        if self.started.is_some() {
            // Drops the sockets kept for a listener that left the table before it could be opened.
            self.inherited
                .retain(|port, _| listeners.contains_key(port));
        }
        for worker in &self.workers {
            worker.pass().await?;
        }
        if let Some(error) = failure {
            return Err(error);
        }
        self.revision = self.table.as_ref().map_or(0, ReceivedTable::revision);
        Ok(())
    }

    /// Opens a listener on every worker, or on none.
    async fn open(&mut self, listener: &Listener) -> Result<(), WorkerError> {
        let port = listener.port;
        let inherited = self.inherited.get(&port).cloned();
        let taken_over = inherited.is_some();
        let sockets = match inherited {
            Some(sockets) => sockets,
            // Never add to or close inherited sockets. A socket held by only one process would lose its pending
            // connections if that process exited.
            None => bind(&self.shared, port, self.workers.len())?,
        };
        let opened = Arc::new(OpenListener::new(listener));
        let shares = share(sockets.len(), self.workers.len());
        for (worker, share) in self.workers.iter().zip(shares) {
            let own = share.into_iter().map(|index| sockets[index].try_clone());
            let result = match own.collect() {
                Ok(own) => worker.open(&opened, own).await,
                Err(cause) => Err(bind_error(&self.shared, port, cause).into()),
            };
            if let Err(error) = result {
                opened.close();
                self.shared.alarm.ring();
                return Err(error);
            }
        }
        info!(port, taken_over, "listening");
        self.inherited.remove(&port);
        self.open.insert(
            port,
            Open {
                listener: opened,
                is_shared: self.shared.table.load().shared_ports.contains_key(&port),
                sockets,
            },
        );
        Ok(())
    }
}

async fn sleep_until_some(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline.into()).await,
        None => std::future::pending().await,
    }
}
