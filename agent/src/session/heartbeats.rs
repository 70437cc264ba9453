//! Decides when to send a heartbeat.

use std::time::Duration;

use futures_util::future::OptionFuture;
use roadstead_client::proto::agent::NetworkReport;
use roadstead_client::tick::Ticks;
use tokio::sync::watch;

const INTERVAL: Duration = Duration::from_millis(500);

/// A heartbeat is due periodically, and as soon as a network view is applied, because stopping tasks wait for that report.
#[derive(Debug)]
pub(super) struct Heartbeats {
    ticks: Ticks,
    reports: Option<watch::Receiver<NetworkReport>>,
    /// The time of the view that the last heartbeat has confirmed.
    confirmed: Option<i64>,
}

impl Heartbeats {
    pub(super) fn new(reports: Option<watch::Receiver<NetworkReport>>) -> Self {
        Self {
            ticks: Ticks::new(INTERVAL),
            reports,
            confirmed: None,
        }
    }

    /// This is cancel safe.
    pub(super) async fn due(&mut self) {
        let confirmed = self.confirmed;
        let applied = OptionFuture::from(self.reports.as_mut().map(async |reports| {
            reports
                .wait_for(|report| Some(report.issued_at) != confirmed)
                .await
                .is_ok()
        }));
        tokio::select! {
            biased;
            () = self.ticks.tick() => {}
            Some(true) = applied => {}
        }
        self.confirmed = self
            .reports
            .as_ref()
            .map(|reports| reports.borrow().issued_at);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_an_applied_view_is_reported_before_the_next_tick() {
        let (report, reports) = watch::channel(NetworkReport::default());
        let (start, mut heartbeats) = (Instant::now(), Heartbeats::new(Some(reports)));
        heartbeats.due().await;

        report.send_modify(|report| report.issued_at = 7);
        heartbeats.due().await;
        assert_eq!(start.elapsed(), Duration::ZERO);

        report.send_modify(|report| report.trouble = "no route".to_owned());
        heartbeats.due().await;
        assert_eq!(start.elapsed(), INTERVAL);
    }
}
