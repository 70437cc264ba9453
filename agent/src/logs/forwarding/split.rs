//! Halves a batch that the receiver does not accept, until only the lines at fault are left.

use std::collections::VecDeque;

use futures_util::future::BoxFuture;
use roadstead_client::delivery::{Cause, Failure};

/// Enough to find five bad lines among 4,000.
const MAX_REQUESTS: usize = 128;
/// If the batch, its halves and its quarters all get a server error, the receiver is at fault.
const MAX_REQUESTS_WITHOUT_SUCCESS: usize = 7;

/// The lines that a receiver will never accept.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Loss {
    pub(super) lines: u64,
    pub(super) reason: Option<String>,
}

/// Delivers a batch with `send`, which returns the number of lines that the receiver has dropped.
///
/// A server error counts against the lines only if `is_stuck`, and only if the receiver accepts other lines of the batch.
pub(super) async fn deliver<'a, T: Sync>(
    batch: &'a [T],
    is_stuck: bool,
    send: impl Fn(&'a [T]) -> BoxFuture<'a, Result<u64, Failure>>,
) -> Result<Loss, Failure> {
    let (mut parts, mut loss) = (VecDeque::from([batch]), Loss::default());
    let (mut has_succeeded, mut server_error) = (false, None);
    for request in 1..=MAX_REQUESTS {
        let Some(part) = parts.pop_front() else { break };
        let failure = match send(part).await {
            Ok(dropped) => {
                (loss.lines, has_succeeded) = (loss.lines + dropped, true);
                continue;
            }
            Err(failure) => failure,
        };
        match failure.cause {
            Cause::Rejected => {}
            Cause::ServerError
                if is_stuck && (has_succeeded || request < MAX_REQUESTS_WITHOUT_SUCCESS) =>
            {
                server_error = Some(failure.clone());
            }
            Cause::ServerError | Cause::Unavailable => return Err(failure),
        }
        loss.reason = Some(failure.message);
        match part.len() {
            1 => loss.lines += 1,
            length => parts.extend(part.chunks(length.div_ceil(2))),
        }
    }
    loss.lines += parts.iter().map(|part| part.len() as u64).sum::<u64>();
    server_error
        .filter(|_| !has_succeeded)
        .map_or(Ok(loss), Err)
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    /// Returns the number of lost lines, the accepted lines, and the number of requests.
    async fn run(
        lines: u32,
        is_stuck: bool,
        cause: Cause,
        is_bad: fn(&[u32]) -> bool,
    ) -> (Option<u64>, usize, usize) {
        let (batch, counts) = (Vec::from_iter(0..lines), Mutex::new((0, 0)));
        let outcome = deliver(&batch, is_stuck, |part| {
            let (accepted, requests) = &mut *counts.lock();
            *requests += 1;
            let message = "no".to_owned();
            let outcome = if is_bad(part) {
                Err(Failure { cause, message })
            } else {
                *accepted += part.len();
                Ok(0)
            };
            Box::pin(std::future::ready(outcome))
        })
        .await;
        let (accepted, requests) = counts.into_inner();
        (outcome.ok().map(|loss| loss.lines), accepted, requests)
    }

    #[tokio::test]
    async fn only_the_bad_line_of_a_rejected_batch_is_lost() {
        let one_bad = |part: &[u32]| part.contains(&77);
        assert_eq!(
            run(1024, false, Cause::Rejected, one_bad).await,
            (Some(1), 1023, 21)
        );
        let too_large = |part: &[u32]| part.len() > 256;
        assert_eq!(
            run(1024, false, Cause::Rejected, too_large).await,
            (Some(0), 1024, 7)
        );
        let all = run(1024, false, Cause::Rejected, |_| true).await;
        assert_eq!(all, (Some(1024), 0, MAX_REQUESTS));
    }

    #[tokio::test]
    async fn a_server_error_loses_a_line_only_if_it_lasts_and_other_lines_are_accepted() {
        let one_bad = |part: &[u32]| part.contains(&0);
        assert_eq!(
            run(1024, false, Cause::ServerError, one_bad).await,
            (None, 0, 1)
        );
        assert_eq!(
            run(1024, true, Cause::ServerError, one_bad).await,
            (Some(1), 1023, 21)
        );
        for lines in [1, 2, 1024] {
            let (lost, _, requests) = run(lines, true, Cause::ServerError, |_| true).await;
            assert_eq!(lost, None);
            assert!(requests <= MAX_REQUESTS_WITHOUT_SUCCESS);
        }
        assert_eq!(
            run(1024, true, Cause::Unavailable, |_| true).await,
            (None, 0, 1)
        );
    }
}
