//! Notices when a rate limit counts all clients of another region as one, because that region is not a trusted proxy.
//!
//! This is no `Trouble`, which would fail `/healthz` and take the last working region out of DNS.

use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How long the warning lasts after the last rejection.
const WINDOW: Duration = Duration::from_mins(5);
const MIN_REJECTIONS: u32 = 10;

#[derive(Debug, Default)]
pub(crate) struct SharedLimit(Option<Rejections>);

#[derive(Debug, Clone, Copy)]
struct Rejections {
    count: u32,
    last_at: Instant,
    port: u16,
    proxy: IpAddr,
}

impl SharedLimit {
    pub(crate) fn record(&mut self, port: u16, proxy: IpAddr, now: Instant) {
        let earlier = self.recent(now).map_or(0, |rejections| rejections.count);
        self.0 = Some(Rejections {
            count: earlier.saturating_add(1),
            last_at: now,
            port,
            proxy,
        });
    }

    /// Any client can claim to be another region, so the advice is conditional.
    pub(crate) fn warning(&self, now: Instant) -> Option<String> {
        let Rejections {
            count, port, proxy, ..
        } = self.recent(now)?;
        (count >= MIN_REJECTIONS).then(|| {
            format!(
                "A rate limit on port {port} rejects requests that {proxy} forwards from another region, because it counts all their \
                 clients as one. If that address is your load balancer, add it to the listener's --trusted-proxies."
            )
        })
    }

    fn recent(&self, now: Instant) -> Option<Rejections> {
        self.0
            .filter(|rejections| now.duration_since(rejections.last_at) < WINDOW)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_needs_several_rejections_and_ends_by_itself() {
        let (mut limit, now) = (SharedLimit::default(), Instant::now());
        for _ in 0..MIN_REJECTIONS {
            assert_eq!(limit.warning(now), None);
            limit.record(443, [192, 0, 2, 7].into(), now);
        }

        assert!(limit.warning(now).unwrap().contains("192.0.2.7"));
        assert_eq!(limit.warning(now + WINDOW), None);
    }
}
