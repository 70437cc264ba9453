//! Defects that a health check misses: `GET /` is slow or fails intermittently.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hyper::StatusCode;
use hyper::header::HeaderValue;

static FLAWS: OnceLock<Flaws> = OnceLock::new();
static GREETED: AtomicU64 = AtomicU64::new(1);

#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Flaws {
    /// Respond to every Nth request with 500.
    #[arg(long, env = "FAIL_EVERY")]
    fail_every: Option<u64>,
    /// How long each answer takes.
    #[arg(long, env = "DELAY_MS")]
    delay_ms: Option<u64>,
    /// Respond to other host names with 400, as Django does.
    #[arg(long, env = "ALLOWED_HOST")]
    allowed_host: Option<String>,
}

impl Flaws {
    /// Applies these flaws to the whole process.
    pub(crate) fn install(self) {
        FLAWS.get_or_init(|| self);
    }
}

/// Waits for the configured delay, and returns the status of the next response.
pub(crate) async fn status(host: Option<&HeaderValue>) -> StatusCode {
    let flaws = FLAWS.get_or_init(Flaws::default);
    if flaws
        .allowed_host
        .as_ref()
        .is_some_and(|allowed| host.is_none_or(|host| host != allowed))
    {
        return StatusCode::BAD_REQUEST;
    }

    if let Some(delay) = flaws.delay_ms {
        tokio::time::sleep(Duration::from_millis(delay)).await;
    }
    match flaws.fail_every {
        Some(every)
            if GREETED
                .fetch_add(1, Ordering::Relaxed)
                .is_multiple_of(every) =>
        {
            StatusCode::INTERNAL_SERVER_ERROR
        }
        _ => StatusCode::OK,
    }
}
