//! Keeps listening sockets in systemd's file descriptor store (`FileDescriptorStoreMax=`, sd_notify(3)).
//!
//! However this process exits, new connections queue for the next process instead of being refused.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsFd as _;
use std::sync::{Arc, Weak};

use nix::sys::socket::{getsockopt, sockopt};
use nix::sys::stat::fstat;
use sd_notify::NotifyState;
use tracing::{info, warn};

use super::notify;
use crate::descriptor::inherited;

/// The maximum number of descriptors per message (the kernel's SCM_MAX_FD is 253).
const MAX_FDS_PER_MESSAGE: usize = 128;

/// The socket information passed by systemd is invalid.
#[derive(Debug, thiserror::Error)]
#[error("cannot take over the sockets that LISTEN_FDS says systemd has kept")]
pub(crate) struct StoreError(#[source] io::Error);

/// Tracks this unit's sockets in systemd's store.
#[derive(Debug, Default)]
pub(crate) struct Store {
    /// Keyed by systemd descriptor name. The references are weak so that a socket does not outlive its listener.
    kept: BTreeMap<String, Vec<Weak<TcpListener>>>,
}

/// An update to systemd's store.
#[derive(Debug)]
enum Change {
    /// Closes all stored descriptors with this name.
    Forget(String),
    Keep(String, Vec<Arc<TcpListener>>),
}

impl Store {
    /// Returns the store's state and the listening sockets that systemd passed in. Call this once, at startup.
    ///
    /// # Errors
    /// Fails if the environment is malformed or names descriptors that are not open.
    pub(crate) fn take() -> Result<(Self, Vec<TcpListener>), StoreError> {
        let mut store = Self::default();
        // Ignore `LISTEN_*` variables inherited from a predecessor, which were meant for that process.
        if sd_notify::listen_fds().map_err(StoreError)?.len() == 0 {
            return Ok((store, Vec::new()));
        }
        let named = sd_notify::listen_fds_with_names().map_err(StoreError)?;
        let mut seen = BTreeSet::new();
        let mut sockets = Vec::new();
        for (number, name) in named {
            let descriptor = inherited(number).map_err(StoreError)?;
            store.kept.entry(name.clone()).or_default();
            let listens = getsockopt(&descriptor, sockopt::AcceptConn).unwrap_or(false);
            let inode = fstat(&descriptor)
                .map_err(|errno| StoreError(errno.into()))?
                .st_ino;
            if !listens || !seen.insert(inode) {
                info!(
                    name,
                    "not taken over: it is not a listening socket, or is a duplicate"
                );
                continue;
            }
            let socket = TcpListener::from(descriptor);
            socket.set_nonblocking(true).map_err(StoreError)?;
            sockets.push(socket);
        }
        Ok((store, sockets))
    }

    /// Reconstructs the store's state from the sockets inherited from a predecessor.
    pub(crate) fn after(sockets: &[TcpListener]) -> Self {
        let addresses = sockets.iter().filter_map(|socket| socket.local_addr().ok());
        Self {
            kept: addresses
                .map(|address| (name(address), Vec::new()))
                .collect(),
        }
    }

    /// Updates systemd's store to hold exactly these sockets.
    pub(crate) fn keep(&mut self, sockets: &[Arc<TcpListener>]) {
        for change in self.change(by_name(sockets)) {
            match change {
                Change::Forget(name) => {
                    notify(
                        &[NotifyState::FdStoreRemove, NotifyState::FdName(&name)],
                        &[],
                    );
                }
                Change::Keep(name, sockets) => {
                    for some in sockets.chunks(MAX_FDS_PER_MESSAGE) {
                        let descriptors: Vec<_> =
                            some.iter().map(|socket| socket.as_fd()).collect();
                        notify(
                            &[NotifyState::FdStore, NotifyState::FdName(&name)],
                            &descriptors,
                        );
                    }
                }
            }
        }
    }

    /// Records the desired sockets and returns the updates to send to systemd.
    fn change(&mut self, wanted: BTreeMap<String, Vec<Arc<TcpListener>>>) -> Vec<Change> {
        let mut changes = Vec::new();
        self.kept.retain(|name, _| {
            let stays = wanted.contains_key(name);
            if !stays {
                changes.push(Change::Forget(name.clone()));
            }
            stays
        });
        for (name, sockets) in wanted {
            let kept = self.kept.get(&name);
            if kept.is_some_and(|kept| are_the_same(kept, &sockets)) {
                continue;
            }
            // An earlier process may have stored different sockets under this name.
            if kept.is_some() {
                changes.push(Change::Forget(name.clone()));
            }
            let weak = sockets.iter().map(Arc::downgrade).collect();
            self.kept.insert(name.clone(), weak);
            changes.push(Change::Keep(name, sockets));
        }
        changes
    }
}

fn are_the_same(kept: &[Weak<TcpListener>], sockets: &[Arc<TcpListener>]) -> bool {
    kept.len() == sockets.len()
        && kept
            .iter()
            .zip(sockets)
            .all(|(kept, socket)| kept.as_ptr() == Arc::as_ptr(socket))
}

fn by_name(sockets: &[Arc<TcpListener>]) -> BTreeMap<String, Vec<Arc<TcpListener>>> {
    let mut named: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for socket in sockets {
        match socket.local_addr() {
            Ok(address) => named
                .entry(name(address))
                .or_default()
                .push(Arc::clone(socket)),
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                warn!(error, "cannot preserve a listening socket across a restart");
            }
        }
    }
    named
}

