//! Serves DNS over UDP and TCP. `zones` builds the responses.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use crate::handover::turn;
use crate::shared::Shared;
use crate::worker::listener;
use crate::zones::DnsTransport;

const MAX_CONNECTIONS: usize = 256;
const BACKLOG: i32 = 128;
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_QUERY_LENGTH: usize = 4096;
const PAUSE: Duration = Duration::from_secs(1);

/// Serves DNS until dropped, retrying on socket errors. A successor starts only once it has taken over.
pub(crate) async fn serve(address: SocketAddr, shared: Arc<Shared>) {
    turn(&mut shared.phase.clone()).await;
    loop {
        let error = match bind(address) {
            Ok((udp, tcp)) => {
                shared.trouble.lock().dns = None;
                info!(%address, "serving names");
                tokio::select! {
                    Err(error) = datagrams(&udp, &shared) => error,
                    () = connections(&tcp, &shared) => return,
                }
            }
            Err(error) => error,
        };
        let why = format!("cannot serve DNS on {address}: {error}");
        if shared.trouble.lock().dns.replace(why.clone()).is_none() {
            warn!("{why}");
        }
        sleep(PAUSE).await;
    }
}

/// A successor and its predecessor may both bind the address.
fn bind(address: SocketAddr) -> io::Result<(UdpSocket, TcpListener)> {
    let udp = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    udp.set_reuse_port(true)?;
    udp.set_nonblocking(true)?;
    udp.bind(&address.into())?;
    let tcp = listener::open(address)?;
    tcp.listen(BACKLOG)?;
    Ok((
        UdpSocket::from_std(udp.into())?,
        TcpListener::from_std(tcp.into())?,
    ))
}

async fn datagrams(socket: &UdpSocket, shared: &Shared) -> io::Result<()> {
    let mut query = vec![0; MAX_QUERY_LENGTH];
    loop {
        let (length, client) = socket.recv_from(&mut query).await?;
        let answer = shared
            .zones
            .load()
            .respond(&query[..length], client.ip(), DnsTransport::Udp);
        if let Some(answer) = answer
            && let Err(error) = socket.send_to(&answer, client).await
        {
            debug!(%client, %error, "a DNS answer is not sent");
        }
    }
}

async fn connections(socket: &TcpListener, shared: &Arc<Shared>) {
    let mut open = JoinSet::new();
    loop {
        tokio::select! {
            Some(end) = open.join_next() => debug!(?end, "a DNS connection has ended"),
            accepted = socket.accept(), if open.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, client)) => {
                    let conversation = converse(stream, client.ip(), Arc::clone(shared));
                    open.spawn(timeout(CONNECTION_TIMEOUT, conversation));
                }
                Err(error) => {
                    warn!(%error, "cannot accept a DNS connection");
                    sleep(PAUSE).await;
                }
            },
        }
    }
}

async fn converse(mut stream: TcpStream, client: IpAddr, shared: Arc<Shared>) -> io::Result<()> {
    let mut buffer = vec![0; MAX_QUERY_LENGTH];
    loop {
        let length = usize::from(stream.read_u16().await?);
        let query = buffer.get_mut(..length).ok_or(io::ErrorKind::InvalidData)?;
        stream.read_exact(query).await?;
        let answer = shared
            .zones
            .load()
            .respond(query, client, DnsTransport::Tcp);
        let answer = answer.ok_or(io::ErrorKind::InvalidData)?;
        let length = u16::try_from(answer.len()).map_err(io::Error::other)?;
        stream
            .write_all(&[&length.to_be_bytes()[..], &answer].concat())
            .await?;
    }
}
