//! Per-log flow control, so that a slow reader blocks neither other logs nor heartbeats.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use roadstead_client::proto::agent::{OpenLogs, TakeLogs};
use roadstead_client::proto::container_log;
use tokio::sync::Semaphore;

/// The windows of the logs that are being sent.
#[derive(Debug, Default)]
pub(super) struct Windows(BTreeMap<String, Weak<Semaphore>>);

/// One log's send window.
#[derive(Debug)]
pub(super) struct Window {
    /// In bytes.
    left: Arc<Semaphore>,
    size: u32,
}

impl Windows {
    pub(super) fn open(&mut self, request: &OpenLogs) -> Window {
        let size = request.window;
        let left = Arc::new(Semaphore::new(size as usize));
        self.0.retain(|_, window| window.strong_count() > 0);
        let window = Arc::downgrade(&left);
        self.0.insert(request.request_id.clone(), window);
        Window { left, size }
    }

    /// Replenishes a window by the number of bytes that the reader has consumed.
    pub(super) fn take(&self, taken: &TakeLogs) {
        let window = self.0.get(&taken.request_id).and_then(Weak::upgrade);
        if let Some(window) = window {
            window.add_permits(taken.bytes as usize);
        }
    }
}

impl Window {
    /// Waits until a line may be sent.
    pub(super) async fn wait_for(&self, text: &str) {
        let size = container_log::in_flight_size(text).min(self.size);
        // The semaphore is never closed.
        if let Ok(room) = self.left.acquire_many(size).await {
            room.forget();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use roadstead_client::proto::container_log::{ACK_THRESHOLD, WINDOW};

    use super::*;

    #[test]
    fn lines_wait_until_those_before_them_were_taken() {
        let mut windows = Windows::default();
        let text = "x".repeat(100);
        let size = container_log::in_flight_size(&text);
        let request = |id: &str, window| OpenLogs {
            request_id: id.to_owned(),
            window,
            ..OpenLogs::default()
        };
        let (slow, other) = (
            windows.open(&request("slow", size)),
            windows.open(&request("other", 1)),
        );
        assert!(slow.wait_for(&text).now_or_never().is_some());
        assert!(slow.wait_for(&text).now_or_never().is_none());
        // A line that is larger than the window is sent on its own.
        assert!(other.wait_for(&text).now_or_never().is_some());
        let taken = TakeLogs {
            request_id: "slow".to_owned(),
            bytes: size,
        };
        windows.take(&taken);
        assert!(slow.wait_for(&text).now_or_never().is_some());
        let unlimited = windows.open(&request("old", 0));
        assert!(unlimited.wait_for(&text).now_or_never().is_some());
    }

    #[test]
    fn no_line_blocks_on_consumed_but_unacknowledged_bytes() {
        let mut windows = Windows::default();
        let window = windows.open(&OpenLogs {
            window: WINDOW,
            ..OpenLogs::default()
        });
        let mut taken = 0;
        for length in [
            ACK_THRESHOLD - 65,
            1,
            48 << 10,
            16 << 10,
            0,
            48 << 10,
            48 << 10,
        ] {
            let line = "x".repeat(length as usize);
            assert!(window.wait_for(&line).now_or_never().is_some(), "{length}");
            taken += container_log::in_flight_size(&line);
            if taken >= ACK_THRESHOLD {
                windows.take(&TakeLogs {
                    bytes: std::mem::take(&mut taken),
                    ..TakeLogs::default()
                });
            }
        }
    }
}
