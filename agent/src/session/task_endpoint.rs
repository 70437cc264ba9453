//! The task metadata and role credentials endpoint at 169.254.170.2.
//!
//! The firewall redirects container requests here, and the agent proxies them to the control plane. Cached metadata is
//! served while the control plane is unreachable.

mod stats;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{ContainerRequest, ContainerResponse, HttpHeader};
use roadstead_client::{ControlPlane, with_causes};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::network::TASK_ENDPOINT_PORT;
pub(crate) use stats::Stats;

const MAX_BODY_SIZE: usize = 1 << 20;
const MAX_CONNECTIONS: usize = 256;
const BACKLOG: u32 = 128;
const DEADLINE: Duration = Duration::from_secs(10);
const BIND_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Each cached response is a few KiB.
const MAX_CACHED_RESPONSES: usize = 2048;
/// Metadata path prefixes. Other responses are not cacheable: they require a signed request or expire soon.
const METADATA: [&str; 2] = ["/v3/", "/v4/"];

type Failure = Box<dyn Error + Send + Sync>;

/// Proxies container requests to the control plane.
#[derive(Debug)]
pub(crate) struct TaskEndpoint {
    control_plane: ControlPlane,
    container_instance: String,
    /// Cached responses, keyed by request.
    remembered: Mutex<BTreeMap<String, ContainerResponse>>,
    stats: Arc<Stats>,
}

impl TaskEndpoint {
    pub(crate) fn new(
        control_plane: ControlPlane,
        container_instance: String,
        stats: Stats,
    ) -> Self {
        Self {
            control_plane,
            container_instance,
            remembered: Mutex::default(),
            stats: Arc::new(stats),
        }
    }

    /// Serves on the bridge's address for the lifetime of the agent.
    pub(crate) async fn run(self, gateway: Ipv4Addr) {
        let endpoint = Arc::new(self);
        let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        let mut has_warned = false;
        loop {
            let listener = match listen(gateway) {
                Ok(listener) => listener,
                Err(error) => {
                    if !std::mem::replace(&mut has_warned, true) {
                        let error = with_causes(&error);
                        warn!(%gateway, port = TASK_ENDPOINT_PORT, error, "cannot serve the task metadata endpoint yet; trying again");
                    }
                    sleep(BIND_RETRY_INTERVAL).await;
                    continue;
                }
            };
            while let (Ok(place), Ok((stream, from))) = (
                Arc::clone(&places).acquire_owned().await,
                listener.accept().await,
            ) {
                let endpoint = Arc::clone(&endpoint);
                roadstead_client::spawn(async move {
                    endpoint.converse(stream, from).await;
                    drop(place);
                });
            }
            sleep(BIND_RETRY_INTERVAL).await;
        }
    }

    async fn converse(&self, stream: TcpStream, from: SocketAddr) {
        let service = service_fn(async |request| {
            Ok::<_, Infallible>(self.answer(from, request).await.map(Full::<Bytes>::from))
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            // Finish a request whose SDK has timed out, so that its retry finds the credentials in the server's cache.
            .half_close(true)
            .header_read_timeout(DEADLINE)
            .serve_connection(TokioIo::new(stream), service);
        if let Err(error) = connection.await {
            debug!(%from, %error, "a container has broken off");
        }
    }

    async fn answer(&self, from: SocketAddr, request: Request<Incoming>) -> Response<Vec<u8>> {
        let (head, body) = request.into_parts();
        let body = timeout(DEADLINE, Limited::new(body, MAX_BODY_SIZE).collect()).await;
        let Ok(Ok(body)) = body else {
            return refusal(
                StatusCode::PAYLOAD_TOO_LARGE,
                "the body is larger than 1 MiB or was not received",
            );
        };
        let target = head.uri.path_and_query().map_or("/", |path| path.as_str());
        let is_metadata = METADATA.iter().any(|start| target.starts_with(start));
        // Fetching the corresponding metadata authenticates the caller and identifies the containers to measure.
        let measured = head
            .uri
            .path()
            .trim_end_matches('/')
            .strip_suffix("/stats")
            .filter(|_| is_metadata);
        let target = measured.unwrap_or(target);
        let headers = head.headers.iter().map(|(name, value)| HttpHeader {
            name: name.to_string(),
            value: value.as_bytes().to_vec(),
        });
        let request = ContainerRequest {
            container_instance_id: self.container_instance.clone(),
            address: from.ip().to_string(),
            method: head.method.to_string(),
            target: target.to_owned(),
            headers: headers.collect(),
            body: body.to_bytes().to_vec(),
        };
        let is_kept = head.method == Method::GET && is_metadata;
        let remembered = || self.remembered.lock();
        let mut answered = match self.pass_on(request).await {
            Ok(answered) => {
                if is_kept && answered.status == 200 {
                    let mut remembered = remembered();
                    if remembered.len() >= MAX_CACHED_RESPONSES {
                        remembered.clear();
                    }
                    remembered.insert(target.to_owned(), answered.clone());
                }
                answered
            }
            Err(error) => match remembered().get(target).filter(|_| is_kept) {
                Some(known) => known.clone(),
                None => {
                    let text = format!(
                        "the control plane does not answer: {}",
                        with_causes(&*error)
                    );
                    return refusal(StatusCode::SERVICE_UNAVAILABLE, &text);
                }
            },
        };
        if measured.is_some() && answered.status == 200 {
            let (stats, metadata) = (Arc::clone(&self.stats), answered.body);
            match roadstead_client::spawn_blocking(move || stats.for_metadata(&metadata)).await {
                Ok(Some(body)) => answered.body = body.to_string().into_bytes(),
                Ok(None) | Err(_) => {
                    return refusal(
                        StatusCode::INTERNAL_SERVER_ERROR,
                        "the statistics cannot be read",
                    );
                }
            }
        }
        let status = u16::try_from(answered.status).ok();
        let status = status.and_then(|status| StatusCode::from_u16(status).ok());
        let mut response = Response::builder().status(status.unwrap_or(StatusCode::BAD_GATEWAY));
        for header in answered.headers {
            response = response.header(header.name, header.value);
        }
        let unfit = |_| {
            refusal(
                StatusCode::BAD_GATEWAY,
                "the control plane's response is not valid HTTP",
            )
        };
        response.body(answered.body).unwrap_or_else(unfit)
    }

    async fn pass_on(&self, request: ContainerRequest) -> Result<ContainerResponse, Failure> {
        let channel = timeout(DEADLINE, self.control_plane.connect()).await??;
        let mut client = AgentSessionClient::new(channel);
        let answered = timeout(DEADLINE, client.answer_container(request)).await??;
        Ok(answered.into_inner())
    }
}

/// Binds even if the bridge has no address yet, so that the endpoint is ready for the first container.
fn listen(gateway: Ipv4Addr) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    SockRef::from(&socket).set_freebind_v4(true)?;
    socket.bind((gateway, TASK_ENDPOINT_PORT).into())?;
    socket.listen(BACKLOG)
}

fn refusal(status: StatusCode, text: &str) -> Response<Vec<u8>> {
    let text = serde_json::Value::from(text).to_string();
    let mut response = Response::new(text.into_bytes());
    *response.status_mut() = status;
    response
}
