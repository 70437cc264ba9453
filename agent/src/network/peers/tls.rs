//! TLS between two agents. Agents only have client certificates, so each side verifies the other as a client.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::Credentials;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{DigitallySignedStruct, RootCertStore, SignatureScheme};
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};

/// The name in every agent's certificate.
const AGENT_NAME: &str = "agent.roadstead";
/// Short, because a firewall may drop traffic between agents.
const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
const KEEPALIVE: Duration = Duration::from_secs(10);

pub(super) type Failure = Box<dyn Error + Send + Sync>;

pub(crate) async fn connect(
    neighbour: &str,
    credentials: &Credentials,
) -> Result<Channel, Failure> {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(credentials.authority.as_bytes()) {
        roots.add(authority?)?;
    }
    let verifier = WebPkiClientVerifier::builder_with_provider(
        roots.into(),
        roadstead_client::crypto::provider().into(),
    )
    .build()?;
    let tls = ClientTlsConfig::new()
        .domain_name(AGENT_NAME)
        .identity(credentials.identity());
    let endpoint = Endpoint::from_shared(format!("https://{neighbour}"))?
        .connect_timeout(CONNECT_DEADLINE)
        .http2_keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(2 * KEEPALIVE);
    Ok(endpoint
        .tls_config_with_verifier(tls, Arc::new(Agent(verifier)))?
        .connect()
        .await?)
}

pub(super) fn check_is_agent(certificate: &CertificateDer<'_>) -> Result<(), rustls::Error> {
    let name = ServerName::try_from(AGENT_NAME).expect("it is a name");
    rustls::client::verify_server_name(&ParsedCertificate::try_from(certificate)?, &name)
}

#[derive(Debug)]
struct Agent(Arc<dyn ClientCertVerifier>);

impl ServerCertVerifier for Agent {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.0.verify_client_cert(own, chain, now)?;
        check_is_agent(own).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
