//! The Tokio runtime for commands and roles.

use std::future::Future;
use std::time::Duration;

use tokio::runtime::Builder;

use crate::error::Error;

/// Size of the blocking pool, which runs file system calls. More threads would only contend for the same disk.
const BLOCKING_THREADS: usize = 16;
/// How long shutdown waits for outstanding file system calls.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a future to completion on the current thread.
///
/// # Errors
/// Fails if the runtime cannot be created or the future fails.
pub fn block_on<T>(future: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    roadstead_client::tick::align();
    let runtime = Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS)
        .build()
        .map_err(|error| anyhow::Error::from(error).context("cannot start the runtime"))?;
    let outcome = runtime.block_on(future);
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    outcome
}
