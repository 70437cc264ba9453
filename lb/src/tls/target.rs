//! TLS to targets, for requests and probes.
//!
//! As in ALB, connections are encrypted but the target's certificate is not verified. The control plane is trusted to
//! identify targets.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use roadstead_client::crypto;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::HTTP_2;
use crate::protocol::Protocol;

/// How many session tickets rustls keeps for one server.
const MAX_TICKETS: usize = 8;

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| Arc::new(crypto::provider()));

/// A TLS connector and session cache for one target. Connectors are not shared, because sessions are keyed by IP
/// address, which is the same for all targets on a host.
pub(crate) struct Connector {
    protocol: Protocol,
    connector: TlsConnector,
}

impl Connector {
    /// Returns a connector for a target that speaks `protocol`.
    pub(crate) fn new(protocol: Protocol) -> Self {
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
            .with_safe_default_protocol_versions()
            .expect("the provider has what its own default versions need")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AnyCertificate))
            .with_no_client_auth();
        config.resumption = Resumption::in_memory_sessions(MAX_TICKETS);
        // HTTP/1.1 does not need ALPN.
        if protocol == Protocol::Http2 {
            config.alpn_protocols = vec![HTTP_2.to_vec()];
        }
        Self {
            protocol,
            connector: TlsConnector::from(Arc::new(config)),
        }
    }

    /// Performs the handshake with the target at `address`. The caller applies the timeout.
    ///
    /// # Errors
    /// Fails if the handshake fails or the target does not offer the required protocol.
    pub(crate) async fn shake_hands<S>(
        &self,
        stream: S,
        address: SocketAddr,
    ) -> io::Result<TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let name = ServerName::from(address.ip());
        let stream = self.connector.connect(name, stream).await?;
        // RFC 9113 3.2: over TLS, HTTP/2 must be agreed upon by ALPN.
        let agreed = stream.get_ref().1.alpn_protocol();
        if self.protocol == Protocol::Http2 && agreed != Some(HTTP_2) {
            return Err(io::Error::other("the target does not offer h2 by ALPN"));
        }
        Ok(stream)
    }
}

impl fmt::Debug for Connector {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Connector")
            .field("protocol", &self.protocol)
            .finish_non_exhaustive()
    }
}

/// Accepts every certificate, even one that cannot be parsed. So the signature with its key would prove nothing, and is not checked.
#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    /// Offers all schemes, so that one fits whatever key a target has (RFC 8446 4.2.3).
    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![
            SignatureScheme::ECDSA_NISTP256_SHA256,
            SignatureScheme::ECDSA_NISTP384_SHA384,
            SignatureScheme::ECDSA_NISTP521_SHA512,
            SignatureScheme::ED25519,
            SignatureScheme::RSA_PSS_SHA256,
            SignatureScheme::RSA_PSS_SHA384,
            SignatureScheme::RSA_PSS_SHA512,
            SignatureScheme::RSA_PKCS1_SHA256,
            SignatureScheme::RSA_PKCS1_SHA384,
            SignatureScheme::RSA_PKCS1_SHA512,
        ]
    }
}
