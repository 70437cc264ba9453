//! Raft's own thread. Thousands of sessions may wait for the server's thread at once; a leader whose heartbeats waited with them
//! would be deposed, and the sessions would do the same to the next one.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};

/// For the log, the state machine, and a snapshot that is built while another is read.
const BLOCKING_THREADS: usize = 4;

/// What runs on it ends when this is dropped.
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
        // A task may not wait for a runtime to end.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
