//! Decides when to send a heartbeat.

use std::time::Duration;

use roadstead_client::proto::agent::NetworkReport;
use roadstead_client::tick::Ticks;
use tokio::sync::watch;

const INTERVAL: Duration = Duration::from_millis(500);

/// A heartbeat is due periodically, and as soon as a network view is applied, because stopping tasks wait for that report.
#[derive(Debug)]
pub(super) struct Heartbeats {
    ticks: Ticks,
    reports: watch::Receiver<NetworkReport>,
    /// The time of the view that the last heartbeat has confirmed.
    confirmed: Option<i64>,
}

impl Heartbeats {
    pub(super) fn new(reports: watch::Receiver<NetworkReport>) -> Self {
        Self {
            ticks: Ticks::new(INTERVAL),
            reports,
            confirmed: None,
        }
    }

    /// This is cancel safe.
    pub(super) async fn due(&mut self) {
        let confirmed = self.confirmed;
        let is_new = |report: &NetworkReport| Some(report.issued_at) != confirmed;
        let applied = async { self.reports.wait_for(is_new).await.is_ok() };
        tokio::select! {
            biased;
            () = self.ticks.tick() => {}
            true = applied => {}
        }
        self.confirmed = Some(self.reports.borrow().issued_at);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_an_applied_view_is_reported_before_the_next_tick() {
        let (report, reports) = watch::channel(NetworkReport::default());
        let (start, mut heartbeats) = (Instant::now(), Heartbeats::new(reports));
        heartbeats.due().await;

        report.send_modify(|report| report.issued_at = 7);
        heartbeats.due().await;
        assert_eq!(start.elapsed(), Duration::ZERO);

        report.send_modify(|report| report.trouble = "no route".to_owned());
        heartbeats.due().await;
        assert_eq!(start.elapsed(), INTERVAL);
    }
}