/// Returns a descriptor name without colons, which systemd uses as separators (sd_listen_fds(3)).
fn name(address: SocketAddr) -> String {
    format!("listener-{}-{}", address.ip(), address.port()).replace(':', "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listening(address: &str) -> Arc<TcpListener> {
        Arc::new(TcpListener::bind(address).unwrap())
    }

    fn sync_messages(store: &mut Store, sockets: &[Arc<TcpListener>]) -> Vec<String> {
        let changes = store.change(by_name(sockets)).into_iter();
        let messages = changes.map(|change| match change {
            Change::Forget(name) => format!("forget {name}"),
            Change::Keep(name, sockets) => format!("keep {} as {name}", sockets.len()),
        });
        messages.collect()
    }

    #[test]
    fn each_added_or_removed_socket_is_sent_to_systemd_once() {
        let mut store = Store::default();
        let (one, other) = (listening("127.0.0.1:0"), listening("127.0.0.1:0"));
        let name_of = |socket: &TcpListener| name(socket.local_addr().unwrap());
        let both = [Arc::clone(&one), Arc::clone(&one), Arc::clone(&other)];
        let mut messages = sync_messages(&mut store, &both);
        messages.sort();
        let mut wanted = [
            format!("keep 2 as {}", name_of(&one)),
            format!("keep 1 as {}", name_of(&other)),
        ];
        wanted.sort();
        assert_eq!(messages, wanted);
        assert!(sync_messages(&mut store, &both).is_empty());
        assert_eq!(
            sync_messages(&mut store, &both[..2]),
            [format!("forget {}", name_of(&other))]
        );
    }

    #[test]
    fn a_port_that_is_opened_anew_has_its_new_socket_kept_and_no_old_one() {
        let mut store = Store::default();
        let first = listening("127.0.0.1:0");
        let address = first.local_addr().unwrap();
        sync_messages(&mut store, &[first]);
        let again = listening(&address.to_string());
        let name = name(address);
        assert_eq!(
            sync_messages(&mut store, &[again]),
            [format!("forget {name}"), format!("keep 1 as {name}")]
        );
    }

    #[test]
    fn unused_sockets_of_an_earlier_process_are_removed_from_the_store() {
        let left = String::from("listener-0.0.0.0-80");
        let mut store = Store {
            kept: BTreeMap::from([(left, Vec::new())]),
        };
        assert_eq!(
            sync_messages(&mut store, &[]),
            ["forget listener-0.0.0.0-80"]
        );
        assert!(sync_messages(&mut store, &[]).is_empty());
    }

    #[test]
    fn a_successor_removes_the_stored_sockets_of_a_deleted_listener() {
        let left = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = left.local_addr().unwrap();
        let mut store = Store::after(&[left]);
        assert_eq!(
            sync_messages(&mut store, &[]),
            [format!("forget {}", name(address))]
        );
    }

    #[test]
    fn a_name_has_no_colon() {
        assert_eq!(name("[::]:443".parse().unwrap()), "listener-__-443");
    }
}
