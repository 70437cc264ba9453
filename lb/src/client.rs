//! Per-connection state shared by a client's requests.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, StatusCode};
use rustls::ServerConnection;
use tokio::time::timeout;

use crate::access_log::Sender;
use crate::alarm::unless;
use crate::clock::Limits;
use crate::progress::Progress;
use crate::reason::Reason;
use crate::shared::{OpenListener, Shared};
use crate::table::ListenerIdentity;
use crate::tls::{ClientCertificate, Handshake, Negotiated};
use crate::traffic::{CountedAnswer, ResponseOrigin};
use crate::upstream::Forwarded;

/// The handshake timeout, which applies even if the client timeout is longer.
const HANDSHAKE_DEADLINE: Duration = Duration::from_secs(10);

/// A connection that was just accepted.
#[derive(Debug)]
pub(crate) struct Accepted {
    pub(crate) shared: Arc<Shared>,
    pub(crate) worker: usize,
    pub(crate) listener: Arc<OpenListener>,
    pub(crate) peer: SocketAddr,
    pub(crate) arrival: Arrival,
}

impl Accepted {
    /// Applies the handshake timeout to a step that precedes the first request.
    pub(crate) async fn in_time<T>(
        &self,
        step: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        let limit = self.shared.config.client_timeout.min(HANDSHAKE_DEADLINE);
        let result = unless(|| self.listener.is_closed(), timeout(limit, step)).await;
        result.ok_or(io::ErrorKind::ConnectionAborted)??
    }
}

/// How a connection reached its listener.
#[derive(Debug, Clone)]
pub(crate) struct Arrival {
    /// The listener that admitted the connection, or that a request's host name has selected.
    pub(crate) listener: Arc<ListenerIdentity>,
    /// Whether the listener was selected on a shared port. It then cannot be found by its port alone.
    pub(crate) is_selected: bool,
    /// The address that connected, which is a proxy's with the PROXY protocol.
    pub(crate) source: IpAddr,
    /// Known only on a shared port.
    pub(crate) local: Option<IpAddr>,
}

impl Arrival {
    pub(crate) fn new(port: &OpenListener, peer: SocketAddr) -> Self {
        Self {
            listener: Arc::clone(&port.identity),
            is_selected: false,
            source: peer.ip().to_canonical(),
            local: None,
        }
    }

    pub(crate) fn select(&mut self, listener: &Arc<ListenerIdentity>) {
        self.listener = Arc::clone(listener);
        self.is_selected = true;
    }
}

/// A client's connection.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) worker: usize,
    pub(crate) listener: Arc<OpenListener>,
    pub(crate) arrival: Arrival,
    pub(crate) address: IpAddr,
    pub(crate) port: u16,
    /// `http` or `https`, as in `X-Forwarded-Proto`.
    pub(crate) scheme: &'static str,
    /// `None` without TLS.
    pub(crate) negotiated: Option<Negotiated>,
    /// TLS handshake details, recorded only if the access log is enabled.
    tls: Option<Handshake>,
    /// The client certificate, if the listener requests one.
    certificate: Option<ClientCertificate>,
    /// The connection's address, formatted for `X-Forwarded-For`. Behind a trusted proxy, it differs from `address`.
    forwarded_for: HeaderValue,
    /// The listener port, formatted for `X-Forwarded-Port`.
    forwarded_port: HeaderValue,
}

impl Client {
    /// Creates the client state from an accepted connection and its TLS session, if any.
    pub(crate) fn new(accepted: Accepted, session: Option<&ServerConnection>) -> Self {
        let Accepted {
            shared,
            worker,
            listener,
            peer,
            arrival,
        } = accepted;
        // Report IPv4 clients of a dual-stack listener by their plain IPv4 address.
        let address = peer.ip().to_canonical();
        let logged = session.filter(|_| shared.access_log.is_some());
        Self {
            negotiated: session.and_then(Negotiated::from_session),
            tls: logged.map(Handshake::from_session),
            certificate: session.and_then(ClientCertificate::from_session),
            scheme: if session.is_some() { "https" } else { "http" },
            forwarded_for: HeaderValue::try_from(address.to_string())
                .expect("an address is written in visible ASCII characters"),
            forwarded_port: HeaderValue::from(listener.port),
            arrival,
            address,
            port: peer.port(),
            shared,
            worker,
            listener,
        }
    }

    pub(crate) fn is_behind_trusted_proxy(&self) -> bool {
        self.forwarded_for != self.address.to_string()
    }

    /// Counts a request whose head was incomplete or could not be parsed.
    pub(crate) fn count_rejected_head(&self, status: StatusCode) {
        let answer = CountedAnswer::new(ResponseOrigin::LoadBalancer, status, Duration::ZERO);
        let traffic = &self.arrival.listener.traffic;
        traffic.answered(self.worker, answer);
        traffic.refused(self.worker, Reason::of_head(status));
    }

    /// Returns the client details forwarded to targets.
    pub(crate) fn forwarded(&self, may_leave: bool) -> Forwarded<'_> {
        Forwarded {
            address: &self.forwarded_for,
            port: &self.forwarded_port,
            scheme: self.scheme,
            certificate: self.certificate.as_ref(),
            may_leave,
        }
    }

    /// Returns the client details for the access log.
    pub(crate) fn sender(&self) -> Sender<'_> {
        Sender {
            address: self.address,
            port: self.port,
            listener: &self.arrival.listener.arn,
            listener_port: self.listener.port,
            tls: self.tls.as_ref(),
        }
    }
}

/// Answers the requests of a client, one after the other. With HTTP/2 there is one for each request.
#[derive(Debug, Clone)]
pub(crate) struct Responder {
    pub(crate) client: Arc<Client>,
    pub(crate) progress: Arc<Progress>,
}

impl Responder {
    pub(crate) fn new(client: Arc<Client>, limits: Limits) -> Self {
        Self {
            client,
            progress: Arc::new(Progress::new(limits)),
        }
    }

    /// Returns whether a connection that has had this many requests should take no more.
    pub(crate) fn should_retire(&self, requests: u64) -> bool {
        let config = &self.client.shared.config;
        requests >= config.max_requests_per_connection
            || self.progress.clock.age() >= config.max_connection_age
            || !self.client.listener.is_open()
    }
}
