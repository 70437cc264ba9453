//! Per-client limits on concurrent connections and request rate.
//!
//! A client is an IPv4 address or an IPv6 /64, because one subscriber owns a whole /64. Connections are counted for
//! every client. Request rates are tracked for at most `MAX_TRACKED_CLIENTS` clients, and further ones are not limited: one
//! client with that many addresses is indistinguishable from many clients.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use parking_lot::Mutex;

const MAX_TRACKED_CLIENTS: usize = 65_536;

/// Returns whether a list of ranges includes a client. `localhost` resolves to both loopback addresses, so 127.0.0.1 covers ::1.
pub(crate) fn covers(ranges: &[IpNet], address: IpAddr) -> bool {
    let address = address.to_canonical();
    let includes = |address: IpAddr| ranges.iter().any(|range| range.contains(&address));
    includes(address) || (address == Ipv6Addr::LOCALHOST && includes(Ipv4Addr::LOCALHOST.into()))
}

/// Identifies a client: an IPv4 address or an IPv6 /64.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Source(IpAddr);

impl Source {
    fn from_address(address: IpAddr) -> Self {
        Self(match address.to_canonical() {
            IpAddr::V6(address) => {
                let network = address.to_bits() & !u128::from(u64::MAX);
                Ipv6Addr::from_bits(network).into()
            }
            address @ IpAddr::V4(_) => address,
        })
    }
}

/// How many connections each address has.
#[derive(Debug)]
pub(crate) struct Connections {
    max: usize,
    open: Mutex<HashMap<Source, usize>>,
}

impl Connections {
    /// Creates a limiter that allows `max` connections per address.
    pub(crate) fn new(max: usize) -> Self {
        Self {
            max,
            open: Mutex::default(),
        }
    }

    /// Admits a connection, or returns `None` if the address is at its limit.
    pub(crate) fn admit(self: &Arc<Self>, address: IpAddr) -> Option<AddressPermit> {
        let source = Source::from_address(address);
        let mut open = self.open.lock();
        let count = open.entry(source).or_insert(0);
        if *count >= self.max {
            return None;
        }
        *count += 1;
        drop(open);
        let connections = Arc::clone(self);
        Some(AddressPermit {
            connections,
            source,
        })
    }
}

/// Counts a connection against its address until dropped.
#[derive(Debug)]
pub(crate) struct AddressPermit {
    connections: Arc<Connections>,
    source: Source,
}

impl Drop for AddressPermit {
    fn drop(&mut self) {
        let mut open = self.connections.open.lock();
        if let Some(count) = open.get_mut(&self.source) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.source);
            }
        }
    }
}

/// How many requests each client address may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RateLimit {
    pub(crate) requests_per_second: NonZeroU32,
    /// The maximum number of requests in a burst.
    pub(crate) burst: NonZeroU32,
}

/// A per-address rate limiter for one listener.
///
/// Implements the generic cell rate algorithm (GCRA), which stores the theoretical arrival time of each address's next
/// request.
#[derive(Debug)]
pub(crate) struct Meter {
    limit: RateLimit,
    /// The time between requests at the sustained rate.
    interval: Duration,
    due: Mutex<HashMap<Source, Instant>>,
}

impl Meter {
    pub(crate) fn new(limit: RateLimit) -> Self {
        Self {
            limit,
            interval: Duration::from_secs(1) / limit.requests_per_second.get(),
            due: Mutex::default(),
        }
    }

    /// Returns a meter that admits `requests` at once, and renews that allowance evenly over `window`.
    pub(crate) fn with_window(requests: NonZeroU32, window: Duration) -> Self {
        Self {
            interval: window / requests.get(),
            ..Self::new(RateLimit {
                requests_per_second: requests,
                burst: requests,
            })
        }
    }

    pub(crate) fn limit(&self) -> RateLimit {
        self.limit
    }

