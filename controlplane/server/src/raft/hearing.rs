//! Logs once when a member becomes unreachable, and once when it recovers.

use std::time::Duration;

use tokio::time::Instant;
use tracing::{info, warn};

use super::MemberId;

/// Shorter outages are not logged, because a slow disk causes an occasional missed heartbeat.
const MIN_LOGGED_OUTAGE: Duration = Duration::from_secs(1);

/// The reachability of one member.
#[derive(Debug)]
pub(super) struct PeerReachability {
    member: MemberId,
    /// Whether a request is outstanding. openraft drops a request on timeout, so one still open when the next starts
    /// has failed.
    open: bool,
    silent_since: Option<Instant>,
    outage_logged: bool,
}

impl PeerReachability {
    pub(super) fn for_member(member: MemberId) -> Self {
        Self {
            member,
            open: false,
            silent_since: None,
            outage_logged: false,
        }
    }

    /// Records the start of a request.
    pub(super) fn asks(&mut self, now: Instant) {
        if self.open {
            self.missed("no answer in time", now);
        }
        self.open = true;
    }

    /// Records a response.
    pub(super) fn record_response(&mut self, now: Instant) {
        self.open = false;
        let since = self.silent_since.take();
        if let (Some(since), true) = (since, std::mem::take(&mut self.outage_logged)) {
            let (member, away) = (self.member, now - since);
            info!(member, ?away, "the server answers again");
        }
    }

    /// Records a failed request. Returns whether it logged a warning.
    pub(super) fn missed(&mut self, reason: &str, now: Instant) -> bool {
        self.open = false;
        let since = *self.silent_since.get_or_insert(now);
        let tells = !self.outage_logged && now - since >= MIN_LOGGED_OUTAGE;
        if tells {
            self.outage_logged = true;
            let member = self.member;
            warn!(
                member,
                reason, "a server does not answer; it catches up when it is back"
            );
        }
        tells
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_tells_that_a_member_is_away() {
        let begin = Instant::now();
        let mut hearing = PeerReachability::for_member(2);
        let warnings = (0..40).filter(|step| {
            let now = begin + Duration::from_millis(100) * *step;
            hearing.asks(now);
            hearing.missed("refused", now)
        });
        assert_eq!(warnings.count(), 1);
        let back = begin + Duration::from_secs(5);
        hearing.record_response(back);
        assert!(
            !hearing.missed("refused", back),
            "away again, for how long is open"
        );
    }

    #[test]
    fn a_question_that_was_dropped_was_not_answered() {
        let now = Instant::now();
        let mut hearing = PeerReachability::for_member(2);
        hearing.asks(now);
        hearing.asks(now);
        assert!(hearing.silent_since.is_some());
        hearing.record_response(now);
        hearing.asks(now);
        assert!(hearing.silent_since.is_none());
    }
}
