//! Starts a load balancer, and stops it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use roadstead_client::{ControlPlane, with_causes};
use roadstead_proto::lb::{NodeReport, Table};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{Notify, mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use crate::access_log::{AccessLog, Open, Writer};
use crate::config::{AccessLogFormat, Config};
use crate::control::{ApplyError, Control};
use crate::handover::{Phase, Supervised, turn};
use crate::session::{self, Identity, IdentityError};
use crate::shared::Shared;
use crate::table::TableError;
use crate::table::disk::{self, AppliedTable, Disk};
use crate::table::file::{self, TableFileError};
use crate::trace::Tracer;
use crate::worker::{BindError, Worker, WorkerError};
use crate::{dns, metrics};

/// The `control_plane_id` of tables that come from a file.
const FILE: &str = "file";

/// Where routing tables come from.
#[derive(Debug, Clone)]
pub enum Source {
    /// The control plane. The last table is saved to disk and served while the control plane is unreachable.
    ControlPlane(ControlPlane),
    /// A table file, reloaded on SIGHUP. If the new file is invalid, the previous table stays active.
    File(PathBuf),
}

/// A fatal load balancer error.
#[derive(Debug, thiserror::Error)]
pub enum LbError {
    #[error("cannot open access log {}", .path.display())]
    AccessLog {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot determine this load balancer's identity")]
    Identity(#[from] IdentityError),
    #[error("cannot serve without a table")]
    TableFile(#[from] TableFileError),
    #[error("cannot serve the table")]
    Table(#[from] TableError),
    #[error("cannot serve every listener")]
    Bind(#[from] BindError),
    #[error("cannot serve metrics")]
    Metrics(#[source] BindError),
    #[error("cannot make a client for otlp_endpoint")]
    Traces(#[source] reqwest::Error),
    #[error("cannot start a worker")]
    Start(#[source] io::Error),
    #[error("cannot wait for SIGHUP")]
    Signal(#[source] io::Error),
    #[error("worker {worker} ended unexpectedly")]
    Worker { worker: usize },
    #[error("the predecessor has listeners, but there is no routing table for them")]
    NothingToServe,
}

/// Serves until `stop`, then waits for in-flight requests to finish.
///
/// # Errors
/// Fails only at startup, for example if the table file is invalid, one of its listeners cannot be opened, or the data
/// directory is unusable.
pub async fn run(config: Config, source: Source, stop: CancellationToken) -> Result<(), LbError> {
    run_observed(config, source, watch::Sender::default(), stop).await
}

/// Like `run`, but also publishes every status report to `reports`, even without a control plane.
///
/// A nonzero `table_revision` in a report means that every listener of that table is bound. A report may have only the
/// counters that can have changed.
///
/// # Errors
/// See `run`.
pub async fn run_observed(
    config: Config,
    source: Source,
    reports: watch::Sender<NodeReport>,
    stop: CancellationToken,
) -> Result<(), LbError> {
    let (supervised, _alone) = Supervised::alone(Vec::new());
    run_supervised(config, source, reports, supervised, stop).await
}

/// Like `run_observed`, for a process that takes part in handovers. `supervised` supplies its current phase.
///
/// # Errors
/// See `run`. A successor also fails if it cannot serve everything that its predecessor does.
pub async fn run_supervised(
    config: Config,
    source: Source,
    reports: watch::Sender<NodeReport>,
    supervised: Supervised,
    stop: CancellationToken,
) -> Result<(), LbError> {
    let phase = supervised.phase.clone();
    let is_successor = *phase.borrow() == Phase::Waiting;
    // A successor fails if it cannot open the log, because its predecessor can keep serving with one.
    let open = if is_successor {
        Open::Now
    } else {
        Open::Sometime
    };
    let (log, writer) = config
        .access_log
        .as_deref()
        .map(|path| open_log(path, config.access_log_format, open))
        .transpose()?
        .unzip();
    let reopening = tokio::spawn(keep_reopening(
        log.clone(),
        Arc::clone(&supervised.reopen_log),
    ));
    let _reopening = AbortOnDropHandle::new(reopening);
    let worker_count = config.worker_count();
    let data_dir = config.data_dir.clone();
    let identity = match &source {
        Source::ControlPlane(_) => Identity::load(&data_dir)?,
        Source::File(_) => Identity::passing(),
    };
    let takes_over = is_successor && !supervised.inherited.is_empty();
    let traces = config.traces.as_ref().map(Tracer::start).transpose();
    let (tracer, exporter) = traces.map_err(LbError::Traces)?.unzip();
    let shared = Arc::new(Shared::new(config, log, tracer, phase.clone()));
    if let Some(address) = shared.config.metrics {
        let (shared, stop) = (Arc::clone(&shared), stop.clone());
        match metrics::bind(address) {
            Ok(socket) => drop(tokio::spawn(metrics::serve(socket, shared, stop))),
            // A successor fails, because its predecessor can go on serving with metrics.
            Err(error) if is_successor => return Err(LbError::Metrics(error)),
            Err(error) => {
                tokio::spawn(metrics::serve_later(address, shared, stop, error));
            }
        }
    }
    let workers = (0..worker_count)
        .map(|index| Worker::start(Arc::clone(&shared), index))
        .collect::<Result<Vec<_>, _>>()
        .map_err(LbError::Start)?;
    let newest = watch::Sender::<AppliedTable>::default();
    let (sender, tables) = mpsc::channel(1);
    let to_save = newest.subscribe();
    // A table file is already persistent, so every table counts as saved.
    let (saver, saved) = match source {
        Source::ControlPlane(_) => watch::channel(0),
        Source::File(_) => watch::channel(u64::MAX),
    };
    let mut control = Control::new(
        Arc::clone(&shared),
        workers,
        identity,
        reports,
        Disk { newest, saved },
        supervised,
    );
    let feed = match source {
        Source::ControlPlane(control_plane) => {
            let serves = start_from_disk(&mut control, &data_dir).await;
            if !serves && takes_over {
                return Err(LbError::NothingToServe);
            }
            control.report();
            let session_reports = control.subscribe();
            let stop = stop.clone();
            tokio::spawn(async move {
                if in_turn(phase, &stop).await {
                    // Start saving only now, because the predecessor was still writing to the disk.
                    tokio::spawn(disk::keep_saved(data_dir, to_save, saver));
                    session::keep(control_plane, session_reports, sender, stop).await;
                }
            })
        }
        Source::File(path) => {
            // Before the table is read, so that no signal is missed.
            let hangup = signal(SignalKind::hangup()).map_err(LbError::Signal)?;
            start_from_file(&mut control, &path).await?;
            tokio::spawn(reread(
                path,
                Arc::clone(&shared),
                hangup,
                sender,
                stop.clone(),
            ))
        }
    };
    control.start();
    if let Some(address) = shared.config.dns {
        tokio::spawn(
            stop.clone()
                .run_until_cancelled_owned(dns::serve(address, shared)),
        );
    }
    control.run(tables, &stop).await;
    info!("stopping: waiting for in-flight requests");
    let threads = control.stop();
    let joined = tokio::task::spawn_blocking(move || {
        let ended = threads.into_iter().map(std::thread::JoinHandle::join);
        let panicked = ended.collect::<Vec<_>>().iter().position(Result::is_err);
        if let Some(writer) = writer {
            writer.finish();
        }
        panicked
    });
    let panicked = control.finish(joined).await.unwrap_or(None);
    control.until_saved().await;
    feed.abort();
    if let Some(exporter) = exporter.flatten() {
        exporter.finish().await;
    }
    panicked.map_or(Ok(()), |worker| Err(LbError::Worker { worker }))
}

fn open_log(
    path: &Path,
    format: AccessLogFormat,
    open: Open,
) -> Result<(AccessLog, Writer), LbError> {
    AccessLog::open(path, format, open).map_err(|cause| LbError::AccessLog {
        path: path.to_owned(),
        cause,
    })
}

/// Reopens the access log on each notification.
async fn keep_reopening(log: Option<AccessLog>, signal: Arc<Notify>) {
    loop {
        signal.notified().await;
        if let Some(log) = log.clone() {
            // It blocks while the queue is full.
            tokio::task::spawn_blocking(move || log.reopen());
        }
    }
}

/// Waits until this process may serve. Returns false if it is stopped first.
async fn in_turn(mut phase: watch::Receiver<Phase>, stop: &CancellationToken) -> bool {
    tokio::select! {
        () = stop.cancelled() => false,
        () = turn(&mut phase) => true,
    }
}

/// Applies the last known good table, to serve until the control plane sends one. Returns whether there was a usable
/// table.
async fn start_from_disk(control: &mut Control, data_dir: &Path) -> bool {
    let table = match disk::load(data_dir) {
        Ok(Some(table)) => table,
        Ok(None) => return false,
        Err(error) => {
            warn!(
                error = &error as &dyn std::error::Error,
                "no last known good table"
            );
            return false;
        }
    };
    let revision = table.revision;
    match control.apply(table).await {
        Ok(()) => info!(revision, "serving the last known good routing table"),
        Err(error) => {
            warn!(
                revision,
                error = &error as &dyn std::error::Error,
                "the last known good table is not in force"
            );
            // A port that is in use is retried later, and the rest of the table is applied.
            return matches!(error, ApplyError::Worker(WorkerError::Bind(_)));
        }
    }
    true
}

async fn start_from_file(control: &mut Control, path: &Path) -> Result<(), LbError> {
    let table = stamp(file::load(path)?, 1);
    match control.apply(table).await {
        Ok(()) => Ok(()),
        Err(ApplyError::Table(error)) => Err(error.into()),
        Err(ApplyError::Worker(WorkerError::Bind(error))) => Err(error.into()),
        Err(ApplyError::Worker(WorkerError::Gone { worker })) => Err(LbError::Worker { worker }),
    }
}

async fn reread(
    path: PathBuf,
    shared: Arc<Shared>,
    mut hangup: Signal,
    tables: mpsc::Sender<Table>,
    stop: CancellationToken,
) {
    let mut revision = 1;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = hangup.recv() => {}
        }
        match file::load(&path) {
            Ok(table) => {
                revision += 1;
                shared.trouble.lock().refused = None;
                if tables.send(stamp(table, revision)).await.is_err() {
                    return;
                }
            }
            Err(error) => {
                shared.trouble.lock().refused = Some(with_causes(&error));
                warn!(
                    error = &error as &dyn std::error::Error,
                    "the table file was rejected; keeping the current table"
                );
            }
        }
    }
}

fn stamp(mut table: Table, revision: u64) -> Table {
    table.revision = revision;
    FILE.clone_into(&mut table.control_plane_id);
    table
}
