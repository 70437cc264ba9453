//! Builds HTTP clients that also work on a host without CA certificates.
//!
//! reqwest loads the host's certificates when a client is built, and fails without them even for plain HTTP. These clients load them
//! at the first TLS handshake instead.

use std::sync::{Arc, OnceLock};

use reqwest::{Certificate, Client, ClientBuilder};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use rustls_platform_verifier::Verifier;

const NO_AUTHORITIES: &str =
    "this host has no CA certificates; install the ca-certificates package";

/// The server certificates that a client accepts.
#[derive(Debug)]
pub enum Trust {
    /// Certificates from the host's authorities, or from those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
    Host,
    /// Certificates from these authorities, or from the host's.
    HostAnd(Vec<Certificate>),
    /// Certificates from these authorities only.
    Only(Vec<Certificate>),
    /// Any certificate.
    Unverified,
}

/// Returns a client builder. Set TLS options only through `trust`: the builder may ignore its own.
pub fn builder(trust: Trust) -> ClientBuilder {
    crate::crypto::install();
    let builder = Client::builder().user_agent("roadstead");
    match trust {
        Trust::HostAnd(authorities) => builder.tls_certs_merge(authorities),
        Trust::Only(authorities) => builder.tls_certs_only(authorities),
        Trust::Unverified => builder.danger_accept_invalid_certs(true),
        Trust::Host => builder.tls_backend_preconfigured(host_tls()),
    }
}

/// Returns the TLS settings of [`Trust::Host`], for protocols other than HTTP.
#[must_use]
pub fn host_tls() -> ClientConfig {
    let config = ClientConfig::builder_with_provider(crate::crypto::provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions");
    let verifier = Arc::new(HostVerifier {
        provider: Arc::clone(config.crypto_provider()),
        loaded: OnceLock::new(),
    });
    config
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth()
}

/// Returns whether a handshake failed because the host has no CA certificates.
#[must_use]
pub fn lacks_authorities(error: &Error) -> bool {
    matches!(error, Error::General(message) if message == NO_AUTHORITIES)
}

/// Delegates every check to reqwest's default verifier.
#[derive(Debug)]
struct HostVerifier {
    provider: Arc<CryptoProvider>,
    loaded: OnceLock<Verifier>,
}

impl HostVerifier {
    /// A failure is not cached, so installing the package needs no restart.
    fn load(&self) -> Result<&Verifier, Error> {
        if let Some(verifier) = self.loaded.get() {
            return Ok(verifier);
        }
        let verifier = Verifier::new(Arc::clone(&self.provider))
            .map_err(|_| Error::General(NO_AUTHORITIES.to_owned()))?;
        Ok(self.loaded.get_or_init(|| verifier))
    }
}

impl ServerCertVerifier for HostVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.load()?
            .verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.load()?
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.load()?
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
