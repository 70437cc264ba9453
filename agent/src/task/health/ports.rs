//! Explains why a container's mapped ports accept no connections: it listens on the loopback address, or on another port.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

/// Most applications have opened their port by then.
const FIRST_CHECK: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_mins(1);
const MAX_LISTED: usize = 5;
const MAX_SOCKETS: usize = 4096;
/// TCP_LISTEN in /proc/net/tcp.
const LISTEN: &str = "0A";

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

/// Returns the listening TCP sockets in a process's network namespace.
pub(crate) fn listening(process: u32) -> io::Result<BTreeSet<SocketAddr>> {
    let read = |table| {
        File::open(format!("/proc/{process}/net/{table}")).map(|file| parse(BufReader::new(file)))
    };
    // A kernel without IPv6 has no second table.
    Ok(&read("tcp")? | &read("tcp6").unwrap_or_default())
}

/// The kernel lists the listening sockets first.
fn parse(table: impl BufRead) -> BTreeSet<SocketAddr> {
    let socket = |line: io::Result<String>| {
        let line = line.ok()?;
        let [_, local, _, LISTEN] = Vec::from_iter(line.split_whitespace().take(4))[..] else {
            return None;
        };
        let (address, port) = local.split_once(':')?;
        let words = (0..address.len() / 8)
            .map(|word| u32::from_str_radix(address.get(8 * word..8 * word + 8)?, 16).ok());
        let bytes =
            Option::<Vec<_>>::from_iter(words.map(|word| word.map(u32::to_ne_bytes)))?.concat();
        let address = <[u8; 4]>::try_from(&bytes[..])
            .map(IpAddr::from)
            .or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from));
        Some(SocketAddr::new(
            address.ok()?.to_canonical(),
            u16::from_str_radix(port, 16).ok()?,
        ))
    };
    table
        .lines()
        .skip(1)
        .take(MAX_SOCKETS)
        .map_while(socket)
        .collect()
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
    fn the_kernel_lists_a_socket_of_this_process() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(
            listening(std::process::id())
                .unwrap()
                .contains(&listener.local_addr().unwrap())
        );
    }

    #[test]
    fn ipv6_addresses_are_read_and_connections_are_not() {
        let table = "sl local_address remote_address st
            0: 00000000000000000000000001000000:1F40 0:0000 0A
            1: 0000000000000000FFFF00000100007F:0050 0:0000 0A
            2: 00000000000000000000000000000000:0051 0:0000 01";
        assert_eq!(
            parse(table.as_bytes()),
            ["[::1]:8000", "127.0.0.1:80"]
                .map(|socket| socket.parse().unwrap())
                .into()
        );
    }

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
