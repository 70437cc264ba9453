//! Takes an accepted connection to the protocol that serves it: the source check, the PROXY protocol and TLS.

use std::io;
use std::sync::Arc;

use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tracing::debug;

use crate::client::{Accepted, Client, Responder};
use crate::http1::{self, Opening, Switch};
use crate::http2;
use crate::proxy::{select, tcp};
use crate::proxy_protocol;
use crate::socket::Socket;
use crate::table::ClientProtocol;
use crate::tls::{HTTP_2, Tls};

/// Serves a connection until it closes. The worker has already enforced the per-address connection limit.
pub(crate) async fn serve(mut accepted: Accepted, mut stream: Socket) {
    // Check source: use the newest table, because the listener may have changed since it was opened.
    let Some(terms) = terms(&mut accepted, &stream) else {
        return refuse_connection(&accepted, "its address may not connect");
    };
    // With the PROXY protocol, a front proxy supplies the real client address.
    if terms.proxy_protocol {
        match Box::pin(accepted.in_time(proxy_protocol::read(&mut stream))).await {
            Ok(named) => accepted.peer = named.unwrap_or(accepted.peer),
            Err(error) => return refuse_connection(&accepted, &error.to_string()),
        }
    }
    // Read heads, after the handshake for HTTPS. Less common branches are boxed to keep this future small.
    match terms.speaks {
        ClientProtocol::Http => {
            let responder = responder(Client::new(accepted, None));
            converse(responder, stream, Opening::Either).await;
        }
        ClientProtocol::Https(tls) => Box::pin(secured(accepted, &tls, stream)).await,
        ClientProtocol::Tcp(mode) => Box::pin(tcp::serve(accepted, stream, mode)).await,
        ClientProtocol::Tls(tls) => Box::pin(tcp::serve_tls(accepted, &tls, stream)).await,
    }
}

/// Returns the responder of a new HTTP connection, with its listener's idle timeout.
fn responder(client: Client) -> Responder {
    let (table, limits) = (client.shared.table.load(), client.shared.limits);
    let responder = Responder::new(Arc::new(client), limits);
    if let Some(listener) = select::current(&table, &responder.client) {
        responder
            .progress
            .clock
            .set_timeout(listener.idle_timeout_seconds);
    }
    responder
}

fn refuse_connection(accepted: &Accepted, why: &str) {
    debug!(client = %accepted.peer, why, "a connection is refused");
    let traffic = &accepted.arrival.listener.traffic;
    traffic.refused_connection(accepted.worker);
}

/// The listener settings that apply to a new connection.
struct ConnectionSettings {
    speaks: ClientProtocol,
    /// Whether connections start with a PROXY protocol header.
    proxy_protocol: bool,
}

/// Returns the settings for a connection, or `None` if its source is not allowed or the listener was just removed.
fn terms(accepted: &mut Accepted, stream: &Socket) -> Option<ConnectionSettings> {
    let table = accepted.shared.table.load();
    select::for_connection(&table, accepted, stream).map(|listener| ConnectionSettings {
        speaks: listener.speaks.clone(),
        proxy_protocol: listener.proxy_protocol,
    })
}

/// Completes the handshake on a shared port, with the certificates of the listener that the server name selects.
async fn accept_by_name(accepted: &mut Accepted, stream: Socket) -> io::Result<TlsStream<Socket>> {
    let hello = LazyConfigAcceptor::new(Acceptor::default(), stream);
    let started = accepted.in_time(hello).await?;
    let Some(tls) = select::for_server_name(accepted, started.client_hello().server_name()) else {
        refuse_connection(accepted, "its address may not connect");
        return Err(io::ErrorKind::PermissionDenied.into());
    };
    Box::pin(accepted.in_time(tls.finish(started))).await
}

async fn secured(mut accepted: Accepted, tls: &Tls, stream: Socket) {
    let handshake = if accepted.arrival.is_selected {
        Box::pin(accept_by_name(&mut accepted, stream)).await
    } else {
        accepted.in_time(tls.accept(stream)).await
    };
    let stream = match handshake {
        Ok(stream) => stream,
        // Like malformed HTTP, this is not actionable for an operator.
        Err(error) => {
            debug!(client = %accepted.peer, error = &error as &dyn std::error::Error, "no handshake");
            return;
        }
    };
    let session = stream.get_ref().1;
    let is_http2 = session.alpn_protocol() == Some(HTTP_2);
    let responder = responder(Client::new(accepted, Some(session)));
    if is_http2 {
        http2::serve(responder, stream).await;
    } else {
        converse(responder, stream, Opening::Http1).await;
    }
}

/// Answers HTTP/1.1 requests until the connection ends or switches to another protocol.
async fn converse<S>(responder: Responder, stream: S, opening: Opening)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    if let Some(switch) = http1::serve(&responder, stream, opening).await {
        Box::pin(serve_switched(responder, switch)).await;
    }
}

async fn serve_switched<S>(responder: Responder, mut switch: Switch<S>)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    if let Some(tunnel) = switch.tunnel {
        // It does not matter how the connection ends: protocols such as WebSocket have a closing message.
        let _is_whole = tunnel
            .run(&responder, &mut switch.stream, switch.input, None)
            .await;
    } else {
        // Replay the bytes consumed while detecting HTTP/2.
        let (reader, writer) = tokio::io::split(switch.stream);
        let stream = tokio::io::join(AsyncReadExt::chain(&*switch.input, reader), writer);
        http2::serve(responder, stream).await;
    }
}
