//! The only place where the control plane reads the time of day.

mod jumps;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use roadstead_client::durable;
use roadstead_core::Timestamp;
use tracing::warn;

use crate::blocking::blocking;
use jumps::Jumps;

const FILE: &str = "clock.json";
const SAVE_INTERVAL: Duration = Duration::from_mins(10);

static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);
static JUMPS: LazyLock<Mutex<Jumps>> = LazyLock::new(Mutex::default);

/// Returns the time now. A clock before 1970 counts as 1970.
pub(crate) fn now() -> Timestamp {
    #[cfg(feature = "simulation")]
    if let Some(now) = crate::seeded::now() {
        return now;
    }
    let since = system_time()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    Timestamp(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

/// Returns the wall-clock time, for values that users or other programs compare with their own clocks.
pub(crate) fn system_time() -> SystemTime {
    roadstead_client::faults::system_time()
}

/// Returns the time for decisions that destroy data. It does not follow a forward jump of more than a day.
///
/// Use [`now`] for timestamps, and for credentials, which must not outlive their time.
pub(crate) fn now_for_expiry() -> Timestamp {
    #[cfg(feature = "simulation")]
    if let Some(now) = crate::seeded::now() {
        return now;
    }
    JUMPS.lock().filter(now(), STARTED.elapsed())
}

/// Loads the last time that this server saw, because a clock is most often wrong after a reboot.
pub(crate) fn load(data_dir: &Path) {
    let stored = std::fs::read(data_dir.join(FILE)).ok();
    if let Some(jumps) = stored.and_then(|text| serde_json::from_slice(&text).ok()) {
        *JUMPS.lock() = jumps;
    }
}

/// Saves the time for [`load`], for as long as it is polled.
pub(crate) async fn save_regularly(data_dir: PathBuf) {
    loop {
        let expiry = now_for_expiry();
        let hours_behind = now().since(expiry).as_secs() / 3600;
        if hours_behind > 0 {
            warn!(
                hours_behind,
                "the clock has jumped ahead, or the server was off for days; data expires late until the server has caught up"
            );
        }
        let (path, jumps) = (data_dir.join(FILE), *JUMPS.lock());
        let save =
            move || durable::replace_with(&path, |file| Ok(serde_json::to_writer(file, &jumps)?));
        if let Err(error) = blocking(save).await {
            warn!(%error, "cannot save the time");
        }
        tokio::time::sleep(SAVE_INTERVAL).await;
    }
}
