//! Closes the connections of local tasks to a service's former primary.
//!
//! A host that has lost power sends no reset. Without this, a client that waits for its reply would wait until TCP gives up, which
//! takes from 15 minutes to hours.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::Path;

use roadstead_client::proto::agent::{NetworkView, VirtualAddress};

use crate::network::sockets::{ESTABLISHED, SYN_SENT, Sockets};
use crate::task::Protocol;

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
    let sockets = Sockets::in_namespace(namespace)?;
    let mut stale = Vec::new();
    sockets.list(Protocol::Tcp, ESTABLISHED | SYN_SENT, &mut |entry, _| {
        if let (IpAddr::V4(peer), IpAddr::V4(local)) = (entry.peer.ip(), entry.local.ip())
            && pairs.contains(&(peer.into(), local.into()))
        {
            stale.push(entry);
        }
    })?;
    stale.iter().try_for_each(|entry| sockets.abort(entry))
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
