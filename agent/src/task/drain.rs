//! Decides when a stopping task has finished its requests, from the kernel's counters of its incoming connections. See docs/design/0043.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// A response that has paused for this long is taken to be complete.
const RESPONSE_PAUSE: Duration = Duration::from_millis(1500);
/// Data that has gone unanswered for this long was probably no request.
const MAX_REQUEST_AGE: Duration = Duration::from_mins(10);
/// A response that trickles for longer than this is probably an endless stream.
const MAX_STREAM_AGE: Duration = Duration::from_secs(90);
/// How long to look for a moment at which no pooled connection has a request.
const QUIET_MOMENT_WAIT: Duration = Duration::from_secs(2);
/// The default ports of Redis, AMQP, MQTT, NATS, STOMP, beanstalkd and Gearman. These servers answer at once, unless their client waits for a
/// message. The counters alone cannot tell that wait from a slow query.
const QUEUE_PORTS: [u16; 10] = [6379, 6380, 5671, 5672, 1883, 8883, 4222, 61613, 11300, 4730];

/// An incoming TCP connection at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Connection {
    pub segments_received: u32,
    pub segments_sent: u32,
    pub since_received: Duration,
    pub since_sent: Duration,
    /// The client has sent data last.
    pub awaits_response: bool,
    pub has_unsent_data: bool,
}

/// By local and remote address.
pub(crate) type Connections = BTreeMap<(SocketAddr, SocketAddr), Connection>;

/// Removes the connections on which a worker only waits for a message. No drain would complete them.
pub(crate) fn ignore_blocking_reads(connections: &mut Connections) {
    connections.retain(|(local, _), connection| {
        let is_quiet = connection.since_received.min(connection.since_sent) >= RESPONSE_PAUSE;
        !(QUEUE_PORTS.contains(&local.port()) && is_quiet && !connection.has_unsent_data)
    });
}

impl Connection {
    fn has_request(&self) -> bool {
        self.has_unsent_data || (self.awaits_response && self.since_received < MAX_REQUEST_AGE)
    }

    fn is_in_use(&self) -> bool {
        self.has_request()
            || (self.since_sent < RESPONSE_PAUSE && self.since_received < MAX_STREAM_AGE)
    }
}

/// The requests that were in progress when the drain began. Pooled connections keep bringing new ones, which only the server can end.
#[derive(Debug)]
pub(crate) struct Drain {
    unfinished: Connections,
    finished_after: Option<Duration>,
    busy_connections: usize,
}

impl Drain {
    pub(crate) fn new(connections: Connections) -> Self {
        Self {
            unfinished: connections,
            finished_after: None,
            busy_connections: 0,
        }
    }

    /// Returns whether the task may get its stop signal.
    pub(crate) fn observe(&mut self, connections: &Connections, elapsed: Duration) -> bool {
        self.unfinished.retain(|ends, before| {
            let Some(now) = connections.get(ends) else {
                return false;
            };
            let was_answered = (!before.awaits_response && before.segments_sent > 0)
                || now.segments_sent != before.segments_sent;
            let has_next_request =
                was_answered && now.segments_received != before.segments_received;
            *before = *now;
            now.is_in_use() && !has_next_request
        });
        self.busy_connections = connections
            .values()
            .filter(|connection| connection.is_in_use())
            .count();
        if !self.unfinished.is_empty() {
            return false;
        }

        let finished_after = *self.finished_after.get_or_insert(elapsed);
        elapsed >= finished_after + QUIET_MOMENT_WAIT
            || !connections.values().any(Connection::has_request)
    }

    pub(crate) fn busy_connections(&self) -> u32 {
        u32::try_from(self.busy_connections).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays one connection, with a character for each second: `>` is data from the client, and `<` from the server. The drain begins at
    /// `|`. Returns its length in seconds, and the number of busy connections at its end.
    fn drain(script: &str) -> (u64, u32) {
        let address = SocketAddr::from(([10, 0, 0, 1], 80));
        let (mut connection, mut drain, mut elapsed) = (Connection::default(), None, 0);
        for event in script.chars().chain(std::iter::repeat_n('.', 1000)) {
            if event != '|' {
                connection.since_received += Duration::from_secs(1);
                connection.since_sent += Duration::from_secs(1);
            }
            if matches!(event, '<' | 'x') {
                connection.segments_sent += 1;
                (connection.since_sent, connection.awaits_response) = (Duration::ZERO, false);
            }
            if matches!(event, '>' | 'x') {
                connection.segments_received += 1;
                (connection.since_received, connection.awaits_response) = (Duration::ZERO, true);
            }

            let connections = Connections::from([((address, address), connection)]);
            if event == '|' {
                drain = Some(Drain::new(connections.clone()));
            }
            if let Some(drain) = &mut drain {
                if drain.observe(&connections, Duration::from_secs(elapsed)) {
                    return (elapsed, drain.busy_connections());
                }
                elapsed += 1;
            }
        }
        panic!("{script} never drains");
    }

    #[test]
    fn an_idle_connection_delays_nothing() {
        assert_eq!(drain("><...|"), (0, 0));
    }

    #[test]
    fn a_slow_request_an_upload_and_a_download_finish() {
        assert_eq!(drain(">.|.......<"), (10, 0));
        assert_eq!(drain("|>......<"), (10, 0));
        assert_eq!(drain("><>>|>>..>>.<"), (10, 0));
        assert_eq!(drain("><<|<<<<<<<<"), (10, 0));
    }

    #[test]
    fn a_busy_pool_is_left_to_the_server() {
        assert_eq!(drain("><>|<><><><><"), (3, 1));
        // `x` is a response that is followed by the next request at once.
        assert_eq!(drain(">x|xxxxxxxxxx"), (3, 1));
    }

    #[test]
    fn only_a_queue_servers_unanswered_request_is_a_blocking_read() {
        let is_awaited = |(port, seconds)| {
            let (address, age) = (
                SocketAddr::from(([10, 0, 0, 1], port)),
                Duration::from_secs(seconds),
            );
            let request = Connection {
                since_received: age,
                since_sent: age,
                awaits_response: true,
                ..Connection::default()
            };
            let mut connections = Connections::from([((address, address), request)]);
            ignore_blocking_reads(&mut connections);
            !Drain::new(connections.clone()).observe(&connections, Duration::ZERO)
        };
        assert_eq!(
            [(6379, 5), (6379, 0), (5432, 5)].map(is_awaited),
            [false, true, true]
        );
    }

    #[test]
    fn an_endless_stream_is_not_awaited() {
        assert_eq!(drain(&format!(">{}|<<<<", "<".repeat(100))), (0, 0));
    }
}
