//! The datagrams between one client and its target.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::UdpSocket;
use tokio_util::task::AbortOnDropHandle;

use super::MAX_DATAGRAM_BYTES;
use super::socket::{Endpoints, ListenerSocket};
use crate::table::{RoutingTable, TargetGroup, UdpListener};
use crate::target::{Target, Ticket};

/// As on NLB.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Long enough for a reply, and short enough not to delay a deployment.
const DRAINING_IDLE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Flow {
    upstream: Arc<Upstream>,
    group_arn: String,
    /// Keeps the target from counting as drained.
    ticket: Ticket,
    replies: AbortOnDropHandle<io::Result<()>>,
}

struct Upstream {
    socket: UdpSocket,
    last_used: Mutex<Instant>,
}

impl Flow {
    pub(super) fn open(
        table: &RoutingTable,
        endpoints: Endpoints,
        listener_socket: &Arc<ListenerSocket>,
    ) -> io::Result<Self> {
        let listener =
            admitting_listener(table, endpoints).ok_or(io::ErrorKind::PermissionDenied)?;
        let group = listener
            .forward
            .choose(rand::random())
            .and_then(|arn| find_group(table, arn));
        let (group, (ticket, address)) = group
            .zip(group.and_then(pick))
            .ok_or_else(|| io::Error::other("there is no target"))?;
        let socket = Socket::new(
            Domain::for_address(address),
            Type::DGRAM.nonblocking(),
            None,
        )?;
        socket.connect(&address.into())?;
        let upstream = Arc::new(Upstream {
            socket: UdpSocket::from_std(socket.into())?,
            last_used: Mutex::new(Instant::now()),
        });
        let replies = tokio::spawn(relay_replies(
            Arc::clone(&upstream),
            Arc::clone(listener_socket),
            endpoints,
        ));
        Ok(Self {
            upstream,
            group_arn: group.arn.clone(),
            ticket,
            replies: AbortOnDropHandle::new(replies),
        })
    }

    /// Drops the datagram if the socket's buffer is full, so that one slow target cannot hold up the others.
    pub(super) fn send(&self, datagram: &[u8]) -> io::Result<()> {
        *self.upstream.last_used.lock() = Instant::now();
        match SockRef::from(&self.upstream.socket).send(datagram) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) fn last_used(&self) -> Instant {
        *self.upstream.last_used.lock()
    }

    /// Returns false if the client's next datagram should start a new flow.
    pub(super) fn is_current(&self, table: &RoutingTable, endpoints: Endpoints) -> bool {
        let target = self.ticket.target();
        let timeout = if target.is_draining() {
            DRAINING_IDLE_TIMEOUT
        } else {
            IDLE_TIMEOUT
        };
        let is_routed = admitting_listener(table, endpoints).is_some_and(|listener| {
            listener
                .forward
                .groups
                .iter()
                .any(|choice| choice.group == self.group_arn)
        });
        let is_usable = find_group(table, &self.group_arn).is_some_and(|group| {
            group
                .targets
                .iter()
                .any(|member| Arc::ptr_eq(member, target))
                && (target.is_healthy()
                    || target.is_draining()
                    || !group.targets.iter().any(|other| is_ready(other)))
        });
        is_routed
            && is_usable
            && !target.is_cut()
            && !self.replies.is_finished()
            && self.last_used().elapsed() < timeout
    }
}

fn admitting_listener(table: &RoutingTable, endpoints: Endpoints) -> Option<&UdpListener> {
    let on_port = || {
        table
            .udp_listeners
            .iter()
            .filter(|listener| listener.port == endpoints.local.port())
    };
    let listener = on_port().find(|listener| {
        listener
            .addresses
            .contains(&endpoints.local.ip().to_canonical())
    });
    let listener = listener.or_else(|| on_port().find(|listener| listener.addresses.is_empty()))?;
    listener
        .access
        .admits(endpoints.client.ip())
        .then_some(listener)
}

fn find_group<'t>(table: &'t RoutingTable, arn: &str) -> Option<&'t TargetGroup> {
    table.group(arn).map(AsRef::as_ref)
}

fn is_ready(target: &Target) -> bool {
    target.is_healthy() && !target.is_draining()
}

/// Takes the healthy targets in turn. Like NLB, it fails open when none is healthy.
fn pick(group: &TargetGroup) -> Option<(Ticket, SocketAddr)> {
    let any_ready = group.targets.iter().any(|target| is_ready(target));
    let candidates = group
        .targets
        .iter()
        .zip(&group.udp_ports)
        .filter(|(target, _)| !any_ready || is_ready(target));
    let count = candidates.clone().count();
    candidates
        .cycle()
        .skip(group.round(0).checked_rem(count)?)
        .take(count)
        .find_map(|(target, port)| {
            Some((
                Ticket::begin(target, None, 0)?,
                SocketAddr::new(target.address().ip(), *port),
            ))
        })
}

async fn relay_replies(
    upstream: Arc<Upstream>,
    listener: Arc<ListenerSocket>,
    endpoints: Endpoints,
) -> io::Result<()> {
    loop {
        // An idle flow holds no buffer.
        upstream.socket.peek_sender().await?;
        let mut datagram = Vec::with_capacity(MAX_DATAGRAM_BYTES);
        upstream.socket.recv_buf(&mut datagram).await?;
        *upstream.last_used.lock() = Instant::now();
        listener.reply(&datagram, endpoints).await?;
    }
}
