//! Holds a value that expires, such as a token, and refreshes it halfway through its lifetime.

use std::fmt;
use std::time::{Duration, SystemTime};

use tokio::sync::Mutex;

use crate::Error;

/// A failure is remembered for this long, so that a client that retries in a loop cannot flood AWS.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// The same while the old value is still valid.
const REFRESH_RETRY_DELAY: Duration = Duration::from_secs(30);
/// A caller that could use the old value waits no longer than this for a new one.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiring<T> {
    pub value: T,
    pub expires_at: SystemTime,
}

pub struct Cache<T>(Mutex<Option<Entry<T>>>);

struct Entry<T> {
    result: Result<Expiring<T>, Error>,
    refresh_at: SystemTime,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T> fmt::Debug for Cache<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Cache")
    }
}

impl<T: Clone> Cache<T> {
    /// Returns the value, and runs `fetch` first if a refresh is due. Concurrent callers share one fetch.
    ///
    /// # Errors
    /// Fails if `fetch` fails and there is no older value that is still valid.
    pub async fn get(
        &self,
        now: SystemTime,
        fetch: impl Future<Output = Result<Expiring<T>, Error>>,
    ) -> Result<Expiring<T>, Error> {
        let mut entry = self.0.lock().await;
        if let Some(entry) = entry.as_ref().filter(|entry| now < entry.refresh_at) {
            return entry.result.clone();
        }
        let old = entry.as_ref().and_then(|entry| entry.result.clone().ok());
        let old = old.filter(|old| now + REFRESH_RETRY_DELAY < old.expires_at);
        let fetched = if old.is_some() {
            let fetched = tokio::time::timeout(REFRESH_TIMEOUT, fetch).await;
            fetched.unwrap_or_else(|_| Err(Error::Unreachable("timed out".to_owned())))
        } else {
            fetch.await
        };
        let (delay, result) = match (fetched, old) {
            (Ok(new), _) => (
                new.expires_at.duration_since(now).unwrap_or_default() / 2,
                Ok(new),
            ),
            (Err(error), Some(old)) => {
                tracing::warn!(%error, "cannot refresh AWS credentials; the current ones are still valid");
                (REFRESH_RETRY_DELAY, Ok(old))
            }
            (Err(error), None) => (RETRY_DELAY, Err(error)),
        };
        entry
            .insert(Entry {
                result,
                refresh_at: now + delay,
            })
            .result
            .clone()
    }
}
