//! A control plane client that fails over between servers.

use std::error::Error;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::endpoint::ReachError;
use crate::{Credentials, Endpoint};

/// Metadata key on a non-leader's UNAVAILABLE response. Its value is the leader's endpoint, or empty if unknown.
pub const LEADER_METADATA: &str = "roadstead-leader";

/// No server of the control plane could be reached.
#[derive(Debug, thiserror::Error)]
#[error("cannot reach the control plane at {}", .tried.join(", "))]
pub struct ConnectError {
    pub tried: Vec<String>,
    #[source]
    pub cause: ReachError,
}

/// Limit on known servers, above the size of any real control plane.
const MAX_SERVERS: usize = 32;

/// Tracks the known servers and which one to try next. Clones are cheap and share their state.
#[derive(Debug, Clone)]
pub struct ControlPlane {
    known: Arc<Mutex<KnownServers>>,
    named: watch::Sender<Vec<Endpoint>>,
}

#[derive(Debug)]
struct KnownServers {
    /// Never empty.
    endpoints: Vec<Endpoint>,
    preferred: Endpoint,
    credentials: Option<Arc<Credentials>>,
}

impl ControlPlane {
    /// Creates a client for local `endpoints`, without connecting.
    ///
    /// # Panics
    /// Panics if `endpoints` is empty. Callers check this when they validate their configuration.
    #[must_use]
    pub fn new(endpoints: Vec<Endpoint>) -> Self {
        Self::with_credentials(endpoints, None)
    }

    /// Creates a client without connecting. Remote endpoints require `credentials`.
    ///
    /// # Panics
    /// Panics if `endpoints` is empty. Callers check this when they validate their configuration.
    #[must_use]
    pub fn with_credentials(endpoints: Vec<Endpoint>, credentials: Option<Credentials>) -> Self {
        let preferred = endpoints
            .first()
            .expect("a control plane has an endpoint")
            .clone();
        let known = KnownServers {
            endpoints,
            preferred,
            credentials: credentials.map(Arc::new),
        };
        Self {
            known: Arc::new(Mutex::new(known)),
            named: watch::Sender::default(),
        }
    }

    /// Returns this process's credentials, or `None` if it uses a local socket.
    #[must_use]
    pub fn credentials(&self) -> Option<Arc<Credentials>> {
        self.known.lock().credentials.clone()
    }

    /// Sets the credentials for new connections.
    pub fn identify(&self, credentials: Credentials) {
        self.known.lock().credentials = Some(Arc::new(credentials));
    }

    /// Adds `server` to the known servers and tries it first from now on.
    pub fn prefer(&self, server: Endpoint) {
        let mut known = self.known.lock();
        known.endpoints.retain(|other| *other != server);
        known.endpoints.truncate(MAX_SERVERS - 1);
        known.endpoints.insert(0, server.clone());
        known.preferred = server;
    }

    /// Returns the server that the next call tries first, which is the one that accepted the last connection.
    #[must_use]
    pub fn preferred(&self) -> Endpoint {
        self.known.lock().preferred.clone()
    }

    /// Returns the TLS endpoints, starting with the preferred one.
    pub(crate) fn remote_endpoints(&self) -> Vec<Endpoint> {
        let known = self.known.lock();
        let mut endpoints = known.endpoints.clone();
        endpoints.retain(|endpoint| endpoint.host().is_some());
        endpoints.sort_by_key(|endpoint| *endpoint != known.preferred);
        endpoints
    }

    /// Connects to the server that answered last, or else to the first of the others that accepts.
    ///
    /// # Errors
    /// Fails when no server accepts a connection.
    pub async fn connect(&self) -> Result<Channel, ConnectError> {
        Ok(self.connect_with_endpoint().await?.0)
    }

    /// Like [`Self::connect`], and also returns the server that has accepted. Another caller may already prefer a different one.
    ///
    /// # Errors
    /// Fails when no server accepts a connection.
    pub async fn connect_with_endpoint(&self) -> Result<(Channel, Endpoint), ConnectError> {
        let (preferred, mut others) = {
            let known = self.known.lock();
            (known.preferred.clone(), known.endpoints.clone())
        };
        others.retain(|endpoint| *endpoint != preferred);
        let (credentials, mut failure) = (self.credentials(), None);
        for endpoint in std::iter::once(&preferred).chain(&others) {
            match endpoint.connect(credentials.as_deref()).await {
                Ok(channel) => {
                    // Another caller may have learned of the leader while this one waited for a server that is down.
                    let mut known = self.known.lock();
                    if known.preferred == preferred {
                        known.preferred = endpoint.clone();
                    }
                    return Ok((channel, endpoint.clone()));
                }
                Err(error) => failure = Some(error),
            }
        }
        let tried = self
            .known
            .lock()
            .endpoints
            .iter()
            .map(ToString::to_string)
            .collect();
        Err(ConnectError {
            tried,
            cause: failure.expect("there is at least one endpoint"),
        })
    }

    /// Switches to the leader named in an error, or else to the next server. Returns whether the error named a leader.
    pub fn learn(&self, refusal: &Status) -> bool {
        let leader = leader_of(refusal);
        let mut known = self.known.lock();
        let named = leader.is_some();
        known.preferred = leader.unwrap_or_else(|| {
            let mut endpoints = known.endpoints.iter();
            let at = endpoints.position(|endpoint| *endpoint == known.preferred);
            known.endpoints[at.map_or(0, |at| (at + 1) % known.endpoints.len())].clone()
        });
        named
    }

