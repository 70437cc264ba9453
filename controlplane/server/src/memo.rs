//! Remembers a report about the newest state, so that an idle cluster does not compute it again every few seconds.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::ClusterState;
use tokio::time::Instant;

use crate::blocking::blocking;

/// A report may also depend on the time, for example through the conditions of a policy.
const MAX_AGE: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct Memo<T>(Mutex<Option<(u64, Instant, T)>>);

impl<T: Clone + Send + 'static> Memo<T> {
    /// Runs `report` on another thread, unless it has recently run for this `version` of the data that it reads.
    pub(crate) async fn get(
        &self,
        state: Arc<ClusterState>,
        version: u64,
        report: impl FnOnce(&ClusterState) -> T + Send + 'static,
    ) -> T {
        if let Some((known, at, value)) = &*self.0.lock()
            && *known == version
            && at.elapsed() < MAX_AGE
        {
            return value.clone();
        }

        let value = blocking(move || report(&state)).await;
        *self.0.lock() = Some((version, Instant::now(), value.clone()));
        value
    }
}
