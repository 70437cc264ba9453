//! Compacts the log on request, for entries that must not stay on disk.

use std::error::Error;
use std::time::Duration;

use super::Node;

const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);

impl Node {
    /// Writes a snapshot that contains every acknowledged write, and starts to delete the log entries that it covers.
    pub(crate) async fn compact(&self) -> Result<(), Box<dyn Error + Send + Sync>> {
        self.read().await?;
        let (_, index) = self.progress();
        self.raft.trigger().snapshot().await?;
        self.raft
            .wait(Some(SNAPSHOT_TIMEOUT))
            .metrics(
                move |metrics| metrics.snapshot.is_some_and(|end| end.index >= index),
                "snapshot",
            )
            .await?;
        self.raft.trigger().purge_log(index).await?;
        Ok(())
    }
}
