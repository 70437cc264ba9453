//! Forwards a DNS query upstream, unmodified and over the protocol on which it arrived.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hickory_proto::op::{Header, ResponseCode};
use hickory_proto::serialize::binary::BinDecodable as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};
use tracing::debug;

/// How long to wait for a server before also querying the next.
const NEXT_SERVER_DELAY: Duration = Duration::from_millis(500);
/// The C library gives up after 5 s.
const DEADLINE: Duration = Duration::from_millis(4500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Udp,
    Tcp,
}

/// Returns the first response that is not a server failure or refusal.
pub(super) async fn ask(
    servers: &[SocketAddr],
    question: &[u8],
    protocol: Protocol,
) -> Option<Vec<u8>> {
    let (mut servers, mut queries) = (servers.iter(), FuturesUnordered::new());
    let first = async {
        loop {
            queries.extend(
                servers
                    .next()
                    .map(|server| ask_one(*server, question, protocol)),
            );
            tokio::select! {
                answer = queries.next() => match answer? {
                    Ok(answer) => return Some(answer),
                    Err(error) => debug!(%error, "a name server has no answer"),
                },
                () = sleep(NEXT_SERVER_DELAY) => {}
            }
        }
    };
    timeout(DEADLINE, first).await.ok()?
}

async fn ask_one(server: SocketAddr, question: &[u8], protocol: Protocol) -> io::Result<Vec<u8>> {
    let answer = match protocol {
        Protocol::Udp => {
            let any: IpAddr = if server.is_ipv4() {
                Ipv4Addr::UNSPECIFIED.into()
            } else {
                Ipv6Addr::UNSPECIFIED.into()
            };
            let socket = UdpSocket::bind((any, 0)).await?;
            socket.connect(server).await?;
            socket.send(question).await?;
            let mut answer = Vec::with_capacity(u16::MAX.into());
            socket.recv_buf(&mut answer).await?;
            answer
        }
        Protocol::Tcp => {
            let mut stream = TcpStream::connect(server).await?;
            write_message(&mut stream, question).await?;
            read_message(&mut stream).await?
        }
    };
    match Header::from_bytes(&answer)
        .map_err(io::Error::other)?
        .metadata
        .response_code
    {
        code @ (ResponseCode::ServFail | ResponseCode::Refused) => {
            Err(io::Error::other(format!("{server} says {code}")))
        }
        _ => Ok(answer),
    }
}

pub(super) async fn read_message(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

pub(super) async fn write_message(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream
        .write_all(&[&length.to_be_bytes(), message].concat())
        .await
}

#[cfg(test)]
mod tests {
    use hickory_proto::op::{Message, OpCode};

    use super::*;

    #[tokio::test]
    async fn a_server_that_is_silent_or_fails_is_passed_over() {
        let message = |code| Message::error_msg(7, OpCode::Query, code).to_vec().unwrap();
        let silent = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let mut servers = vec![silent.local_addr().unwrap()];
        for code in [ResponseCode::ServFail, ResponseCode::NXDomain] {
            let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
            servers.push(socket.local_addr().unwrap());
            tokio::spawn(async move {
                while let Ok((_, client)) = socket.recv_from(&mut [0; 512]).await {
                    socket.send_to(&message(code), client).await.unwrap();
                }
            });
        }
        assert_eq!(
            ask(&servers, b"question", Protocol::Udp).await,
            Some(message(ResponseCode::NXDomain))
        );
        assert_eq!(ask(&servers[1..2], b"question", Protocol::Udp).await, None);
    }
}
