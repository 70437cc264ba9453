//! Addresses of control plane servers.
//!
//! Local clients use a Unix socket, whose file permissions control access. Remote clients use mutual TLS. Plain TCP is
//! not supported.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use hyper_util::rt::TokioIo;
use tokio::net::UnixStream;
use tonic::transport::{self, Channel, Uri};

use crate::Credentials;
use crate::timeouts::{CONNECT_DEADLINE, KEEPALIVE, KEEPALIVE_TIMEOUT};

/// The longest path that fits in `sockaddr_un`, leaving room for the terminating NUL (unix(7)).
const MAX_SOCKET_PATH_LENGTH: usize = 107;
/// The default server port.
pub const DEFAULT_PORT: u16 = 7443;

/// Where a server listens, written `unix:/path/to/socket` or `https://host:port`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Endpoint {
    Unix(PathBuf),
    /// `host` uses URL syntax, so an IPv6 address is in brackets.
    Tls {
        host: String,
        port: u16,
    },
}

/// A server cannot be reached.
#[derive(Debug, thiserror::Error)]
pub enum ReachError {
    #[error("there is no certificate for {0}: join first, with a token from `ctl token create`")]
    NoCredentials(Endpoint),
    #[error(transparent)]
    Transport(#[from] transport::Error),
}

impl Endpoint {
    /// Returns the host of a TLS endpoint, without the brackets around an IPv6 address.
    #[must_use]
    pub fn host(&self) -> Option<&str> {
        match self {
            Self::Unix(_) => None,
            Self::Tls { host, .. } => Some(host.trim_matches(['[', ']'])),
        }
    }

    /// Returns the path of a Unix socket.
    #[must_use]
    pub fn socket(&self) -> Option<&Path> {
        match self {
            Self::Unix(path) => Some(path),
            Self::Tls { .. } => None,
        }
    }

    /// Connects eagerly. The channel reconnects automatically if the connection is lost.
    ///
    /// # Errors
    /// Fails if nothing is listening or the TLS handshake fails.
    pub async fn connect(&self, credentials: Option<&Credentials>) -> Result<Channel, ReachError> {
        // Box the futures: they are large, and connecting is rare.
        match self {
            Self::Unix(path) => {
                let settings = settings("http://control-plane")?;
                let connecting = settings.connect_with_connector(connector(path.clone()));
                Ok(Box::pin(connecting).await?)
            }
            Self::Tls { .. } => Ok(Box::pin(self.secured(credentials)?.connect()).await?),
        }
    }

    /// Returns a channel that connects lazily, on its first request.
    ///
    /// # Errors
    /// Fails if required credentials are missing or invalid.
    pub fn connect_lazily(&self, credentials: Option<&Credentials>) -> Result<Channel, ReachError> {
        match self {
            Self::Unix(path) => Ok(settings("http://control-plane")?
                .connect_with_connector_lazy(connector(path.clone()))),
            Self::Tls { .. } => Ok(self.secured(credentials)?.connect_lazy()),
        }
    }

    /// Connects without a client certificate, verifying the server against the CA in `credentials`.
    pub(crate) async fn connect_anonymously(
        &self,
        credentials: &Credentials,
    ) -> Result<Channel, ReachError> {
        let settings = settings(&self.to_string())?.tls_config(credentials.trust_config())?;
        Ok(Box::pin(settings.connect()).await?)
    }

    fn secured(
        &self,
        credentials: Option<&Credentials>,
    ) -> Result<transport::Endpoint, ReachError> {
        let credentials = credentials.ok_or_else(|| ReachError::NoCredentials(self.clone()))?;
        Ok(settings(&self.to_string())?.tls_config(credentials.client_config())?)
    }
}

fn connector(
    path: PathBuf,
) -> impl tower::Service<Uri, Response = TokioIo<UnixStream>, Error = std::io::Error, Future: Send>
+ Send
+ 'static {
    // The connector determines the destination. The URI only fills the :authority header.
    tower::service_fn(move |_: Uri| {
        let path = path.clone();
        async move { UnixStream::connect(path).await.map(TokioIo::new) }
    })
}

/// Bounds the data buffered per stream. A user may follow the logs of hundreds of containers at once.
const STREAM_WINDOW: u32 = 256 << 10;

