//! A dedicated thread for raft. Thousands of sessions can queue on the server's thread. If heartbeats queued behind
//! them, the leader would be deposed, and the same load would then depose its successor.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

/// For the log, the state machine, and a snapshot that is built while another is read.
const BLOCKING_THREADS: usize = 4;

/// Dropping this cancels all tasks on the thread.
#[derive(Debug)]
pub(super) struct Thread {
    pub(super) handle: Handle,
    runtime: Option<Runtime>,
}

impl Thread {
    pub(super) fn start() -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .max_blocking_threads(BLOCKING_THREADS)
            .thread_name("raft")
            .enable_all()
            .build()?;
        Ok(Self {
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        })
    }
}

impl Drop for Thread {
    fn drop(&mut self) {
        // An async task must not block on a runtime's shutdown.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
