//! Whether a pull that failed is tried again: an outage may pass by itself, an answer about the image or
//! its credentials is final.

use std::time::Duration;

use oci_client::errors::{OciDistributionError, OciEnvelope, OciErrorCode};
use roadstead_client::{Backoff, with_causes};
use tokio::time::Instant;
use tracing::warn;

use super::{ImageError, ImageName};
use crate::cluster_registry;

/// ecs-agent: `maximumPullRetries`, and the pauses between.
const MOST: u32 = 5;
const FIRST_PAUSE: Duration = Duration::from_millis(1500);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// No attempt begins later than this after the first one.
const PATIENCE: Duration = Duration::from_secs(10 * 60);
/// With an older copy of the image here, a registry that is away must not keep a task from starting.
const PATIENCE_WITH_COPY: Duration = Duration::from_secs(10);

/// Fetches an image, again and again while there is hope; `copy` says that an older one is here.
pub(super) async fn patiently<T, Fetch: Future<Output = Result<T, ImageError>>>(
    name: &ImageName,
    copy: bool,
    fetch: impl Fn() -> Fetch,
) -> Result<T, ImageError> {
    let began = Instant::now();
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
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

/// Tells whether to try again after so many attempts, which took so long in all.
fn another(error: &ImageError, attempts: u32, elapsed: Duration, copy: bool) -> bool {
    let patience = if copy { PATIENCE_WITH_COPY } else { PATIENCE };
    attempts < MOST && elapsed < patience && may_pass(error)
}

fn may_pass(error: &ImageError) -> bool {
    match error {
        ImageError::Registry { cause, .. } => match cause.downcast_ref::<OciDistributionError>() {
            Some(error) => registry_may_recover(error),
            // It took too long, or broke off in the middle.
            None => true,
        },
        // One that is away is waited for elsewhere. What it refuses may be a blob that arrived damaged.
        ImageError::Containerd(error) => !error.is_absence(),
        ImageError::Cluster(status) => !cluster_registry::is_final(status),
        ImageError::Shared(error) => may_pass(error),
        ImageError::Retried { cause, .. } => may_pass(cause),
        ImageError::Name(_)
        | ImageError::Credentials { .. }
        | ImageError::Insecure { .. }
        | ImageError::Document { .. }
        | ImageError::TooLarge(_)
        | ImageError::Platform(_)
        | ImageError::Layers { .. }
        | ImageError::WrongLayer { .. }
        | ImageError::Archive { .. }
        | ImageError::Incomplete { .. }
        | ImageError::Absent(_)
        | ImageError::Used(_) => false,
    }
}

fn registry_may_recover(error: &OciDistributionError) -> bool {
    match error {
        OciDistributionError::UnauthorizedError { .. }
        | OciDistributionError::ImageManifestNotFoundError(_)
        | OciDistributionError::UrlParseError(_)
        | OciDistributionError::UnsupportedMediaTypeError(_)
        | OciDistributionError::UnsupportedSchemaVersionError(_) => false,
        OciDistributionError::AuthenticationFailure(answer) => is_outage(answer),
        OciDistributionError::RegistryError { envelope, .. } => is_throttled(envelope),
        // 408 and 429 ask for another attempt (RFC 9110, RFC 6585).
        OciDistributionError::ServerError { code, .. } => {
            !(400..500).contains(code) || matches!(code, 408 | 429)
        }
        // A broken connection, or an answer that is not what it should be.
        _ => true,
    }
}

fn is_throttled(envelope: &OciEnvelope) -> bool {
    let mut errors = envelope.errors.iter();
    errors.any(|error| error.code == OciErrorCode::Toomanyrequests)
}

/// The client gives the text of a token service's refusal but not its status. Whatever stands before a
/// service that is down says so in the words of HTTP.
fn is_outage(answer: &str) -> bool {
    let answer = answer.to_lowercase();
    let phrases = [
        "internal server error",
        "bad gateway",
        "unavailable",
        "timeout",
        "too many requests",
        "upstream",
    ];
    phrases.iter().any(|phrase| answer.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registry(cause: OciDistributionError) -> ImageError {
        ImageError::Registry {
            registry: "r".into(),
            what: "r/x:1".into(),
            cause: cause.into(),
        }
    }

    fn status(code: u16) -> ImageError {
        registry(OciDistributionError::ServerError {
            code,
            url: String::new(),
            message: String::new(),
        })
    }

    fn refused(envelope: &str) -> ImageError {
        registry(OciDistributionError::RegistryError {
            envelope: serde_json::from_str(envelope).unwrap(),
            url: String::new(),
        })
    }

    fn token(answer: &str) -> ImageError {
        registry(OciDistributionError::AuthenticationFailure(
            answer.to_owned(),
        ))
    }

    #[test]
    fn an_outage_is_waited_for_and_an_answer_is_not() {
        let unauthorized = OciDistributionError::UnauthorizedError { url: String::new() };
        let reset = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        for (error, expected) in [
            (status(503), true),
            (status(429), true),
            (status(404), false),
            (status(403), false),
            (registry(unauthorized), false),
            (registry(reset.into()), true),
            (refused(r#"{"errors":[{"code":"TOOMANYREQUESTS"}]}"#), true),
            (
                refused(r#"{"errors":[{"code":"MANIFEST_UNKNOWN"}]}"#),
                false,
            ),
            (token("<h1>503 Service Temporarily Unavailable</h1>"), true),
            (
                token(r#"{"details":"incorrect username or password"}"#),
                false,
            ),
            (token(""), false),
            (ImageError::Platform("linux/arm64".into()), false),
        ] {
            assert_eq!(may_pass(&error), expected, "{error:?}");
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
