//! Listening sockets and the worker's accept loop.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener as Listening};
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::Backoff;
use socket2::{Domain, Protocol, SockRef, Type};
use tokio::net::TcpListener;
use tokio_util::task::TaskTracker;
use tracing::{debug, warn};

use crate::alarm::unless;
use crate::client::{Accepted, Arrival};
use crate::connection;
use crate::handover::turn;
use crate::shared::{OpenListener, Shared};
use crate::socket::Socket;

const BACKLOG: i32 = 4096;
/// Limits unsent response data in the kernel. Without a limit, the kernel buffers megabytes and the socket stays
/// unwritable for minutes, so a slow client would appear stalled.
const MAX_UNSENT: u32 = 128 * 1024;

/// A listener cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}")]
pub struct BindError {
    pub address: SocketAddr,
    #[source]
    pub cause: io::Error,
}

/// Opens a number of sockets for one port.
pub(crate) fn bind(
    address: IpAddr,
    port: u16,
    sockets: usize,
) -> Result<Vec<Listening>, BindError> {
    let address = SocketAddr::new(address, port);
    let opened = (0..sockets)
        .map(|_| listen(address))
        .collect::<io::Result<_>>();
    opened.map_err(|cause| BindError { address, cause })
}

fn listen(address: SocketAddr) -> io::Result<Listening> {
    let socket = open(address)?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Returns a socket that is bound to the address and does not listen yet. Other processes of this node may bind it too.
pub(crate) fn open(address: SocketAddr) -> io::Result<socket2::Socket> {
    let socket = socket2::Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Registers sockets with this thread's runtime.
pub(crate) fn watch(
    sockets: Vec<Listening>,
    address: SocketAddr,
) -> Result<Vec<TcpListener>, BindError> {
    let watched = sockets.into_iter().map(|socket| {
        // The connections that it accepts inherit this.
        SockRef::from(&socket).set_tcp_notsent_lowat(MAX_UNSENT)?;
        TcpListener::from_std(socket)
    });
    let watched = watched.collect::<io::Result<_>>();
    watched.map_err(|cause| BindError { address, cause })
}

/// Accepts connections until the listener closes. A successor begins only when its predecessor has stopped accepting.
pub(super) async fn accept(
    socket: &TcpListener,
    shared: &Arc<Shared>,
    worker: usize,
    listener: &Arc<OpenListener>,
    tracker: &TaskTracker,
) {
    let mut backoff = Backoff::new(Duration::from_millis(5), Duration::from_secs(1));
    let is_closing = || !listener.is_open();
    let mut phase = shared.phase.clone();
    if unless(is_closing, turn(&mut phase)).await.is_none() {
        return;
    }
    while let Some(accepted) = unless(is_closing, socket.accept()).await {
        match accepted {
            Ok((stream, peer)) => {
                backoff.reset();
                // Checked before any wait, so that one address cannot keep the others out.
                let Some(admitted) = shared.by_address.admit(peer.ip()) else {
                    debug!(client = %peer, "closed: its address has as many connections as it may");
                    listener.identity.traffic.refused_connection(worker);
                    continue;
                };
                let stream = Socket::accepted(stream);
                // Taken only after the accept: another listener may need the permit while this one waits for a client.
                let permit = Arc::clone(&shared.connections).acquire_owned();
                let Some(permit) = unless(|| listener.is_closed(), permit).await else {
                    return;
                };
                listener.identity.traffic.connected(worker);
                let accepted = Accepted {
                    shared: Arc::clone(shared),
                    worker,
                    listener: Arc::clone(listener),
                    peer,
                    arrival: Arrival::new(listener, peer),
                };
                let shared = Arc::clone(shared);
                tracker.spawn_local(async move {
                    let _held = (permit, admitted);
                    let _woken = shared.alarm.wake_me(worker).await;
                    connection::serve(accepted, stream).await;
                });
            }
            Err(error) if is_connection_error(&error) => {}
            Err(error) => {
                warn!(
                    port = listener.port,
                    error = &error as &dyn std::error::Error,
                    "cannot accept connections"
                );
                tokio::time::sleep(backoff.pause()).await;
            }
        }
    }
}

/// Returns whether one connection failed, and not the listener (accept(2)).
fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
    )
}
