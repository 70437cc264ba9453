//! Concurrency and queue limits for a target group.

use serde::{Deserialize, Serialize};

use crate::Rejection;

const MAX_REQUESTS: u32 = 1_000_000;
/// Clients will have timed out long before this.
const MAX_WAIT: u32 = 300;

/// Concurrency and queue limits, applied per load balancer process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// Maximum concurrent requests per target. 0 means unlimited.
    pub requests_per_target: u32,
    /// Maximum number of queued requests.
    pub waiting: u32,
    /// Queue timeout. 0 disables queueing.
    pub waiting_seconds: u32,
}

impl Default for Capacity {
    fn default() -> Self {
        Self {
            requests_per_target: 0,
            waiting: 1000,
            waiting_seconds: 0,
        }
    }
}

impl Capacity {
    pub(super) fn check(&self) -> Result<(), Rejection> {
        for (what, value, max) in [
            (
                "requests_per_target",
                self.requests_per_target,
                MAX_REQUESTS,
            ),
            ("waiting", self.waiting, MAX_REQUESTS),
            ("waiting_seconds", self.waiting_seconds, MAX_WAIT),
        ] {
            if value > max {
                return Err(Rejection::validation(format!(
                    "roadstead.capacity.{what} must be at most {max}, not {value}"
                )));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_bounded() {
        assert_eq!(Capacity::default().check(), Ok(()));
        let long = Capacity {
            waiting_seconds: MAX_WAIT + 1,
            ..Capacity::default()
        };
        let message = long.check().unwrap_err().message;
        assert!(
            message.contains("waiting_seconds must be at most 300"),
            "{message}"
        );
    }
}
