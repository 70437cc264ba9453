//! HTTPS for remote clients. Uses an imported certificate that matches the SNI name, or else one issued by the control
//! plane.

use std::sync::Arc;

use roadstead_client::crypto;
use roadstead_core::state::certificate::Certificate;
use roadstead_core::state::join::Authority;
use roadstead_core::state::trust::is_due;
use roadstead_core::{ClusterState, Timestamp};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use crate::api::Api;
use crate::{clock, pki, sealing};

/// The TLS acceptor.
pub(super) struct Tls {
    /// The names and addresses by which clients reach this host.
    names: Vec<String>,
    /// This server's cached certificate, with its issuing authority and expiry.
    own: Mutex<Option<(Authority, Timestamp, Arc<ServerConfig>)>>,
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

impl Tls {
    pub(super) fn new(names: Vec<String>) -> Self {
        Self {
            names,
            own: Mutex::new(None),
        }
    }

    /// Performs the TLS handshake.
    pub(super) async fn accept(
        &self,
        api: &Api,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let acceptor = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream);
        let start = acceptor.await?;
        let server_name = start.client_hello().server_name().map(str::to_owned);
        let state = api.newest();
        let imported = server_name.and_then(|name| imported(&state, &name).cloned());
        let config = match imported {
            Some(certificate) => of_certificate(api, &certificate).await?,
            None => self.own(&state).await?,
        };
        Ok(start.into_stream(config).await?)
    }

    async fn own(&self, state: &ClusterState) -> Result<Arc<ServerConfig>, Failure> {
        // A client's CA file may predate a rotation, so sign with the previous authority for as long as it is trusted.
        let predecessor = state
            .trust
            .predecessor()
            .map(|predecessor| &predecessor.authority);
        let authority = predecessor
            .map_or_else(|| pki::authority(state), Ok)?
            .clone();
        let mut own = self.own.lock().await;
        if let Some((known, ends, config)) = &*own
            && *known == authority
            && !is_due(*ends, pki::YEAR, clock::now())
        {
            return Ok(Arc::clone(config));
        }
        let (certificate, key) =
            pki::issue_for_names(&authority, "Roadstead for AWS's tools", &self.names)?;
        let config = config(&certificate, key.as_bytes())?;
        *own = Some((
            authority,
            clock::now().after(pki::YEAR),
            Arc::clone(&config),
        ));
        Ok(config)
    }
}

/// Returns the imported certificate for `name` that expires last.
fn imported<'a>(state: &'a ClusterState, name: &str) -> Option<&'a Arc<Certificate>> {
    let is_for = |domain: &String| match domain.strip_prefix("*.") {
        Some(parent) => name
            .split_once('.')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(parent)),
        None => domain.eq_ignore_ascii_case(name),
    };
    let all = state.certificates.values();
    let fitting = all.filter(|certificate| certificate.domains.iter().any(is_for));
    fitting.max_by_key(|certificate| certificate.not_after)
}

async fn of_certificate(
    api: &Api,
    certificate: &Certificate,
) -> Result<Arc<ServerConfig>, Failure> {
    let name = sealing::certificate(&certificate.id);
    let key =
        api.services
            .sealing
            .open_with(&name, &certificate.sealed_key, &certificate.sealed_with);
    config(&certificate.chain, &key.await?)
}

fn config(chain: &str, key: &[u8]) -> Result<Arc<ServerConfig>, Failure> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain.as_bytes()).collect();
    let key = PrivateKeyDer::from_pem_slice(key)?;
    let config = ServerConfig::builder_with_provider(crypto::provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain?, key)?;
    Ok(Arc::new(config))
}