    /// Counts a request.
    ///
    /// # Errors
    /// Returns how long the address must wait when it makes too many.
    pub(crate) fn take(&self, address: IpAddr, now: Instant) -> Result<(), Duration> {
        let source = Source::from_address(address);
        let mut due = self.due.lock();
        if due.len() >= MAX_TRACKED_CLIENTS && !due.contains_key(&source) {
            // Idle addresses are evicted every second. Scanning for them here would let a client that fills the map
            // waste CPU.
            return Ok(());
        }
        let moment = due.entry(source).or_insert(now);
        *moment = self.next(*moment, now)?;
        Ok(())
    }

    /// Evicts addresses whose burst allowance has fully recovered.
    pub(crate) fn forget_idle(&self, now: Instant) {
        self.due.lock().retain(|_, due| *due > now);
    }

    /// Advances the theoretical arrival time `due` by one request, or returns the time to wait.
    fn next(&self, due: Instant, now: Instant) -> Result<Instant, Duration> {
        let ahead = self.interval * (self.limit.burst.get() - 1);
        match due.checked_duration_since(now + ahead) {
            Some(wait) if !wait.is_zero() => Err(wait),
            Some(_) | None => Ok(due.max(now) + self.interval),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn an_address_has_as_many_connections_as_it_may_and_room_again_when_one_ends() {
        let connections = Arc::new(Connections::new(2));
        let first = connections.admit(address("10.0.0.1"));
        let second = connections.admit(address("::ffff:10.0.0.1"));
        assert!(first.is_some() && second.is_some());
        assert!(connections.admit(address("10.0.0.1")).is_none());
        assert!(connections.admit(address("10.0.0.2")).is_some());
        drop(first);
        assert!(connections.admit(address("10.0.0.1")).is_some());
        drop(second);
        assert!(connections.open.lock().is_empty(), "nobody is left");
    }

    #[test]
    fn an_ipv6_subscriber_prefix_counts_as_one_address() {
        let connections = Arc::new(Connections::new(1));
        let _open = connections.admit(address("2001:db8:0:1::1")).unwrap();
        assert!(connections.admit(address("2001:db8:0:1:ffff::9")).is_none());
        assert!(connections.admit(address("2001:db8:0:2::1")).is_some());
    }

    fn meter(requests_per_second: u32, burst: u32) -> Meter {
        Meter::new(RateLimit {
            requests_per_second: NonZeroU32::new(requests_per_second).unwrap(),
            burst: NonZeroU32::new(burst).unwrap(),
        })
    }

    #[test]
    fn a_burst_is_let_through_and_then_one_request_each_pause() {
        let meter = meter(10, 3);
        let (client, now) = (address("10.0.0.1"), Instant::now());
        for _ in 0..3 {
            assert_eq!(meter.take(client, now), Ok(()));
        }
        let pause = Duration::from_millis(100);
        assert_eq!(meter.take(client, now), Err(pause));
        assert_eq!(meter.take(address("10.0.0.2"), now), Ok(()));
        assert_eq!(meter.take(client, now + pause), Ok(()));
        assert!(meter.take(client, now + pause).is_err());
        let later = now + 10 * pause;
        for _ in 0..3 {
            assert_eq!(meter.take(client, later), Ok(()), "a whole burst again");
        }
        assert!(meter.take(client, later).is_err());
    }

    #[test]
    fn no_more_addresses_are_remembered_than_there_is_room_for() {
        let meter = meter(1, 1);
        let now = Instant::now();
        for number in 0..=u32::try_from(MAX_TRACKED_CLIENTS).unwrap() {
            let client = IpAddr::from(number.to_be_bytes());
            assert_eq!(meter.take(client, now), Ok(()));
        }
        assert_eq!(meter.due.lock().len(), MAX_TRACKED_CLIENTS);
        let known = IpAddr::from(0_u32.to_be_bytes());
        assert!(meter.take(known, now).is_err(), "the first are still known");
        meter.forget_idle(now + Duration::from_secs(1));
        assert!(meter.due.lock().is_empty());
    }
}
