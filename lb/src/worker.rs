//! Worker threads, each with its own runtime, that accept and serve connections.
//!
//! Each worker has its own `SO_REUSEPORT` socket for every listener, and the kernel distributes clients. If a successor
//! has a different number of workers, a worker may have several sockets or share one. Request state stays on one core,
//! except for the state shared in `target`.

pub(crate) mod listener;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use roadstead_client::tick::Ticks;
use tokio::runtime::LocalRuntime;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;
use tracing::warn;

use crate::handover::Phase;
use crate::shared::{OpenListener, Shared};
pub use listener::BindError;

const TRIM_INTERVAL: Duration = Duration::from_secs(1);

/// How long idle connections stay open after a successor takes over. A client may be sending a request and cannot be
/// told to stop, but that is unlikely after this much idle time.
pub(crate) const HANDOVER_IDLE_GRACE: Duration = Duration::from_secs(5);

/// The equivalent when there is no successor and new clients are waiting. By then, busy clients have received their
/// last response and have no request in transit.
const STOP_IDLE_GRACE: Duration = Duration::from_millis(250);

/// The timeout for a worker command. Workers never block.
const COMMAND_DEADLINE: Duration = Duration::from_secs(10);

/// Why a worker did not carry out a command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WorkerError {
    #[error("cannot open a listener")]
    Bind(#[from] BindError),
    #[error("worker {worker} does not answer")]
    Gone { worker: usize },
}

#[derive(Debug)]
enum Command {
    Open(
        Arc<OpenListener>,
        Vec<TcpListener>,
        oneshot::Sender<Result<(), BindError>>,
    ),
    Pass(oneshot::Sender<Result<(), BindError>>),
}

/// The control loop's handle to a worker. Dropping it closes all listeners and lets in-flight requests finish.
#[derive(Debug)]
pub(crate) struct Worker {
    index: usize,
    commands: mpsc::Sender<Command>,
    thread: JoinHandle<()>,
}

impl Worker {
    /// Starts a thread that waits for listeners to open.
    pub(crate) fn start(shared: Arc<Shared>, index: usize) -> io::Result<Self> {
        let (commands, receiver) = mpsc::channel(1);
        // The runtime cannot move between threads, so its own thread builds it.
        let (fail, failure) = std::sync::mpsc::channel();
        let run = move || match LocalRuntime::new() {
            Ok(runtime) => {
                drop(fail);
                runtime.block_on(work(shared, index, receiver));
            }
            Err(error) => drop(fail.send(error)),
        };
        let thread = std::thread::Builder::new()
            .name(format!("lb-worker-{index}"))
            .spawn(run)?;
        if let Ok(error) = failure.recv() {
            return Err(error);
        }
        Ok(Self {
            index,
            commands,
            thread,
        })
    }

    /// Opens a listener: accepts from these sockets.
    pub(crate) async fn open(
        &self,
        listener: &Arc<OpenListener>,
        sockets: Vec<TcpListener>,
    ) -> Result<(), WorkerError> {
        let (done, answer) = oneshot::channel();
        self.command(Command::Open(Arc::clone(listener), sockets, done), answer)
            .await
    }

    /// Returns once the worker no longer holds any table that was replaced before this call.
    ///
    /// A worker chooses a target without an await, so between two tasks it holds no table.
    pub(crate) async fn pass(&self) -> Result<(), WorkerError> {
        let (done, answer) = oneshot::channel();
        self.command(Command::Pass(done), answer).await
    }

    async fn command(
        &self,
        command: Command,
        answer: oneshot::Receiver<Result<(), BindError>>,
    ) -> Result<(), WorkerError> {
        let gone = WorkerError::Gone { worker: self.index };
        let exchange = async {
            self.commands.send(command).await.ok()?;
            answer.await.ok()
        };
        match timeout(COMMAND_DEADLINE, exchange).await {
            Ok(Some(result)) => Ok(result?),
            Ok(None) | Err(_) => Err(gone),
        }
    }

    /// Stops accepting; returns the thread, which ends with its last request.
    pub(crate) fn stop(self) -> JoinHandle<()> {
        self.thread
    }
}

async fn work(shared: Arc<Shared>, index: usize, mut commands: mpsc::Receiver<Command>) {
    let connections = TaskTracker::new();
    let mut open: Vec<Arc<OpenListener>> = Vec::new();
    let mut trim = Ticks::new(TRIM_INTERVAL);
    loop {
        let command = tokio::select! {
            command = commands.recv() => command,
            () = trim.tick() => {
                trim_pools(&shared, index);
                continue;
            }
        };
        // A failed send means that the caller has stopped waiting.
        match command {
            None => break,
            Some(Command::Pass(done)) => drop(done.send(Ok(()))),
            Some(Command::Open(listener, sockets, done)) => {
                let address = SocketAddr::new(shared.config.bind, listener.port);
                let opened = listener::watch(sockets, address);
                drop(done.send(opened.map(|sockets| {
                    open.retain(|listener| listener.is_open());
                    open.push(Arc::clone(&listener));
                    for socket in sockets {
                        let (shared, listener) = (Arc::clone(&shared), Arc::clone(&listener));
                        let tracker = connections.clone();
                        connections.spawn_local(async move {
                            let _woken = shared.alarm.wake_me(index).await;
                            listener::accept(&socket, &shared, index, &listener, &tracker).await;
                        });
                    }
                })));
            }
        }
    }
    for listener in &open {
        listener.close_soon();
    }
    // Wake HTTP/2 connections, which can send GOAWAY without losing a request.
    shared.alarm.ring();
    connections.close();
    let close_unused = async {
        let config = &shared.config;
        let is_leaving = *shared.phase.borrow() == Phase::Leaving;
        let last_request = if is_leaving {
            HANDOVER_IDLE_GRACE.min(config.handover_timeout)
        } else {
            STOP_IDLE_GRACE.min(config.stop_timeout)
        };
        sleep(last_request).await;
        for listener in &open {
            listener.close();
        }
        shared.alarm.ring();
        std::future::pending::<()>().await;
    };
    let ended = async {
        tokio::select! {
            () = connections.wait() => {}
            () = close_unused => {}
        }
    };
    let has_ended = tokio::select! {
        () = ended => true,
        () = limit(&shared) => false,
    };
    if !has_ended {
        let left = connections.len();
        warn!(
            worker = index,
            left, "closing connections that still have requests in flight"
        );
    }
}

/// Waits out the grace period for in-flight requests, which is longer during a handover than at a stop.
async fn limit(shared: &Shared) {
    let mut phase = shared.phase.clone();
    let config = &shared.config;
    if *phase.borrow() == Phase::Leaving {
        tokio::select! {
            () = sleep(config.handover_timeout) => return,
            Ok(_) = phase.wait_for(|phase| *phase != Phase::Leaving) => {}
        }
    }
    sleep(config.stop_timeout).await;
}

fn trim_pools(shared: &Shared, index: usize) {
    let table = shared.table.load();
    for target in table.groups.iter().flat_map(|group| &group.targets) {
        target.pool().trim(index, shared.config.pool_timeout);
        target.http2_pool().trim(index);
    }
}
