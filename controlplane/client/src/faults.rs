//! Faults that a test injects into a role: a wrong time of day, and a crash at a named point.
//!
//! They exist only with the feature `fault-injection`. A test sets `ROADSTEAD_TEST_FAULTS` to a directory. A file `clock` in it holds
//! the offset in milliseconds. A file with the name of a point triggers that point once, and is deleted.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// Returns the time of day, including a test's offset.
#[must_use]
pub fn system_time() -> SystemTime {
    let offset = file("clock").and_then(|path| std::fs::read_to_string(path).ok()?.parse().ok());
    match offset.unwrap_or(0_i64) {
        ahead @ 0.. => SystemTime::now() + Duration::from_millis(ahead.unsigned_abs()),
        behind => SystemTime::now() - Duration::from_millis(behind.unsigned_abs()),
    }
}

/// Returns whether a test has asked for the fault with this name since the last call.
#[must_use]
pub fn is_triggered(name: &str) -> bool {
    file(name).is_some_and(|path| std::fs::remove_file(path).is_ok())
}

/// Ends the process without any clean-up, if a test has asked for that.
pub fn crash_point(name: &str) {
    if is_triggered(name) {
        tracing::error!(name, "crash point");
        std::process::abort();
    }
}

#[cfg(feature = "fault-injection")]
fn file(name: &str) -> Option<PathBuf> {
    static DIRECTORY: std::sync::LazyLock<Option<PathBuf>> =
        std::sync::LazyLock::new(|| std::env::var_os("ROADSTEAD_TEST_FAULTS").map(PathBuf::from));
    DIRECTORY.as_ref().map(|directory| directory.join(name))
}

#[cfg(not(feature = "fault-injection"))]
fn file(_name: &str) -> Option<PathBuf> {
    None
}
