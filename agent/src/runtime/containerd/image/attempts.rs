//! The retry policy for pulls. Outages are retried, but errors about the image or its credentials are permanent.

use std::time::Duration;

use roadstead_client::registry::RepositoryError;
use roadstead_client::{Backoff, with_causes};
use tokio::time::Instant;
use tracing::warn;

use super::super::client::Lease;
use super::{ImageError, ImageName, Images};
use crate::runtime::cluster_registry;

/// The attempt limit (ecs-agent: `maximumPullRetries`) and the backoff between attempts.
const MAX_PULL_ATTEMPTS: u32 = 5;
const FIRST_PAUSE: Duration = Duration::from_millis(1500);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// No retry starts once this long has passed since the first attempt.
const RETRY_WINDOW: Duration = Duration::from_secs(10 * 60);
/// Shorter if the image is cached, so that a registry outage does not block the task's start.
const CACHED_RETRY_WINDOW: Duration = Duration::from_secs(10);

/// Fetches an image, retrying transient errors. `copy` is whether a cached copy exists.
pub(super) async fn patiently<T, Fetch: Future<Output = Result<T, ImageError>>>(
    name: &ImageName,
    copy: bool,
    fetch: impl Fn() -> Fetch,
) -> Result<T, ImageError> {
    let began = Instant::now();
    let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    let mut retries = 0;
    loop {
        let error = match Box::pin(fetch()).await {
            Ok(ready) => return Ok(ready),
            Err(error) => error,
        };
        if !another(&error, retries + 1, began.elapsed(), copy) {
            return Err(match retries {
                0 => error,
                times => ImageError::Retried {
                    times,
                    cause: Box::new(error),
                },
            });
        }
        retries += 1;
        warn!(image = %name, error = with_causes(&error), "a pull failed; trying again");
        tokio::time::sleep(backoff.pause()).await;
    }
}

/// Returns whether to retry, given the number of attempts and the total elapsed time.
fn another(error: &ImageError, attempts: u32, elapsed: Duration, copy: bool) -> bool {
    let max_wait = if copy {
        CACHED_RETRY_WINDOW
    } else {
        RETRY_WINDOW
    };
    attempts < MAX_PULL_ATTEMPTS && elapsed < max_wait && is_retryable(error)
}

impl Images {
    /// Ends a pull's lease. After a broken transfer, it keeps the finished layers for the next attempts.
    pub(super) async fn end_pull(&self, lease: Lease, error: Option<&ImageError>) {
        let is_outage = |error: &ImageError| is_retryable(error) && error.of_containerd().is_none();
        if !error.is_some_and(is_outage) {
            return self.client.end_lease(lease).await;
        }
        let client = self.client.clone();
        roadstead_client::spawn(async move {
            tokio::time::sleep(RETRY_WINDOW).await;
            client.end_lease(lease).await;
        });
    }
}

fn is_retryable(error: &ImageError) -> bool {
    match error {
        ImageError::Registry { cause, .. } => match cause.downcast_ref::<RepositoryError>() {
            Some(error) => !error.is_rejection() && error.handshake_error().is_none(),
            // A timeout or an interrupted transfer.
            None => true,
        },
        // An unreachable containerd is retried elsewhere. A rejection may be due to a blob corrupted in transit.
        ImageError::Containerd(error) => !error.is_absence(),
        ImageError::Cluster(status) => !cluster_registry::is_final(status),
        ImageError::EcrLogin(error) => error.is_transient(),
        ImageError::Shared(error) => is_retryable(error),
        ImageError::Retried { cause, .. } => is_retryable(cause),
        ImageError::Name(_)
        | ImageError::Credentials { .. }
        | ImageError::Insecure { .. }
        | ImageError::Document { .. }
        | ImageError::TooLarge(_)
        | ImageError::Platform(_)
        | ImageError::Layers { .. }
        | ImageError::WrongLayer { .. }
        | ImageError::Sync(_)
        | ImageError::Archive { .. }
        | ImageError::Incomplete { .. }
        | ImageError::Absent(_)
        | ImageError::Used(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registry(cause: impl std::error::Error + Send + Sync + 'static) -> ImageError {
        super::super::registry::failure(&"x:1".parse().unwrap(), cause)
    }

    fn status(code: u16) -> ImageError {
        registry(RepositoryError::Status {
            status: code.try_into().unwrap(),
            message: String::new(),
        })
    }

    #[test]
    fn an_outage_is_waited_for_and_an_answer_is_not() {
        let reset = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        for (error, expected) in [
            (status(503), true),
            (status(429), true),
            (status(404), false),
            (status(403), false),
            (status(401), false),
            (registry(reset), true),
            (ImageError::Platform("linux/arm64".into()), false),
        ] {
            assert_eq!(is_retryable(&error), expected, "{error:?}");
        }
    }

    #[test]
    fn attempts_end_by_their_number_and_by_their_time() {
        let again = |attempts, seconds, copy| {
            another(&status(503), attempts, Duration::from_secs(seconds), copy)
        };
        assert!(again(4, 20, false) && !again(5, 20, false));
        assert!(!again(1, 3600, false));
        assert!(again(2, 5, true) && !again(2, 20, true));
    }
}
