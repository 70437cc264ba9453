//! Polls a condition with a timeout. Tests use this instead of sleeping.

use std::time::Duration;

use anyhow::{Context, bail};
use tokio::time::{Instant, sleep, timeout_at};

const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// Polls `condition` until it returns a value.
///
/// `Ok(None)` and `Err` both mean "not yet". The last error is reported on timeout because it usually explains the
/// failure.
///
/// # Errors
/// Fails after `deadline`, with `what` in the message.
pub async fn eventually<T>(
    deadline: Duration,
    what: &str,
    mut condition: impl AsyncFnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let began = Instant::now();
    let until = began + deadline;
    let mut last = None;
    while Instant::now() < until {
        match timeout_at(until, condition()).await {
            Ok(Ok(Some(value))) => return Ok(value),
            Ok(Ok(None)) => last = None,
            Ok(Err(error)) => last = Some(error),
            // The deadline usually interrupts a check, and the error of the previous check is still the reason.
            Err(_) if last.is_some() => break,
            Err(_) => {
                bail!("gave up on {what}: one look took longer than was left of {deadline:?}")
            }
        }
        // Each check costs CPU that the awaited work needs, so a long wait checks less often.
        sleep((began.elapsed() / 8).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
    let waited = format!("gave up on {what} after {deadline:?}");
    match last {
        Some(error) => Err(error).context(waited),
        None => bail!(waited),
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[tokio::test]
    async fn a_condition_that_comes_true_late_is_waited_for() {
        let mut looks = 0;
        let seen = eventually(Duration::from_secs(5), "the third look", async || {
            looks += 1;
            Ok((looks == 3).then_some(looks))
        });
        assert_eq!(seen.await.unwrap(), 3);
    }

    #[tokio::test]
    async fn giving_up_names_the_condition_and_the_last_reason() {
        let never = eventually::<()>(Duration::from_millis(50), "rain", async || {
            Err(anyhow!("no cloud"))
        });
        let text = format!("{:#}", never.await.unwrap_err());
        assert_eq!(text, "gave up on rain after 50ms: no cloud");
    }
}
