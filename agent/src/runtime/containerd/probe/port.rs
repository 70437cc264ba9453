//! HTTP, TCP and gRPC health checks. They connect from inside the container's network namespace, so they reach servers
//! that listen on its localhost.

use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use nix::sched::{CloneFlags, setns};
use prost::Message as _;

use crate::task::health::Probe;
use crate::thread;

const USER_AGENT: &str = "Roadstead-HealthCheck";
/// The maximum response size in bytes.
const MAX_RESPONSE_BYTES: usize = 64 << 10;

/// `grpc.health.v1.HealthCheckRequest`
#[derive(Clone, PartialEq, prost::Message)]
struct HealthCheckRequest {
    #[prost(string, tag = "1")]
    service: String,
}

/// `grpc.health.v1.HealthCheckResponse`
#[derive(Clone, PartialEq, prost::Message)]
struct HealthCheckResponse {
    #[prost(int32, tag = "1")]
    status: i32,
}
const SERVING: i32 = 1;

/// Runs a probe. `namespace` is the path of the container's network namespace, or `None` for the host's.
///
/// # Errors
/// Returns the reason that the check failed.
pub(super) async fn ask(
    probe: &Probe,
    namespace: Option<PathBuf>,
    timeout: Duration,
) -> Result<(), String> {
    let port = match probe {
        Probe::Http { port, .. } | Probe::Tcp { port } | Probe::Grpc { port, .. } => *port,
        Probe::Command(_) | Probe::Running => return Err("a command probe has no port".to_owned()),
    };
    let failed = |error: io::Error| format!("port {port}: {error}");
    let stream = connect(port, namespace, timeout).await.map_err(failed)?;
    match probe {
        Probe::Http { path, .. } => {
            let status = get(stream, port, path).await.map_err(failed)?;
            match status {
                200..=399 => Ok(()),
                _ => Err(format!("port {port}: GET {path} answered {status}")),
            }
        }
        Probe::Grpc { service, .. } => {
            let status = check(stream, port, service).await.map_err(failed)?;
            match status {
                SERVING => Ok(()),
                _ => Err(format!("port {port}: service {service:?} is not SERVING")),
            }
        }
        Probe::Tcp { .. } | Probe::Command(_) | Probe::Running => Ok(()),
    }
}

/// Connects from a dedicated thread, which never leaves the namespace. The socket stays in that namespace.
async fn connect(
    port: u16,
    namespace: Option<PathBuf>,
    timeout: Duration,
) -> io::Result<tokio::net::TcpStream> {
    let connect = move || connect_here(port, namespace.as_deref(), timeout);
    let stream = thread::dedicated("health-check", connect).await??;
    stream.set_nonblocking(true)?;
    tokio::net::TcpStream::from_std(stream)
}

fn connect_here(port: u16, namespace: Option<&Path>, timeout: Duration) -> io::Result<TcpStream> {
    if let Some(path) = namespace {
        setns(File::open(path)?, CloneFlags::CLONE_NEWNET)?;
    }
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    TcpStream::connect_timeout(&address, timeout)
}

async fn get(stream: tokio::net::TcpStream, port: u16, path: &str) -> io::Result<u16> {
    let (mut requests, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .map_err(io::Error::other)?;
    // Connection errors surface through the request.
    roadstead_client::spawn(async move { drop(connection.await) });
    let request = Request::get(path)
        .header("host", format!("localhost:{port}"))
        .header("user-agent", USER_AGENT)
        .body(Full::<Bytes>::default())
        .map_err(io::Error::other)?;
    let response = requests.send_request(request).await;
    Ok(response.map_err(io::Error::other)?.status().as_u16())
}

/// Calls `grpc.health.v1.Health/Check`.
async fn check(stream: tokio::net::TcpStream, port: u16, service: &str) -> io::Result<i32> {
    let question = HealthCheckRequest {
        service: service.to_owned(),
    };
    let question = question.encode_to_vec();
    let length = u32::try_from(question.len()).map_err(io::Error::other)?;
    // gRPC framing: compression flag, length, message.
    let mut body = vec![0];
    body.extend(length.to_be_bytes());
    body.extend(question);
    let request = Request::builder()
        .method(Method::POST)
        .uri(format!(
            "http://localhost:{port}/grpc.health.v1.Health/Check"
        ))
        .header("user-agent", USER_AGENT)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Full::new(Bytes::from(body)))
        .map_err(io::Error::other)?;
    let handshake =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream));
    let (mut requests, connection) = handshake.await.map_err(io::Error::other)?;
    // Connection errors surface through the request.
    roadstead_client::spawn(async move { drop(connection.await) });
    let response = requests.send_request(request).await;
    let response: Response<Incoming> = response.map_err(io::Error::other)?;
    let answer = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect();
    let answer = answer.await.map_err(io::Error::other)?.to_bytes();
    // A gRPC error, such as an unknown service, has no body and counts as not serving.
    let message = answer.get(5..).unwrap_or_default();
    let answer = HealthCheckResponse::decode(message).map_err(io::Error::other)?;
    Ok(answer.status)
}
