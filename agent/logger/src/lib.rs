//! The process that writes a container's log, and the format of its files.
//!
//! Every container has a logger, and starting all of `ctl` for it costs 2 MiB of relocated data. `agent/build.rs` therefore also
//! compiles this crate into a small executable, which the agent carries and installs.

mod line;
mod process;
pub mod spool;
mod system;
mod writer;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

pub use process::container_logger;
pub use writer::Writer;

/// The names of the current and the rotated log file.
pub const FILE: &str = "log";
pub const OLD_FILE: &str = "log.1";
/// A log has two files once its lines are delivered.
pub const MAX_LOG_SIZE: u64 = 2 * writer::MAX_FILE_BYTES;

/// Runs `PROGRAM container-logger DIRECTORY`. Without arguments it does nothing, which proves that the host can execute it.
pub fn main() -> ExitCode {
    let directory = std::env::args_os().nth(2);
    if let Some(Err(error)) = directory.map(|directory| container_logger(directory.as_ref())) {
        drop(writeln!(io::stderr(), "{error}"));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Returns the milliseconds since the epoch.
#[must_use]
pub fn now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(0))
}
