//! The DNS resolver for this host's containers. Answers queries for task names and forwards all others to the host's
//! DNS servers.
//!
//! It runs as a separate process, so DNS keeps working while the agent restarts. It listens in the agent's network
//! namespace, sends upstream queries from the host's, and reads names from a file. It never contacts the control plane.

mod answer;
mod private_zone;
mod process;
mod upstream;

use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use roadstead_client::proto::agent::Names;
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::debug;

use crate::network::name_servers::{self, PORT};
use crate::network::namespace;
use answer::Answer;
pub(crate) use process::{Files, Process, stop};
use upstream::Protocol;

/// The maximum number of concurrent upstream queries. Further ones fail immediately. Queries for task names are not
/// limited.
const MAX_UPSTREAM_QUERIES: usize = 512;
const MAX_CONNECTIONS: usize = 256;
const MAX_QUERY_BYTES: usize = 4096;
const IDLE: Duration = Duration::from_secs(10);
const SHORT_NAME_TIMEOUT: Duration = Duration::from_millis(250);

/// Runs the resolver on the files in `directory` until it is replaced or the agent is removed.
///
/// # Errors
/// Fails if it cannot read its files or use its sockets. The agent then restarts it.
pub async fn resolver(directory: &Path) -> io::Result<()> {
    let files = Files(directory.to_owned());
    let address = SocketAddrV4::new(
        files.read_view()?.own.unwrap_or_default().resolver.into(),
        PORT,
    );
    let (udp, tcp) = namespace::open_in(&files.namespace(), || {
        Ok((bind(address, Type::DGRAM)?, bind(address, Type::STREAM)?))
    })?;
    let resolver = Arc::new(Resolver {
        files: files.clone(),
        names: Mutex::default(),
        passed_on: Semaphore::new(MAX_UPSTREAM_QUERIES),
    });
    tokio::select! {
        ended = process::wait_until_replaced(&files) => ended,
        failed = resolver.serve_udp(UdpSocket::from_std(udp.into())?) => failed,
        failed = resolver.serve_tcp(TcpListener::from_std(tcp.into())?) => failed,
    }
}

/// Binds while the previous resolver is still listening. The newer UDP socket receives all queries.
fn bind(address: SocketAddrV4, kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, kind.nonblocking(), None)?;
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(kind == Type::STREAM)?;
    socket.bind(&address.into())?;
    if kind == Type::STREAM {
        socket.listen(128)?;
    }
    Ok(socket)
}

struct Resolver {
    files: Files,
    names: Mutex<Read>,
    passed_on: Semaphore,
}

#[derive(Default)]
struct Read {
    /// The inode and modification time of the file that `names` was loaded from.
    version: Option<(u64, SystemTime)>,
    names: Arc<Names>,
}

impl Resolver {
    async fn serve_udp(self: &Arc<Self>, socket: UdpSocket) -> io::Result<()> {
        let socket = Arc::new(socket);
        let mut buffer = vec![0; MAX_QUERY_BYTES];
        loop {
            let (length, client) = socket.recv_from(&mut buffer).await?;
            let (resolver, socket, question) = (
                Arc::clone(self),
                Arc::clone(&socket),
                buffer[..length].to_vec(),
            );
            roadstead_client::spawn(async move {
                let answer = resolver.respond(&question, client, Protocol::Udp).await;
                if let Err(error) = answer.and_then(|answer| socket.try_send_to(&answer, client)) {
                    debug!(%client, %error, "a question is not answered");
                }
            });
        }
    }

    async fn serve_tcp(self: &Arc<Self>, listener: TcpListener) -> io::Result<()> {
        let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let (stream, client) = listener.accept().await?;
            let Ok(place) = Arc::clone(&places).try_acquire_owned() else {
                continue;
            };
            let resolver = Arc::clone(self);
            roadstead_client::spawn(async move {
                let Err(error) = resolver.converse(stream, client).await;
                debug!(%client, %error, "a connection has ended");
                drop(place);
            });
        }
    }

    async fn converse(
        &self,
        mut stream: TcpStream,
        client: SocketAddr,
    ) -> io::Result<std::convert::Infallible> {
        loop {
            let question = timeout(IDLE, upstream::read_message(&mut stream)).await??;
            let answer = self.respond(&question, client, Protocol::Tcp).await?;
            timeout(IDLE, upstream::write_message(&mut stream, &answer)).await??;
        }
    }

    async fn respond(
        &self,
        question: &[u8],
        client: SocketAddr,
        protocol: Protocol,
    ) -> io::Result<Vec<u8>> {
        let answer = answer::to(
            question,
            &*self.names()?,
            client.ip(),
            protocol,
            rand::random(),
        )?;
        match answer {
            Answer::Own(answer) => Ok(answer),
            Answer::PassOn { failure } => {
                Ok(self.pass_on(question, protocol).await.unwrap_or(failure))
            }
            Answer::PassOnBriefly { failure } => {
                let answer = timeout(SHORT_NAME_TIMEOUT, self.pass_on(question, protocol)).await;
                Ok(answer.ok().flatten().unwrap_or(failure))
            }
            Answer::Follow { question, draft } => {
                draft.complete(self.pass_on(&question, protocol).await.as_deref())
            }
        }
    }

    async fn pass_on(&self, question: &[u8], protocol: Protocol) -> Option<Vec<u8>> {
        let _place = self.passed_on.try_acquire().ok()?;
        upstream::ask(&name_servers::of_host(), question, protocol).await
    }

    /// Checks the file on every query, so that a new view takes effect immediately.
    fn names(&self) -> io::Result<Arc<Names>> {
        let file = std::fs::metadata(self.files.view())?;
        let version = Some((file.ino(), file.modified()?));
        let mut read = self.names.lock();
        if read.version != version {
            *read = Read {
                version,
                names: Arc::new(self.files.read_view()?.names.unwrap_or_default()),
            };
        }
        Ok(Arc::clone(&read.names))
    }
}
