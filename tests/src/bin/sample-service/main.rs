//! A small HTTP server that the demo and the tests deploy. It can misbehave on request.
//!
//! - `GET /` identifies the instance.
//! - `/health` is for health checks.
//! - `/headers` shows the request headers. With a PROXY protocol header, it also shows that header's address as
//!   `proxied-for`.
//! - `/peer` shows the client's address.
//! - `/via/HOST:PORT/PATH` requests another service.
//! - `/VERSION.js` is a script that other versions lack.
//! - `/login` sets a cookie.
//! - `/slow?ms=N` delays the response.
//! - `/memory?mib=N` allocates and leaks memory.
//! - `/exit?code=N` exits the process.
//! - `/chat` is a WebSocket echo server.
//! - The gRPC health service reports SERVING.
//!
//! One port serves HTTP/1.1 and HTTP/2, with or without TLS, detected from the client's first bytes.
//!
//! On SIGTERM the server stops accepting connections, finishes in-flight requests other than WebSockets (unless
//! `--hasty` is set), and exits with code 0. The binary is static, and `sample-service image` packages it as an image.

mod action;
mod answer;
mod flaws;
mod proxied;
mod tls;

use std::io;
use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::Context;
use bytes::Bytes;
use clap::{Parser, Subcommand};
use hyper::Request;
use hyper::header::HeaderValue;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use action::{action, carry_out};
use answer::answer;
use tls::{MaybeTlsStream, Tls};

#[derive(Debug, Parser)]
struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// The version that the service reports.
    #[arg(long, env = "VERSION", default_value = "unversioned")]
    version: String,
    #[arg(long, env = "PORT", default_value_t = 8080)]
    port: u16,
    /// Exits on SIGTERM without finishing in-flight requests, as many services do.
    #[arg(long, env = "HASTY")]
    hasty: bool,
    /// Keeps serving after SIGTERM, as process 1 does without a handler.
    #[arg(long, env = "IGNORE_SIGTERM")]
    ignore_sigterm: bool,
    #[command(flatten)]
    flaws: flaws::Flaws,
    /// A path whose action runs once at startup, such as `/exit?code=3`.
    #[arg(long, env = "AT_START")]
    at_start: Option<String>,
    /// Exits with code 3 after serving for this many seconds.
    #[arg(long, env = "CRASH_AFTER")]
    crash_after: Option<u64>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Writes an OCI image archive of this very binary.
    Image {
        /// The image becomes `sample:VERSION`.
        #[arg(long)]
        version: String,
        #[arg(long)]
        output: PathBuf,
    },
    /// Acts as the fault test's database, instead of serving HTTP.
    Ledger { name: String },
}

fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    if let Some(Command::Image { version, output }) = &args.command {
        let binary = std::fs::read("/proc/self/exe").context("cannot read this binary")?;
        let archive = roadstead_tests::sample::image(version, &binary)?.archive()?;
        return std::fs::write(output, archive)
            .with_context(|| format!("cannot write {}", output.display()));
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    match &args.command {
        Some(Command::Ledger { name }) => runtime.block_on(roadstead_tests::ledger::run(name)),
        _ => runtime.block_on(serve(args)),
    }
}

/// Answers the datagram `hello`, and nothing else, so that two services cannot answer each other forever.
async fn answer_datagrams(port: u16, greeting: Bytes) -> std::io::Result<()> {
    let (socket, mut buffer) = (
        tokio::net::UdpSocket::bind(("0.0.0.0", port)).await?,
        [0; 16],
    );
    loop {
        let (length, client) = socket.recv_from(&mut buffer).await?;
        if &buffer[..length] == b"hello" {
            socket.send_to(&greeting, client).await?;
        }
    }
}

async fn serve(args: Args) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    args.flaws.install();
    if let Some(path) = &args.at_start {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        carry_out(action(path, query)).await;
    }
    let listener = TcpListener::bind(("0.0.0.0", args.port))
        .await
        .with_context(|| format!("cannot listen on port {}", args.port))?;
    eprintln!("{} serves on port {}", args.version, args.port);
    if let Some(seconds) = args.crash_after {
        tokio::spawn(async move {
            tokio::time::sleep(std::time::Duration::from_secs(seconds)).await;
            std::process::exit(3);
        });
    }
    let host = nix::unistd::gethostname()?;
    let greeting = Bytes::from(format!("{} {}\n", args.version, host.display()));

    tokio::spawn(answer_datagrams(args.port, greeting.clone()));
    let tls = Tls::new()?;
    let stop = CancellationToken::new();
    let connections = TaskTracker::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let (stream, peer) = accepted.context("cannot accept")?;
                connections.spawn(meet(stream, peer.ip(), tls.clone(), greeting.clone(), stop.clone()));
            }
            _ = terminate.recv(), if !args.ignore_sigterm => break,
        }
    }
    if args.hasty {
        return Ok(());
    }
    drop(listener);
    stop.cancel();
    connections.close();
    connections.wait().await;
    Ok(())
}

async fn meet(
    mut stream: TcpStream,
    peer: IpAddr,
    tls: Tls,
    greeting: Bytes,
    stop: CancellationToken,
) {
    let begun = async {
        let proxied = proxied::read(&mut stream).await?;
        Ok((tls.begin(stream).await?, proxied))
    };
    let begun: io::Result<_> = tokio::select! {
        begun = begun => begun,
        () = stop.cancelled() => return,
    };
    match begun {
        Ok((MaybeTlsStream::Plain(stream), proxied)) => {
            converse(stream, peer, proxied, greeting, stop).await;
        }
        Ok((MaybeTlsStream::Tls(stream), proxied)) => {
            converse(*stream, peer, proxied, greeting, stop).await;
        }
        Err(error) => eprintln!("a connection broke at its beginning: {error}"),
    }
}

async fn converse<S>(
    stream: S,
    peer: IpAddr,
    proxied: Option<IpAddr>,
    greeting: Bytes,
    stop: CancellationToken,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let proxied = proxied.and_then(|address| HeaderValue::try_from(address.to_string()).ok());
    let service = service_fn(move |mut request| {
        if let Some(address) = &proxied {
            let headers = Request::headers_mut(&mut request);
            headers.insert("proxied-for", address.clone());
        }
        answer(request, peer, greeting.clone())
    });
    let builder = auto::Builder::new(TokioExecutor::new());
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        eprintln!("a connection broke: {error}");
    }
}
