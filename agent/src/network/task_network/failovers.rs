//! Closes the connections of local tasks to a service's former primary.
//!
//! A host that has lost power sends no reset. Without this, a client that waits for its reply would wait until TCP gives up, which
//! takes from 15 minutes to hours.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use netlink_sys::protocols::NETLINK_SOCK_DIAG;
use nix::libc::ENOENT;
use roadstead_client::proto::agent::{NetworkView, VirtualAddress};

use crate::network::namespace;
use crate::network::netlink::{self, ACK, DUMP, HEADER, ask, message};

const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
/// The states `TCP_ESTABLISHED` and `TCP_SYN_SENT`.
const OPEN: u32 = 0b110;
/// The size of `inet_diag_sockid`, which starts with two ports and two addresses of 16 bytes.
const ID_BYTES: usize = 48;

/// The last primary of each virtual address and client. Networks can use the same address for different services.
#[derive(Debug, Default)]
pub(super) struct Primaries(BTreeMap<(u32, u32), u32>);

impl Primaries {
    /// Returns the virtual addresses and clients that have another primary in this view.
    pub(super) fn update(&mut self, view: &NetworkView) -> Vec<(u32, u32)> {
        let (before, mut changed) = (std::mem::take(&mut self.0), Vec::new());
        for VirtualAddress {
            address,
            clients,
            targets,
            follows_primary,
        } in &view.virtual_addresses
        {
            for client in clients.iter().filter(|_| *follows_primary) {
                let key = (*address, *client);
                let (old, new) = (before.get(&key), targets.first());
                changed.extend(old.zip(new).filter(|(old, new)| old != new).map(|_| key));
                self.0.extend(new.or(old).map(|primary| (key, *primary)));
            }
        }
        changed
    }
}

/// Aborts the TCP connections in a network namespace that have one of these pairs of remote and local address.
pub(super) fn close(namespace: &Path, pairs: &[(u32, u32)]) -> io::Result<()> {
    let socket = namespace::open_in(namespace, || netlink::connect(NETLINK_SOCK_DIAG))?;
    // Java connects to IPv4 addresses from IPv6 sockets, which have them in their last four bytes.
    for (family, offset) in [(AF_INET, 0), (AF_INET6, 12)] {
        let request = |kind, flags, id: &[u8]| {
            message(
                kind,
                flags,
                &[&[family, IPPROTO_TCP, 0, 0], &OPEN.to_ne_bytes(), id],
            )
        };
        let stale_id = |listed: &[u8]| {
            let id: [u8; ID_BYTES] = *listed.get(HEADER + 4..)?.first_chunk()?;
            let address = |start: usize| {
                id[start + offset..]
                    .first_chunk()
                    .copied()
                    .map(u32::from_be_bytes)
            };
            pairs.contains(&(address(20)?, address(4)?)).then_some(id)
        };
        let mut stale = Vec::new();
        ask(
            &socket,
            &request(SOCK_DIAG_BY_FAMILY, DUMP, &[0; ID_BYTES]),
            |listed| stale.extend(stale_id(listed)),
        )?;
        for id in stale {
            match ask(&socket, &request(SOCK_DESTROY, ACK, &id), |_| ()) {
                // The client has closed it meanwhile.
                Err(error) if error.raw_os_error() == Some(ENOENT) => {}
                other => other?,
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_primary_closes_connections() {
        let mut primaries = Primaries::default();
        let closes = [vec![7], vec![], vec![7], vec![], vec![8], vec![8], vec![9]].map(|targets| {
            let view = NetworkView {
                virtual_addresses: vec![VirtualAddress {
                    address: 1,
                    clients: vec![2],
                    targets,
                    follows_primary: true,
                }],
                ..NetworkView::default()
            };
            primaries.update(&view) == [(1, 2)]
        });
        assert_eq!(closes, [false, false, false, false, true, false, true]);
    }
}
