//! Control loop shutdown: closes listeners and gives in-flight requests time to finish.

use std::time::Instant;

use tokio::pin;
use tokio::time::{interval_at, timeout};
use tracing::warn;

use super::{Control, REPORT_INTERVAL, SAVE_TIMEOUT, sleep_until_some};
use crate::handover::Readiness;
use crate::worker::{HANDOVER_IDLE_GRACE, Worker};

impl Control {
    /// Closes all listeners and returns the worker threads, which exit after their last request.
    pub(crate) fn stop(&mut self) -> Vec<std::thread::JoinHandle<()>> {
        // A socket left open here would queue connections that are never accepted.
        self.open.clear();
        drop(std::mem::take(&mut self.udp_ports));
        self.progress.send_replace(Readiness::default());
        let workers = std::mem::take(&mut self.workers);
        workers.into_iter().map(Worker::stop).collect()
    }

    /// After `stop`, keeps enforcing drain deadlines and reporting busy targets until `ended` resolves. Returns its
    /// output.
    pub(crate) async fn finish<T>(&self, ended: impl Future<Output = T>) -> T {
        pin!(ended);
        // By then, requests that were in transit have arrived.
        let last_begin = self.shared.config.stop_timeout.max(HANDOVER_IDLE_GRACE);
        let mut tick = interval_at((Instant::now() + last_begin).into(), REPORT_INTERVAL);
        loop {
            let deadline = self.registry.next_deadline(Instant::now());
            tokio::select! {
                ended = &mut ended => return ended,
                () = sleep_until_some(deadline) => self.cut_overdue(),
                _ = tick.tick() => {
                    self.progress.send_replace(Readiness {
                        busy: self.registry.close(),
                        ..Readiness::default()
                    });
                }
            }
        }
    }

    /// Waits until the newest table is on disk, for the next process of this node. The wait is short, because the disk may be full.
    pub(crate) async fn until_saved(&mut self) {
        self.save_for_successor();
        let number = self.disk.newest.borrow().number;
        let saved = self.disk.saved.wait_for(|saved| *saved >= number);
        if timeout(SAVE_TIMEOUT, saved).await.is_err() {
            warn!(
                "the newest routing table is not on disk: the next start begins with an older one"
            );
        }
    }
}