    /// Adds the servers reported by a session, including any that joined after this process. Never removes a server.
    pub fn learn_servers(&self, servers: &[String]) {
        let servers = servers.iter().filter_map(|text| text.parse().ok());
        let named: Vec<Endpoint> = servers.take(MAX_SERVERS).collect();
        let mut known = self.known.lock();
        for server in &named {
            if known.endpoints.len() < MAX_SERVERS && !known.endpoints.contains(server) {
                known.endpoints.push(server.clone());
            }
        }
        drop(known);
        self.named.send_if_modified(|before| {
            let news = !named.is_empty() && *before != named;
            if news {
                *before = named;
            }
            news
        });
    }

    /// Subscribes to the server list last reported by a session, so that the caller can persist it for the next start.
    #[must_use]
    pub fn named_servers(&self) -> watch::Receiver<Vec<Endpoint>> {
        self.named.subscribe()
    }
}

/// Returns the leader named in an error's metadata.
#[must_use]
pub fn leader_of(refusal: &Status) -> Option<Endpoint> {
    let named = refusal.metadata().get(LEADER_METADATA)?;
    named.to_str().ok()?.parse().ok()
}

/// Returns whether a failed call certainly had no effect and is safe to retry: a server returned UNAVAILABLE, or none
/// was reached. If the connection broke during the call, the outcome is unknown.
#[must_use]
pub fn is_safe_to_retry(status: &Status) -> bool {
    if status.code() != Code::Unavailable {
        return false;
    }
    // Only locally generated statuses have a source.
    let mut source = status.source();
    if source.is_none() {
        return true;
    }
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// Builds the error that a non-leader returns.
#[must_use]
pub fn not_leader(leader: Option<&Endpoint>) -> Status {
    let (mut status, name) = match leader {
        Some(endpoint) => {
            let name = endpoint.to_string();
            (
                Status::unavailable(format!("this server is not the leader; ask {name}")),
                name,
            )
        }
        None => (
            Status::unavailable("no leader is elected at the moment; try again"),
            String::new(),
        ),
    };
    // Omit an endpoint that is not a valid header value. The caller then tries the next server.
    let name = name
        .parse()
        .unwrap_or_else(|_| MetadataValue::from_static(""));
    status.metadata_mut().insert(LEADER_METADATA, name);
    status
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn endpoint(name: &str) -> Endpoint {
        format!("unix:/run/{name}").parse().unwrap()
    }

    #[test]
    fn a_refusal_that_names_the_leader_is_followed() {
        let servers = ControlPlane::new(vec![endpoint("a"), endpoint("b"), endpoint("c")]);
        assert!(servers.learn(&not_leader(Some(&endpoint("c")))));
        assert_eq!(servers.known.lock().preferred, endpoint("c"));
    }

    #[test]
    fn a_refusal_without_a_leader_tries_the_next_server() {
        let servers = ControlPlane::new(vec![endpoint("a"), endpoint("b")]);
        assert!(!servers.learn(&not_leader(None)));
        assert_eq!(servers.known.lock().preferred, endpoint("b"));
        servers.learn(&not_leader(None));
        assert_eq!(servers.known.lock().preferred, endpoint("a"));
    }

    #[test]
    fn servers_that_joined_later_are_learned_and_none_is_forgotten() {
        let servers = ControlPlane::new(vec![endpoint("a")]);
        let all = ["unix:/run/b", "unix:/run/c", "nonsense"].map(str::to_owned);
        let mut named = servers.named_servers();
        servers.learn_servers(&all);
        let known = servers.known.lock().endpoints.clone();
        assert_eq!(known, [endpoint("a"), endpoint("b"), endpoint("c")]);
        assert_eq!(
            *named.borrow_and_update(),
            [endpoint("b"), endpoint("c")],
            "the one that was removed is not kept"
        );
        servers.learn_servers(&all);
        servers.learn_servers(&[]);
        assert!(!named.has_changed().unwrap());
    }

    #[tokio::test]
    async fn only_unsent_or_rejected_requests_are_safe_to_retry() {
        assert!(is_safe_to_retry(&not_leader(None)));
        let nobody = tonic::ConnectError("refused".into());
        assert!(is_safe_to_retry(&Status::from_error(Box::new(nobody))));
        let mut broken = Status::unavailable("the connection broke");
        broken.set_source(std::sync::Arc::new(std::io::Error::other("reset")));
        assert!(!is_safe_to_retry(&broken));
        assert!(!is_safe_to_retry(&Status::deadline_exceeded("too late")));
    }

    #[tokio::test]
    async fn a_connection_does_not_replace_a_server_that_was_learned_meanwhile() {
        let directory = tempfile::tempdir().unwrap();
        let [lost, follower, leader] =
            ["lost", "follower", "leader"].map(|name| Endpoint::Unix(directory.path().join(name)));
        let _listener = tokio::net::UnixListener::bind(follower.socket().unwrap()).unwrap();
        let servers = ControlPlane::new(vec![lost, follower.clone()]);

        // The runtime has not reported the socket as writable yet, so the first poll cannot finish.
        let mut connecting = Box::pin(servers.connect_with_endpoint());
        assert!(connecting.as_mut().now_or_never().is_none());
        servers.learn(&not_leader(Some(&leader)));

        let (_channel, server) = connecting.await.unwrap();
        assert_eq!((server, servers.preferred()), (follower, leader));
    }

    #[tokio::test]
    async fn an_error_names_every_server_that_was_tried() {
        let servers = ControlPlane::new(vec![endpoint("nobody-1"), endpoint("nobody-2")]);
        let error = servers.connect().await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "cannot reach the control plane at unix:/run/nobody-1, unix:/run/nobody-2"
        );
    }
}
