//! Announces a restored server's new address to hosts that only know the old ones, by sending its port in a UDP
//! datagram.
//!
//! A host listens only while it cannot reach any server, and only tries the sender's address. The datagram is
//! unauthenticated: TLS verifies the server.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::UdpSocket;

use crate::Endpoint;

/// The UDP port that agents listen on.
pub const AGENT_PORT: u16 = 7444;
/// The UDP port that load balancers listen on.
pub const LOAD_BALANCER_PORT: u16 = 7445;
const PREFIX: &str = "roadstead server ";

/// Announces a server that listens on `bind` to the host at `to`.
///
/// # Errors
/// Fails if the datagram cannot be sent.
pub async fn send(bind: IpAddr, server: &Endpoint, to: SocketAddr) -> io::Result<()> {
    let Endpoint::Tls { port, .. } = server else {
        return Ok(());
    };
    let from = match to {
        _ if !bind.is_unspecified() => bind,
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((from, 0)).await?;
    socket
        .send_to(format!("{PREFIX}{port}").as_bytes(), to)
        .await
        .map(drop)
}

/// Waits for an announcement and returns its unverified endpoint.
///
/// # Errors
/// Fails if the port cannot be bound.
pub async fn receive(port: u16) -> io::Result<Endpoint> {
    let socket = match UdpSocket::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Ok(socket) => socket,
        // A host without IPv6.
        Err(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).await?,
    };
    let mut datagram = [0; 32];
    loop {
        let (length, from) = socket.recv_from(&mut datagram).await?;
        let text = String::from_utf8_lossy(&datagram[..length]);
        let port = text.strip_prefix(PREFIX).and_then(|port| port.parse().ok());
        let server = port.map(|port| SocketAddr::new(from.ip().to_canonical(), port));
        if let Some(server) = server.and_then(|server| format!("https://{server}").parse().ok()) {
            return Ok(server);
        }
    }
}
