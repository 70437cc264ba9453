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
pub(crate) struct Memo<T>(Arc<Mutex<Option<Report<T>>>>);

/// The version that was read, the time, and the result.
type Report<T> = (u64, Instant, T);

impl<T: Clone + Send + 'static> Memo<T> {
    /// Runs `report` on another thread, unless it has recently run for this `version` of the data that it reads.
    /// Concurrent callers wait for one run.
    pub(crate) async fn get(
        &self,
        state: Arc<ClusterState>,
        version: u64,
        report: impl FnOnce(&ClusterState) -> T + Send + 'static,
    ) -> T {
        let memo = Arc::clone(&self.0);
        blocking(move || {
            let mut last = memo.lock();
            if let Some((known, at, value)) = &*last
                && *known == version
                && at.elapsed() < MAX_AGE
            {
                return value.clone();
            }

            let value = report(&state);
            *last = Some((version, Instant::now(), value.clone()));
            value
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[tokio::test]
    async fn concurrent_callers_share_one_run() {
        static RUNS: AtomicUsize = AtomicUsize::new(0);
        let memo = Memo::<usize>::default();
        let get = |version| memo.get(Arc::default(), version, |_| RUNS.fetch_add(1, Relaxed));

        assert_eq!(tokio::join!(get(1), get(1)), (0, 0));
        assert_eq!(get(2).await, 1);
    }
}
