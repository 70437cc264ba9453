//! Relays TCP connections.
//!
//! If a rule matches on the host, the `ClientHello` is inspected for the server name (SNI) and then forwarded with the
//! rest. A TLS listener decrypts the connection first.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::BytesMut;
use http::HeaderMap;
use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio_rustls::server::TlsStream;
use tracing::debug;

use super::LocalResponse;
use super::attempt::connected;
use super::kind::Kind;
use super::pick::{Search, Step};
use super::tunnel::{Side, Tunnel};
use crate::alarm::unless;
use crate::client::{Accepted, Client, Responder};
use crate::clock::Limits;
use crate::routing::{self, RequestAttributes};
use crate::socket::Socket;
use crate::table::TcpMatchMode;
use crate::target::Ticket;
use crate::tls::Tls;
use crate::upstream::Stream;

/// The maximum size of a `ClientHello`.
const MAX_HELLO: usize = 32 * 1024;
/// Enough capacity for a typical `ClientHello`, which arrives in one read.
const USUAL_HELLO: usize = 2048;

/// Relays a connection until it closes. `told` indicates whether the rules need the server name.
pub(crate) async fn serve(accepted: Accepted, mut stream: Socket, mode: TcpMatchMode) {
    let (name, read) = if mode == TcpMatchMode::Name {
        match accepted.in_time(server_name(&mut stream)).await {
            Ok(read) => read,
            Err(error) => {
                debug!(client = %accepted.peer, error = &error as &dyn std::error::Error, "no first message");
                return;
            }
        }
    } else {
        (None, BytesMut::new())
    };
    relay(accepted, stream, name, read).await;
}

pub(crate) async fn serve_tls(accepted: Accepted, tls: &Tls, stream: Socket) {
    match Box::pin(accepted.in_time(tls.accept(stream))).await {
        Ok(stream) => {
            let name = stream.get_ref().1.server_name().map(str::to_owned);
            relay(accepted, stream, name, BytesMut::new()).await;
        }
        Err(error) => {
            debug!(client = %accepted.peer, error = &error as &dyn std::error::Error, "no handshake");
        }
    }
}

trait ClientStream: AsyncRead + AsyncWrite + Unpin {
    fn socket(&self) -> &Socket;
}

impl ClientStream for Socket {
    fn socket(&self) -> &Socket {
        self
    }
}

impl ClientStream for TlsStream<Socket> {
    fn socket(&self) -> &Socket {
        self.get_ref().0
    }
}

/// `name` is the client's server name, and `read` has the bytes that were already read from the client.
async fn relay(
    accepted: Accepted,
    stream: impl ClientStream,
    name: Option<String>,
    read: BytesMut,
) {
    let limits = Limits {
        silence: accepted.shared.config.tcp_timeout,
        ..accepted.shared.limits
    };
    let client = Arc::new(Client::new(accepted, None));
    let responder = Responder::new(Arc::clone(&client), limits);
    let connecting = connect(&responder, name.as_deref().unwrap_or_default());
    let found = unless(|| client.listener.is_closed(), connecting).await;
    let Some((connection, ticket)) = found.flatten() else {
        return;
    };
    let read = match (
        ticket.target().proxy_protocol(),
        stream.socket().as_ref().local_addr(),
    ) {
        (Some(protocol), Ok(destination)) => {
            let source = SocketAddr::new(client.address, client.port);
            let destination = SocketAddr::new(destination.ip().to_canonical(), destination.port());
            let mut bytes = BytesMut::from(protocol.header(source, destination).as_slice());
            bytes.extend_from_slice(&read);
            bytes
        }
        (Some(_), Err(error)) => {
            debug!(client = %client.address, error = &error as &dyn std::error::Error, "it is gone");
            return;
        }
        (None, _) => read,
    };
    let tunnel = Tunnel {
        stream: connection,
        input: BytesMut::new(),
        ticket,
        entry: None,
    };
    let mut near = Side::new(stream, |stream| stream.socket().reset_at_end());
    near.is_whole = tunnel
        .run(
            &responder,
            &mut near.stream,
            read,
            Some(|stream| stream.socket().as_ref()),
        )
        .await;
}

/// Connects to a target, trying others if it is unreachable. Returns `None` if none is available. Host conditions match
/// against `server_name`.
async fn connect(responder: &Responder, server_name: &str) -> Option<(Stream, Ticket)> {
    let client = &responder.client;
    let headers = HeaderMap::new();
    let request = RequestAttributes {
        method: "",
        host: routing::without_root(server_name),
        path: "",
        readings: None,
        query: None,
        headers: &headers,
        source: client.address,
    };
    let begun = responder.progress.begin();
    let mut search = Search::new(responder, request, Kind::Connection, begun);
    loop {
        let mut ticket = match search.next().await {
            Ok(Step::Send(picked)) => picked.ticket,
            Err(LocalResponse::Refusal(refusal)) => {
                debug!(client = %client.address, ?refusal, "no target for a connection");
                return None;
            }
            // The table has no such rules on a TCP listener.
            Ok(Step::Filter(..)) | Err(LocalResponse::Rule(..)) => return None,
        };
        let target = ticket.target();
        let connecting = Stream::connect(target.address(), target.connector());
        match connected(responder, target, &search.tried, connecting).await {
            Ok(Ok(connection)) => {
                target.count_relayed_connection(client.worker);
                return Some((connection, ticket));
            }
            Ok(Err(why)) => drop(search.tried.unreachable(ticket, why)),
            Err(_interrupted) => {
                ticket.failed();
                return None;
            }
        }
    }
}

/// Returns the client's SNI name and the bytes consumed. A non-TLS client has no name.
async fn server_name<S: AsyncRead + Unpin>(
    stream: &mut S,
) -> io::Result<(Option<String>, BytesMut)> {
    let mut acceptor = Acceptor::default();
    let mut read = BytesMut::with_capacity(USUAL_HELLO);
    let mut taken = 0;
    loop {
        if stream.read_buf(&mut read).await? == 0 {
            return Ok((None, read));
        }
        while taken < read.len() {
            taken += acceptor.read_tls(&mut &read[taken..])?;
        }
        match acceptor.accept() {
            Ok(None) if read.len() < MAX_HELLO => {}
            Ok(Some(accepted)) => {
                let name = accepted.client_hello().server_name().map(str::to_owned);
                return Ok((name, read));
            }
            Ok(None) | Err(_) => return Ok((None, read)),
        }
    }
}

#[cfg(test)]
mod fuzz;
