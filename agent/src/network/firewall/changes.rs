//! Watches for changes to the host's nftables tables, chains and rules.
//!
//! Uses netlink notifications, so no polling is needed.

use std::fmt;
use std::io;

use netlink_sys::protocols::NETLINK_NETFILTER;
use netlink_sys::{AsyncSocket, AsyncSocketExt as _, SocketAddr, TokioSocket};

/// `NFNLGRP_NFTABLES`, the group to which the kernel reports changes of nftables.
const GROUP: u32 = 7;
const HEADER: usize = 16;
/// The low byte of the nftables message types for adding or deleting a table, chain or rule. Set elements are ignored,
/// because the agent itself changes them for host ports.
const OF_INTEREST: [u8; 6] = [0, 2, 3, 5, 6, 8];

pub(super) struct Changes {
    socket: TokioSocket,
}

impl fmt::Debug for Changes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Changes")
    }
}

impl Changes {
    pub(super) fn listen() -> io::Result<Self> {
        let mut socket = TokioSocket::new(NETLINK_NETFILTER)?;
        socket.socket_mut().bind(&SocketAddr::new(0, 0))?;
        socket.socket_mut().add_membership(GROUP)?;
        Ok(Self { socket })
    }

    /// Waits for the next change. A socket buffer overflow counts as a change.
    pub(super) async fn next(&mut self) -> io::Result<()> {
        loop {
            match self.socket.recv_from_full().await {
                Ok((messages, _)) if concern(&messages) => return Ok(()),
                Ok(_) => {}
                Err(error) if error.raw_os_error() == Some(nix::libc::ENOBUFS) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }
}

/// Returns whether any netlink message in the buffer has a relevant type.
fn concern(mut messages: &[u8]) -> bool {
    while let [a, b, c, d, kind, ..] = *messages {
        if OF_INTEREST.contains(&kind) {
            return true;
        }
        let length = u32::from_ne_bytes([a, b, c, d]) as usize;
        // Netlink messages are 4-byte aligned.
        let next = length.max(HEADER).next_multiple_of(4);
        messages = messages.get(next..).unwrap_or_default();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(kind: u8, content: usize) -> Vec<u8> {
        let length = u32::try_from(HEADER + content).unwrap();
        let mut message = length.to_ne_bytes().to_vec();
        message.extend([kind, 10]);
        message.resize((HEADER + content).next_multiple_of(4), 0);
        message
    }

    #[test]
    fn a_port_is_no_news_and_a_table_behind_it_is() {
        let (element, deleted_table) = (message(12, 5), message(2, 0));
        assert!(!concern(&element));
        assert!(concern(&[element, deleted_table].concat()));
        assert!(!concern(&[]));
    }
}