pub(crate) fn settings(uri: &str) -> Result<transport::Endpoint, transport::Error> {
    Ok(transport::Endpoint::from_shared(uri.to_owned())?
        .connect_timeout(CONNECT_DEADLINE)
        .tcp_nodelay(true)
        .initial_stream_window_size(STREAM_WINDOW)
        .http2_keep_alive_interval(KEEPALIVE)
        // hyper also counts a connection as idle if it has one stream whose client was dropped.
        .keep_alive_while_idle(true)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT))
}

/// An error parsing an endpoint.
#[derive(Debug, Clone, thiserror::Error, PartialEq, Eq)]
pub enum EndpointError {
    #[error("endpoint `{0}` is not of the form unix:/absolute/path or https://host:port")]
    Form(String),
    #[error(
        "socket path `{path}` has {length} bytes; the system allows at most {MAX_SOCKET_PATH_LENGTH}"
    )]
    TooLong { path: String, length: usize },
}

impl FromStr for Endpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        let form = || EndpointError::Form(text.to_owned());
        if let Some(path) = text.strip_prefix("unix:") {
            return match path.len() {
                length if length > MAX_SOCKET_PATH_LENGTH => Err(EndpointError::TooLong {
                    path: path.to_owned(),
                    length,
                }),
                _ if path.starts_with('/') => Ok(Self::Unix(PathBuf::from(path))),
                _ => Err(form()),
            };
        }
        let authority = text.strip_prefix("https://").ok_or_else(form)?;
        let authority = authority.strip_suffix('/').unwrap_or(authority);
        let parsed: tonic::codegen::http::uri::Authority = authority.parse().map_err(|_| form())?;
        let host = parsed.host();
        // Only a port may accompany the host. This also rejects user names and out-of-range ports.
        let port = match authority.strip_prefix(host).ok_or_else(form)? {
            "" => DEFAULT_PORT,
            rest => {
                let port = rest.strip_prefix(':').and_then(|port| port.parse().ok());
                port.filter(|port| *port > 0).ok_or_else(form)?
            }
        };
        if host.is_empty() {
            return Err(form());
        }
        Ok(Self::Tls {
            host: host.to_owned(),
            port,
        })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unix(path) => write!(formatter, "unix:{}", path.display()),
            Self::Tls { host, port } => write!(formatter, "https://{host}:{port}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeouts::HANDSHAKE_TIMEOUT;

    #[test]
    fn an_endpoint_reads_back_as_it_is_written() {
        for text in [
            "unix:/run/roadstead/server.sock",
            "https://10.0.0.1:7443",
            "https://[fd00::1]:7000",
        ] {
            assert_eq!(text.parse::<Endpoint>().unwrap().to_string(), text);
        }
        let short: Endpoint = "https://server-1.example/".parse().unwrap();
        assert_eq!(short.to_string(), "https://server-1.example:7443");
    }

    #[tokio::test]
    async fn tls_without_a_certificate_fails_with_a_hint() {
        let endpoint: Endpoint = "https://127.0.0.1:1".parse().unwrap();
        let error = endpoint.connect(None).await.unwrap_err();
        assert!(error.to_string().contains("ctl token create"), "{error}");
    }

    #[tokio::test]
    async fn a_server_that_never_completes_the_handshake_times_out() {
        // The kernel accepts the connection, as it does for a frozen process.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let endpoint: Endpoint = format!("https://{address}").parse().unwrap();
        let credentials = Credentials {
            authority: String::new(),
            certificate: String::new(),
            key: String::new(),
        };
        let connecting = Box::pin(endpoint.connect_anonymously(&credentials));
        let connected = tokio::time::timeout(HANDSHAKE_TIMEOUT * 4, connecting).await;
        let error = crate::with_causes(&connected.unwrap().unwrap_err());
        assert!(error.contains("handshake timeout"), "{error}");
    }

    #[test]
    fn other_forms_are_refused_by_name() {
        for text in [
            "http://127.0.0.1:1",
            "https://",
            "https://:7443",
            "https://host:",
            "https://host:99999",
            "https://me@host",
            "https://host/path",
            "unix:relative",
            "",
            "/run/x",
        ] {
            assert_eq!(
                text.parse::<Endpoint>(),
                Err(EndpointError::Form(text.to_owned()))
            );
        }
        let long = format!("unix:/{}", "x".repeat(120));
        assert!(matches!(
            long.parse::<Endpoint>(),
            Err(EndpointError::TooLong { length: 121, .. })
        ));
    }
}
