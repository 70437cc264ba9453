//! Forwards a connection to a port in a container's network namespace, even if the port is unpublished or bound to
//! localhost.

use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream as Connection};
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::sched::{CloneFlags, setns};
use roadstead_client::proto::stream::to_agent::Message as FromThere;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{Connect, End, EndOfData};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio_util::sync::CancellationToken;

use crate::runtime::stream::{CHUNK, Gone, Incoming, Outgoing, failed};
use crate::thread;

const DEADLINE: Duration = Duration::from_secs(5);

/// Relays data in both directions until both reach EOF or one side disconnects.
pub(super) async fn run(
    process: u32,
    connect: &Connect,
    from_client: Incoming,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let Ok(port) = u16::try_from(connect.port) else {
        return failed(format!("{} is not a port", connect.port));
    };
    let connection = match connect_from(process, port).await {
        Ok(connection) => connection,
        Err(error) => {
            return failed(format!(
                "nothing answers on port {port} of the container: {error}"
            ));
        }
    };
    if client.opened(false).await.is_err() {
        return End::default();
    }
    let (from_port, to_port) = connection.into_split();
    let both = async {
        tokio::try_join!(receive(from_port, &client), send(from_client, to_port)).map(drop)
    };
    tokio::select! {
        both = both => both.unwrap_or_default(),
        () = client.gone() => {}
        () = stop.cancelled() => return failed("the agent stops"),
    }
    End::default()
}

async fn receive(mut port: OwnedReadHalf, client: &Outgoing) -> Result<(), Gone> {
    let mut chunk = vec![0; CHUNK];
    loop {
        match port.read(&mut chunk).await {
            Ok(0) => break,
            Ok(read) => client.send(Message::Data(chunk[..read].to_vec())).await?,
            Err(_) => return Err(Gone),
        }
    }
    client.send(Message::EndOfData(EndOfData {})).await
}

async fn send(mut client: Incoming, mut port: OwnedWriteHalf) -> Result<(), Gone> {
    loop {
        match client.recv().await {
            Some(FromThere::Data(data)) => port.write_all(&data).await.map_err(|_| Gone)?,
            Some(FromThere::EndOfData(_)) => return port.shutdown().await.map_err(|_| Gone),
            Some(FromThere::Open(_) | FromThere::TerminalSize(_)) => {}
            None => return Err(Gone),
        }
    }
}

/// Connects from a process's network namespace. A socket stays in the namespace in which it was created.
async fn connect_from(process: u32, port: u16) -> io::Result<TcpStream> {
    // Use a dedicated thread, because it never returns to its original namespace.
    let connection = thread::dedicated("port", move || connect_here(process, port)).await??;
    connection.set_nonblocking(true)?;
    TcpStream::from_std(connection)
}

fn connect_here(process: u32, port: u16) -> io::Result<Connection> {
    setns(
        File::open(format!("/proc/{process}/ns/net"))?,
        CloneFlags::CLONE_NEWNET,
    )?;
    let connect = |address| Connection::connect_timeout(&SocketAddr::new(address, port), DEADLINE);
    let connection = connect(IpAddr::V4(Ipv4Addr::LOCALHOST)).or_else(|refused| {
        let mut others = std::iter::once(IpAddr::V6(Ipv6Addr::LOCALHOST)).chain(own_addresses());
        others
            .find_map(|address| connect(address).ok())
            .ok_or(refused)
    })?;
    connection.set_nodelay(true)?;
    Ok(connection)
}

/// Returns the namespace's non-loopback addresses, because some servers only listen on one of those.
fn own_addresses() -> impl Iterator<Item = IpAddr> {
    let interfaces = getifaddrs().into_iter().flatten();
    let addresses = interfaces.filter_map(|interface| {
        let address = interface.address?;
        Some(IpAddr::V4(address.as_sockaddr_in()?.ip()))
    });
    addresses.filter(|address| !address.is_loopback())
}
