//! TLS connections that pin the server's CA by digest.

use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};
use sha2::{Digest as _, Sha256};
use tonic::transport::{self, Channel, ClientTlsConfig};

use crate::endpoint::settings;
use crate::timeouts::HANDSHAKE_TIMEOUT;
use crate::{Endpoint, SERVER_NAME};

/// Connects to a server whose certificate is signed by the CA with this digest.
pub(super) async fn connect(
    endpoint: &Endpoint,
    authority_digest: [u8; 32],
) -> Result<Channel, transport::Error> {
    let verifier = Arc::new(Pinned {
        provider: Arc::new(crate::crypto::provider()),
        authority_digest,
    });
    let tls = ClientTlsConfig::new()
        .domain_name(SERVER_NAME)
        .timeout(HANDSHAKE_TIMEOUT);
    let settings = settings(&endpoint.to_string())?.tls_config_with_verifier(tls, verifier)?;
    settings.connect().await
}

/// Trusts the CA certificate that the server presents, if it has the expected digest.
#[derive(Debug)]
struct Pinned {
    provider: Arc<CryptoProvider>,
    authority_digest: [u8; 32],
}

impl Pinned {
    fn verifier(
        &self,
        shown: &[CertificateDer<'_>],
    ) -> Result<Arc<WebPkiServerVerifier>, rustls::Error> {
        let authority = shown
            .iter()
            .find(|certificate| Sha256::digest(certificate)[..] == self.authority_digest)
            .ok_or(CertificateError::UnknownIssuer)?;
        let mut roots = RootCertStore::empty();
        roots.add(authority.clone().into_owned())?;
        WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&self.provider))
            .build()
            .map_err(|error| rustls::Error::General(error.to_string()))
    }
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.verifier(intermediates)?.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        )
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        rustls::crypto::verify_tls12_signature(message, cert, dss, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, cert, dss, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}
