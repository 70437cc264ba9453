//! Shares one refresh among all requests with the same session cookie, because many providers accept a refresh token only once.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;
use tokio::time::Instant;

/// How long an old cookie leads to its replacement. The response that carries the replacement can be slow or lost.
const RETENTION: Duration = Duration::from_mins(5);
/// A cookie has at most 16 KB.
const MAX_ENTRIES: usize = 4096;

/// Shared by all workers, and independent of the routing table.
pub(super) static REFRESHES: Refreshes = Refreshes(Mutex::new(VecDeque::new()));

/// Running and recent refreshes, oldest first.
#[derive(Default)]
pub(super) struct Refreshes(Mutex<VecDeque<Entry>>);

struct Entry {
    old_cookie_hash: [u8; 32],
    started_at: Instant,
    /// Closes without a value if the refresh fails.
    new_cookie: watch::Receiver<Option<String>>,
}

impl Refreshes {
    /// Returns the replacement of a cookie. Runs `refresh` unless another request has started a refresh that has not failed.
    pub(super) async fn replace(
        &self,
        cookie: &str,
        refresh: impl Future<Output = Option<String>> + Send + 'static,
    ) -> Option<String> {
        let (hash, now): ([u8; 32], _) = (Sha256::digest(cookie).into(), Instant::now());
        let mut receiver = {
            let mut entries = self.0.lock();
            entries.retain(|entry| now - entry.started_at < RETENTION);
            let known = entries
                .iter()
                .position(|entry| entry.old_cookie_hash == hash);
            match known.map(|index| &entries[index].new_cookie) {
                Some(new) if new.has_changed().is_ok() || new.borrow().is_some() => new.clone(),
                _ => {
                    // A retry replaces its own entry, so one revoked session cannot evict the others.
                    if known.is_some() || entries.len() == MAX_ENTRIES {
                        entries.remove(known.unwrap_or(0));
                    }
                    let (sender, receiver) = watch::channel(None);
                    entries.push_back(Entry {
                        old_cookie_hash: hash,
                        started_at: now,
                        new_cookie: receiver.clone(),
                    });
                    // The token is spent even if this client disconnects, so the refresh must outlive the request.
                    roadstead_client::spawn(async move {
                        sender.send_replace(refresh.await);
                    });
                    receiver
                }
            }
        };
        receiver.wait_for(Option::is_some).await.ok()?.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use futures_util::FutureExt as _;

    use super::*;

    async fn replace(refreshes: &Refreshes, old: &str, new: &str) -> String {
        refreshes
            .replace(old, ready(Some(new.to_owned())))
            .await
            .unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_refresh_outlives_its_request_until_the_retention_ends() {
        let refreshes = Refreshes::default();
        assert_eq!(replace(&refreshes, "old", "first").now_or_never(), None);
        assert_eq!(replace(&refreshes, "old", "second").await, "first");
        assert_eq!(replace(&refreshes, "other", "own").await, "own");
        tokio::time::advance(RETENTION).await;
        assert_eq!(replace(&refreshes, "old", "third").await, "third");
    }

    #[tokio::test]
    async fn a_failed_refresh_is_retried_in_the_same_entry() {
        let refreshes = Refreshes::default();
        assert_eq!(refreshes.replace("old", ready(None)).await, None);
        assert_eq!(replace(&refreshes, "old", "new").await, "new");
        assert_eq!(refreshes.0.lock().len(), 1);
    }

    #[tokio::test]
    async fn the_oldest_entry_is_evicted_at_the_limit() {
        let refreshes = Refreshes::default();
        replace(&refreshes, "oldest", "first").await;
        refreshes.0.lock().resize_with(MAX_ENTRIES, || Entry {
            old_cookie_hash: [0; 32],
            started_at: Instant::now(),
            new_cookie: watch::channel(None).1,
        });
        replace(&refreshes, "newest", "first").await;
        assert_eq!(replace(&refreshes, "oldest", "second").await, "second");
        assert_eq!(replace(&refreshes, "newest", "second").await, "first");
        assert_eq!(refreshes.0.lock().len(), MAX_ENTRIES);
    }
}
