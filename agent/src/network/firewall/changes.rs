//! Watches for changes to the host's nftables tables, chains and rules.
//!
//! Uses netlink notifications, so no polling is needed.

use std::io;

use netlink_sys::{AsyncSocket, AsyncSocketExt as _, SocketAddr, TokioSocket};
use nix::libc::NETLINK_NETFILTER;

/// `NFNLGRP_NFTABLES`, the group to which the kernel reports changes of nftables.
const GROUP: u32 = 7;
const HEADER: usize = 16;
/// The offset of a message's first attribute value, which is the name of its table.
const TABLE_NAME: usize = HEADER + 8;
/// The low bytes of the message types that add or delete these objects. Set elements are ignored, because the agent itself
/// changes them for host ports.
const TABLES: [u8; 2] = [0, 2];
const CHAINS_AND_RULES: [u8; 4] = [3, 5, 6, 8];

pub(super) struct Changes {
    socket: TokioSocket,
}

impl Changes {
    pub(super) fn listen() -> io::Result<Self> {
        let socket = TokioSocket::new(NETLINK_NETFILTER)?;
        socket.socket_ref().bind(&SocketAddr::new(0, 0))?;
        socket.socket_ref().add_membership(GROUP)?;
        Ok(Self { socket })
    }

    /// Waits for the next change. A socket buffer overflow counts as a change.
    ///
    /// The chains and rules of `busy_table` are ignored, except its canary. The agent changes them with every task.
    pub(super) async fn next(&mut self, busy_table: &str) -> io::Result<()> {
        loop {
            match self.socket.recv_from_full().await {
                Ok((messages, _)) if need_repair(&messages, busy_table) => return Ok(()),
                Ok(_) => {}
                Err(error) if error.raw_os_error() == Some(nix::libc::ENOBUFS) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }
}

/// Returns whether any netlink message in the buffer reports a relevant change.
fn need_repair(mut messages: &[u8], busy_table: &str) -> bool {
    while let [a, b, c, d, kind, ..] = *messages {
        let table = messages.get(TABLE_NAME..).unwrap_or_default();
        let is_busy = matches!(table.strip_prefix(busy_table.as_bytes()), Some([0, ..]))
            && !is_about_canary(messages, busy_table);
        if TABLES.contains(&kind) || (CHAINS_AND_RULES.contains(&kind) && !is_busy) {
            return true;
        }
        let length = u32::from_ne_bytes([a, b, c, d]) as usize;
        // Netlink messages are 4-byte aligned.
        let next = length.max(HEADER).next_multiple_of(4);
        messages = messages.get(next..).unwrap_or_default();
    }
    false
}

/// A rule's second attribute is the name of its chain.
fn is_about_canary(message: &[u8], table: &str) -> bool {
    let chain = TABLE_NAME + (table.len() + 1).next_multiple_of(4) + 4;
    message
        .get(chain..)
        .is_some_and(|name| name.starts_with(super::CANARY_CHAIN.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELETE_TABLE: u8 = 2;
    const ADD_RULE: u8 = 6;
    const ADD_ELEMENT: u8 = 12;

    fn message(kind: u8, table: &str) -> Vec<u8> {
        let length = TABLE_NAME + table.len() + 1;
        let mut message = u32::try_from(length).unwrap().to_ne_bytes().to_vec();
        message.extend([kind, 10]);
        message.resize(TABLE_NAME, 0);
        message.extend(table.bytes());
        message.resize(length.next_multiple_of(4), 0);
        message
    }

    #[test]
    fn the_agent_s_routine_changes_cause_no_repair_and_hide_no_other_change() {
        let routine = [message(ADD_ELEMENT, "agent"), message(ADD_RULE, "network")].concat();
        assert!(!need_repair(&routine, "network"));
        for other in [
            message(DELETE_TABLE, "network"),
            message(ADD_RULE, "filter"),
            message(ADD_RULE, "network2"),
        ] {
            assert!(need_repair(&[routine.clone(), other].concat(), "network"));
        }
    }
}
