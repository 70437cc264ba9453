//! Reads the activity of a container's incoming TCP connections.

use std::collections::BTreeSet;
use std::time::Duration;
use std::{fs, io};

use super::{ESTABLISHED, Sockets, TCP_INFO};
use crate::network::netlink::attributes;
use crate::task::Protocol;
use crate::task::drain::{Connection, Connections};

/// Offsets in `inet_diag_msg`.
const SEND_QUEUE: usize = 60;
const INODE: usize = 68;
const ATTRIBUTES: usize = 72;
/// Offsets in `tcp_info`.
const LAST_DATA_SENT: usize = 44;
const LAST_DATA_RECEIVED: usize = 52;
const DATA_SEGMENTS_IN: usize = 152;
const DATA_SEGMENTS_OUT: usize = 156;

impl Sockets {
    /// Returns the connections that other tasks have opened. `process` is any process in the namespace.
    pub(crate) fn incoming(&self, process: u32) -> io::Result<Connections> {
        let mut connections = self.accepted(process)?;
        connections.retain(|(local, peer), _| !peer.ip().is_loopback() && peer.ip() != local.ip());
        Ok(connections)
    }

    fn accepted(&self, process: u32) -> io::Result<Connections> {
        let ports = BTreeSet::from_iter(
            self.listening(Protocol::Tcp)?
                .into_iter()
                .map(|address| address.port()),
        );
        let (mut connections, mut answered) = (Connections::new(), None);
        self.list(Protocol::Tcp, ESTABLISHED, &mut |entry, body| {
            let Some((mut connection, inode)) =
                parse(body).filter(|_| ports.contains(&entry.local.port()))
            else {
                return;
            };
            // Both sides have sent data within one tick of the kernel's clock, so the times do not say which was last.
            if connection.since_received == connection.since_sent
                && connection.segments_received > 0
            {
                connection.awaits_response = !answered
                    .get_or_insert_with(|| answered_at_once(process))
                    .contains(&inode);
            }
            connections.insert((entry.local, entry.peer), connection);
        })?;
        Ok(connections)
    }
}

/// Returns a connection and the inode of its socket.
fn parse(body: &[u8]) -> Option<(Connection, u32)> {
    let number = |bytes: &[u8], offset: usize| {
        Some(u32::from_ne_bytes(*bytes.get(offset..)?.first_chunk()?))
    };
    let (_, info, _) =
        attributes(body.get(ATTRIBUTES..)?).find(|(kind, ..)| *kind == u16::from(TCP_INFO))?;
    let (received, sent) = (
        number(info, LAST_DATA_RECEIVED)?,
        number(info, LAST_DATA_SENT)?,
    );
    let segments_received = number(info, DATA_SEGMENTS_IN)?;

    let connection = Connection {
        segments_received,
        segments_sent: number(info, DATA_SEGMENTS_OUT)?,
        since_received: Duration::from_millis(received.into()),
        since_sent: Duration::from_millis(sent.into()),
        awaits_response: received < sent && segments_received > 0,
        has_unsent_data: number(body, SEND_QUEUE)? > 0,
    };
    Some((connection, number(body, INODE)?))
}

/// Returns the inodes of the sockets in "ping-pong" mode. A socket enters it when it answers data at once, and leaves it when data stays
/// unanswered for 40 ms. Only `/proc` shows the mode.
fn answered_at_once(process: u32) -> BTreeSet<u32> {
    let mut inodes = BTreeSet::new();
    // A kernel without IPv6 has no second table.
    for table in ["tcp", "tcp6"]
        .iter()
        .filter_map(|name| fs::read_to_string(format!("/proc/{process}/net/{name}")).ok())
    {
        inodes.extend(table.lines().filter_map(|line| {
            let mut columns = line
                .split_whitespace()
                .map(|column| column.parse::<u32>().ok());
            let (inode, mode) = (columns.nth(9)??, columns.nth(4)??);
            (mode & 1 == 1).then_some(inode)
        }));
    }
    inodes
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};
    use std::time::Instant;

    use super::*;

    #[test]
    fn the_kernel_shows_which_side_has_sent_last() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        for messages in [0, 1, 8, 9] {
            let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            let (server, peer) = listener.accept().unwrap();
            let mut sides = [&client, &server];
            for _ in 0..messages {
                sides[0].write_all(b"x").unwrap();
                sides[1].read_exact(&mut [0]).unwrap();
                sides.reverse();
            }

            // The mode settles when the delayed acknowledgement is due.
            let began = Instant::now();
            let connection = loop {
                let all = Sockets::of_this_process()
                    .accepted(std::process::id())
                    .unwrap();
                let connection = all[&(server.local_addr().unwrap(), peer)];
                if connection.awaits_response == (messages % 2 == 1)
                    && connection.since_received.as_millis() > 100
                {
                    break connection;
                }
                assert!(began.elapsed().as_secs() < 30, "{messages}: {connection:?}");
            };
            assert_eq!(
                connection.segments_received + connection.segments_sent,
                messages
            );
        }
    }
}
