//! Explains why a container's mapped ports accept no connections: it listens on the loopback address, or on another port.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Most applications have opened their port by then.
const FIRST_CHECK: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_mins(1);
const MAX_LISTED: usize = 5;

/// The checks of one container. They end when it listens as it should.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PortCheck {
    pub(crate) due: Option<Instant>,
    pause: Duration,
    pub(crate) warning: Option<String>,
}

impl PortCheck {
    pub(crate) fn start(now: Instant) -> Self {
        Self {
            due: Some(now + FIRST_CHECK),
            pause: FIRST_CHECK,
            warning: None,
        }
    }

    pub(crate) fn observe(&mut self, warning: Option<String>, now: Instant) {
        self.due = warning.as_ref().map(|_| now + self.pause);
        self.pause = self.pause.mul_f32(1.25).min(MAX_PAUSE);
        self.warning = warning;
    }
}

/// A closed port beside an open one gets no warning, because files often map a port that is rarely used, such as a debugger's.
pub(crate) fn diagnose(mapped: &BTreeSet<u16>, sockets: &BTreeSet<SocketAddr>) -> Option<String> {
    let is_open = |port: &u16| {
        sockets
            .iter()
            .any(|socket| socket.port() == *port && !socket.ip().is_loopback())
    };
    if let Some(local) = sockets
        .iter()
        .find(|socket| mapped.contains(&socket.port()) && !is_open(&socket.port()))
    {
        let port = local.port();
        return Some(format!(
            "nothing accepts connections on port {port}; the container listens on {local}, and must listen on 0.0.0.0:{port}"
        ));
    }
    let port = mapped.first().filter(|_| !mapped.iter().any(is_open))?;
    let listed =
        Vec::from_iter(sockets.iter().take(MAX_LISTED).map(ToString::to_string)).join(", ");
    let listed = if listed.is_empty() {
        "no TCP port"
    } else {
        &listed
    };
    Some(format!(
        "nothing accepts connections on port {port}; the container listens on {listed}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_names_where_the_container_listens() {
        for (sockets, expected) in [
            (
                "127.0.0.1:8000",
                Some("127.0.0.1:8000, and must listen on 0.0.0.0:8000"),
            ),
            ("0.0.0.0:3000", Some("0.0.0.0:3000")),
            ("", Some("no TCP port")),
            ("[::]:8000", None),
            ("127.0.0.1:8000 10.0.0.2:8000", None),
        ] {
            let sockets = sockets
                .split_whitespace()
                .map(|socket| socket.parse().unwrap())
                .collect();
            let expected = expected.map(|end| {
                format!("nothing accepts connections on port 8000; the container listens on {end}")
            });
            assert_eq!(diagnose(&[8000, 9229].into(), &sockets), expected);
        }
    }
}
