//! Accepts TLS connections, using the process's current credentials for each handshake.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
pub use tokio_rustls::server::TlsStream;
use tracing::{debug, warn};

use crate::Credentials;

/// Limits how long a silent client can hold a file descriptor.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_HANDSHAKES: usize = 16_384;
/// Delay after a failed accept, for example when out of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// Returns a stream of connections that completed the TLS handshake. A client certificate is optional, but must be
/// signed by the CA if presented.
///
/// # Errors
/// Fails if the initial credentials are invalid.
pub fn connections(
    listener: TcpListener,
    credentials: impl Fn() -> Arc<Credentials> + Send + 'static,
) -> io::Result<impl Stream<Item = TlsStream<TcpStream>> + Send> {
    let mut known = credentials();
    let mut acceptor = acceptor_of(&known)?;
    let accepted = stream::unfold(listener, async |listener| {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => return Some((stream, listener)),
                Err(error) => warn!(%error, "cannot accept a connection"),
            }
            sleep(PAUSE).await;
        }
    });
    let handshakes = accepted.map(move |stream| {
        let newest = credentials();
        if newest != known {
            match acceptor_of(&newest) {
                Ok(renewed) => acceptor = renewed,
                Err(error) => warn!(%error, "the renewed certificate cannot be used"),
            }
            known = newest;
        }
        shake_hands(acceptor.clone(), stream)
    });
    Ok(handshakes
        .buffer_unordered(MAX_CONCURRENT_HANDSHAKES)
        .filter_map(std::future::ready))
}

async fn shake_hands(acceptor: TlsAcceptor, stream: TcpStream) -> Option<TlsStream<TcpStream>> {
    let from = stream.peer_addr().ok()?;
    let shaken = async {
        stream.set_nodelay(true)?;
        timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await?
    };
    let shaken = shaken.await;
    shaken
        .inspect_err(|error| debug!(%from, %error, "no TLS"))
        .ok()
}

fn acceptor_of(credentials: &Credentials) -> io::Result<TlsAcceptor> {
    let made = || -> Result<_, Box<dyn std::error::Error + Send + Sync>> {
        let provider = Arc::new(crate::crypto::provider());
        let mut roots = RootCertStore::empty();
        for authority in CertificateDer::pem_slice_iter(credentials.authority.as_bytes()) {
            roots.add(authority?)?;
        }
        let clients =
            WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
        let chain: Result<_, _> =
            CertificateDer::pem_slice_iter(credentials.chain().as_bytes()).collect();
        let key = PrivateKeyDer::from_pem_slice(credentials.key.as_bytes())?;
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(clients.allow_unauthenticated().build()?)
            .with_single_cert(chain?, key)?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        // Disable session resumption. It skips the certificate check, and the certificate may have expired since.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(TlsAcceptor::from(Arc::new(config)))
    };
    made().map_err(io::Error::other)
}
