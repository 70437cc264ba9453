//! `ctl port-forward`

use std::cell::RefCell;
use std::io;
use std::net::{IpAddr, Ipv4Addr};

use futures_util::StreamExt as _;
use futures_util::future::select_all;
use futures_util::stream::FuturesUnordered;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output;
use roadstead_client::proto::stream::purpose::Purpose;
use roadstead_client::proto::stream::to_agent::Message as ToThere;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{Connect, EndOfData};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

use crate::command::lookup::target;
use crate::stream::{self, CHUNK, Receiver, Sender, Stream, Target};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The container port does not have to be published, and the application can listen on localhost only.
Forwarding continues until you press Ctrl-C.

Examples:
  ctl port-forward web 8080:80
  ctl port-forward db 5432")]
pub(crate) struct PortForward {
    /// Task ID or ARN, or service name.
    ///
    /// For a service, `ctl` uses its primary or its newest running task, and switches to another task if that one stops.
    #[arg(value_name = "TASK|SERVICE")]
    target: String,
    /// Container ports to forward, each with an optional local port.
    ///
    /// LOCAL defaults to the container port. Use 0 to pick a free local port.
    #[arg(required = true, value_name = "[LOCAL:]REMOTE", value_parser = ports)]
    ports: Vec<Ports>,
    /// Local address to listen on.
    #[arg(long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    address: IpAddr,
    /// Container to connect to.
    ///
    /// Optional if the task has only one container, or if one of its containers maps the port.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Ports {
    local: u16,
    remote: u16,
}

fn ports(text: &str) -> Result<Ports, String> {
    let (local, remote) = text.split_once(':').unwrap_or((text, text));
    let read = |port: &str| port.parse::<u16>().ok();
    match (read(local), read(remote)) {
        (Some(local), Some(remote @ 1..)) => Ok(Ports { local, remote }),
        _ => Err("expected a port such as 80, or LOCAL:REMOTE such as 8080:80".to_owned()),
    }
}

/// Forwards connections to a container's ports until interrupted.
///
/// # Errors
/// Fails if no task or service matches the name, or a local port is in use.
pub(crate) async fn run(connection: &Connection, forward: PortForward) -> Result<(), Error> {
    let forwarding = Forwarding {
        connection,
        name: &forward.target,
        container: forward.container,
        task: RefCell::new(target::task(connection, &forward.target).await?),
    };
    let mut listeners = Vec::with_capacity(forward.ports.len());
    for Ports { local, remote } in forward.ports {
        let address = (forward.address, local);
        let listener = TcpListener::bind(address).await.map_err(|error| {
            Error::InvalidInput(format!(
                "cannot listen on port {local} of {}: {error}; choose another with LOCAL:{remote}",
                forward.address
            ))
        })?;
        let task = forwarding.task.borrow();
        output::write_line(&format!(
            "{} forwards to port {remote} of task {task}",
            listener.local_addr()?
        ))?;
        listeners.push((listener, remote));
    }
    let mut open = FuturesUnordered::new();
    loop {
        let accepting = listeners
            .iter()
            .map(|(listener, remote)| Box::pin(async move { (listener.accept().await, *remote) }));
        tokio::select! {
            ((accepted, remote), ..) = select_all(accepting) => {
                let (client, _) = accepted?;
                open.push(forwarding.carry(client, remote));
            }
            Some(()) = open.next() => {}
        }
    }
}

struct Forwarding<'a> {
    connection: &'a Connection,
    name: &'a str,
    container: Option<String>,
    /// The task that new connections are forwarded to.
    task: RefCell<String>,
}

impl Forwarding<'_> {
    /// Forwards one connection until it closes. Errors are printed and do not affect other connections.
    async fn carry(&self, client: TcpStream, port: u16) {
        let carried = async {
            let stream = self.open(port).await?;
            relay(client, stream).await
        };
        if let Err(error) = carried.await {
            let report = error.report().unwrap_or_default();
            eprintln!("port {port}: {report}");
        }
    }

    /// Opens a stream to the task, failing over to another task of the service.
    async fn open(&self, port: u16) -> Result<Stream, Error> {
        let task = self.task.borrow().clone();
        let error = match self.open_to(&task, port).await {
            Ok(stream) => return Ok(stream),
            Err(error) => error,
        };
        match target::task(self.connection, self.name).await {
            Ok(other) if other != task => {
                if *self.task.borrow() != other {
                    eprintln!("task {task} is not responding; now forwarding to task {other}");
                    self.task.replace(other.clone());
                }
                self.open_to(&other, port).await
            }
            Ok(_) | Err(_) => Err(error),
        }
    }

    async fn open_to(&self, task: &str, port: u16) -> Result<Stream, Error> {
        let target = Target {
            task: task.to_owned(),
            container: self.container.clone(),
        };
        let connect = Connect { port: port.into() };
        stream::open(self.connection, &target, Purpose::Connect(connect)).await
    }
}

/// Copies data in both directions until both sides finish or one disconnects.
async fn relay(client: TcpStream, stream: Stream) -> Result<(), Error> {
    let Stream {
        sender, receiver, ..
    } = stream;
    let (from_client, to_client) = client.into_split();
    // Only borrow the sender, because dropping it would close the stream.
    let sent = async {
        let sent = send(from_client, &sender).await;
        match sent {
            Ok(()) => std::future::pending().await,
            Err(error) => error,
        }
    };
    tokio::select! {
        received = receive(receiver, to_client) => received,
        // The client disconnected.
        _ = sent => Ok(()),
    }
}

async fn send(mut client: OwnedReadHalf, sender: &Sender) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK];
    loop {
        match client.read(&mut chunk).await? {
            0 => break,
            read => sender.send(ToThere::Data(chunk[..read].to_vec())).await,
        };
    }
    sender.send(ToThere::EndOfData(EndOfData {})).await;
    Ok(())
}

async fn receive(mut receiver: Receiver, mut client: OwnedWriteHalf) -> Result<(), Error> {
    loop {
        let written = match receiver.next().await? {
            Message::Data(data) => client.write_all(&data).await,
            Message::EndOfData(_) => client.shutdown().await,
            Message::End(end) => return stream::failure(end).map_or(Ok(()), Err),
            Message::Join(_) | Message::Opened(_) | Message::ErrorData(_) => Ok(()),
        };
        if written.is_err() {
            // The client disconnected.
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_may_be_another_one_here() {
        let both = |local, remote| Ok(Ports { local, remote });
        assert_eq!(ports("80"), both(80, 80));
        assert_eq!(ports("8080:80"), both(8080, 80));
        assert_eq!(ports("0:80"), both(0, 80));
        for unfit in ["", "0", "80:", ":80", "80:0", "a", "1:2:3", "65536"] {
            assert!(ports(unfit).is_err(), "{unfit}");
        }
    }
}
