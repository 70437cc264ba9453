//! The listening sockets of the newest table.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use tracing::{info, warn};

use crate::shared::{OpenListener, Shared};
use crate::worker::{BindError, listener};

const MAX_HOST_ADDRESSES: usize = 16;

/// A listener of the newest table.
#[derive(Debug)]
pub(super) struct Open {
    pub(super) listener: Arc<OpenListener>,
    /// Whether other listeners use its port.
    pub(super) is_shared: bool,
    /// The workers' listening sockets, retained for a successor.
    pub(super) sockets: Vec<Arc<TcpListener>>,
}

/// Returns the inherited sockets that have this load balancer's address, which may differ from its predecessor's.
pub(super) fn by_port(
    inherited: Vec<TcpListener>,
    shared: &Shared,
) -> BTreeMap<u16, Vec<Arc<TcpListener>>> {
    let mut sockets: BTreeMap<u16, Vec<_>> = BTreeMap::new();
    for socket in inherited {
        match socket.local_addr() {
            Ok(address) if address.ip() == shared.config.bind => {
                let of_port = sockets.entry(address.port()).or_default();
                of_port.push(Arc::new(socket));
            }
            Ok(address) => info!(%address, "not taken over: listeners have another address now"),
            Err(error) => warn!(error = &error as &dyn std::error::Error, "not taken over"),
        }
    }
    sockets
}

/// Opens sockets for one port, as many as there are workers.
pub(super) fn bind(
    shared: &Shared,
    port: u16,
    workers: usize,
) -> Result<Vec<Arc<TcpListener>>, BindError> {
    let sockets = listener::bind(shared.config.bind, port, workers)?;
    Ok(sockets.into_iter().map(Arc::new).collect())
}

/// Returns the IPv4 addresses from which this host may reach targets.
pub(super) fn host_addresses() -> Vec<String> {
    let interfaces = nix::ifaddrs::getifaddrs()
        .inspect_err(|error| warn!(%error, "cannot read the addresses of this host"));
    let interfaces = interfaces.into_iter().flatten();
    let all = interfaces.filter_map(|interface| Some(interface.address?.as_sockaddr_in()?.ip()));
    let sorted: BTreeSet<_> = all.filter(|address| !address.is_loopback()).collect();
    let first = sorted.iter().take(MAX_HOST_ADDRESSES);
    first.map(ToString::to_string).collect()
}

pub(super) fn bind_error(shared: &Shared, port: u16, cause: std::io::Error) -> BindError {
    let address = SocketAddr::new(shared.config.bind, port);
    BindError { address, cause }
}
