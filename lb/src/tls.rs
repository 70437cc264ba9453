//! TLS termination for listeners. See `target` for TLS to targets.
//!
//! The keyring builds listener configurations from a table's certificates and outlives the table. Unchanged
//! certificates are not parsed again, and clients can resume sessions across table updates.

mod certificate;
mod challenge;
mod client_certificate;
mod handshake;
mod names;
mod policy;
mod target;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::sync::Arc;

use roadstead_client::crypto;
use roadstead_proto::lb;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{
    Acceptor, ClientHello, NoServerSessionStorage, ProducesTickets, ResolvesServerCert,
    WebPkiClientVerifier,
};
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};
use rustls::{RootCertStore, ServerConfig, SupportedCipherSuite};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, StartHandshake, TlsAcceptor};

use crate::socket::Socket;
use certificate::Certificate;
pub use certificate::CertificateError;
use challenge::Challenges;
pub(crate) use client_certificate::ClientCertificate;
pub(crate) use handshake::Handshake;
use names::Names;
pub(crate) use policy::{Negotiated, TlsPolicy};
pub(crate) use target::Connector;

/// The ALPN protocols that a listener offers, in order of preference.
pub(crate) const HTTP_2: &[u8] = b"h2";
const HTTP_1_1: &[u8] = b"http/1.1";

/// Why a listener's TLS settings were rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    #[error("it uses TLS and has no certificate")]
    NoCertificate,
    #[error("certificate {certificate} is not in this table")]
    UnknownCertificate { certificate: String },
    #[error("its client authority is not PEM with CA certificates")]
    ClientAuthority,
    #[error("its security policy allows no supported cipher suite or key exchange group")]
    Policy,
    /// Rejected so that an operator does not wrongly assume that clients are verified.
    #[error("it speaks HTTP, which has neither certificates nor a client authority")]
    Plain,
}

/// Why a table's certificates were rejected.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum KeyringError {
    Certificate {
        certificate: String,
        cause: CertificateError,
    },
    Twice {
        certificate: String,
    },
}

/// A listener's TLS configuration.
#[derive(Clone)]
pub(crate) struct Tls(Arc<ServerConfig>, Arc<Challenges>);

impl Tls {
    /// Performs the server handshake. The caller applies the timeout.
    pub(crate) async fn accept(&self, stream: Socket) -> io::Result<TlsStream<Socket>> {
        let Self(config, challenges) = self;
        if !challenges.is_empty() {
            let started = Box::pin(LazyConfigAcceptor::new(Acceptor::default(), stream)).await?;
            return Box::pin(self.finish(started)).await;
        }
        TlsAcceptor::from(Arc::clone(config)).accept(stream).await
    }

    /// Completes a handshake whose first message has been read.
    pub(crate) async fn finish(
        &self,
        started: StartHandshake<Socket>,
    ) -> io::Result<TlsStream<Socket>> {
        let Self(config, challenges) = self;
        challenges.accept(started, config).await
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Tls").finish_non_exhaustive()
    }
}

/// The newest table's certificates, and the session ticket keys.
#[derive(Debug)]
pub(crate) struct Keyring {
    provider: Arc<CryptoProvider>,
    /// Each source message with its parsed certificate, by ARN.
    certificates: BTreeMap<String, (lb::Certificate, Certificate)>,
    /// By the text of the client authority, and the security policy.
    authorities: BTreeMap<(String, Option<TlsPolicy>), Authority>,
    challenges: Arc<Challenges>,
}

/// How a listener checks the certificates of clients.
#[derive(Debug, Clone)]
struct Authority {
    verifier: Arc<dyn ClientCertVerifier>,
    /// Separate for each CA and security policy, because resumed sessions are not verified again. A ticket from a
    /// listener without client verification, or with another key exchange, must not work here. `None` if no randomness
    /// is available, which disables resumption.
    tickets: Option<Arc<dyn ProducesTickets>>,
}

/// Returns a provider that prefers the cheapest cipher suites, since all are strong. Clients without hardware AES would
/// be faster with ChaCha20, but are still fast enough.
fn provider() -> CryptoProvider {
    let mut provider = crypto::provider();
    let is_cheapest = |suite: &SupportedCipherSuite| {
        let name = suite.suite().as_str().unwrap_or_default();
        name.contains("AES_128_GCM")
    };
    // The sort is stable, so the other suites stay in their order.
    provider
        .cipher_suites
        .sort_by_key(|suite| !is_cheapest(suite));
    provider
}

impl Keyring {
    pub(crate) fn new() -> Self {
        Self {
            provider: Arc::new(provider()),
            certificates: BTreeMap::new(),
            authorities: BTreeMap::new(),
            challenges: Arc::default(),
        }
    }

    /// Reads the certificates of a table. A whole table makes it forget the others.
    pub(crate) fn take(&mut self, table: &lb::Table) -> Result<(), KeyringError> {
        self.challenges = Arc::new(Challenges::new(&table.tls_challenges, &self.provider));
        let mut before = std::mem::take(&mut self.certificates);
        for certificate in &table.certificates {
            let arn = certificate.certificate_arn.clone();
            let known = before.remove(&arn).filter(|(from, _)| from == certificate);
            let entry = match known {
                Some(known) => known,
                None => {
                    let read = Certificate::read(certificate, &self.provider);
                    let read = read.map_err(|cause| KeyringError::Certificate {
                        certificate: arn.clone(),
                        cause,
                    })?;
                    (certificate.clone(), read)
                }
            };
            if self.certificates.insert(arn.clone(), entry).is_some() {
                return Err(KeyringError::Twice { certificate: arn });
            }
        }
        if table.base_revision != 0 {
            before.extend(std::mem::take(&mut self.certificates));
            self.certificates = before;
        }
        Ok(())
    }

    /// Drops the client CAs that `table` does not use. Call only after the table is accepted, so that a rejected table
    /// does not invalidate session tickets.
    pub(crate) fn forget_all_but(&mut self, table: &lb::Table) {
        let used = BTreeSet::from_iter(table.listeners.iter().map(authority_key));
        self.authorities.retain(|key, _| used.contains(key));
    }

    /// Builds a listener's TLS configuration from the certificates last loaded by `take`. Returns `None` if it does not
    /// terminate TLS.
    pub(crate) fn tls(&mut self, listener: &lb::Listener) -> Result<Option<Tls>, TlsError> {
        if !["HTTPS", "TLS"].contains(&listener.protocol.as_str()) {
            let plain =
                listener.certificate_arns.is_empty() && listener.client_authority.is_empty();
            return if plain {
                Ok(None)
            } else {
                Err(TlsError::Plain)
            };
        }
        let certificates = listener.certificate_arns.iter().map(|arn| {
            let (_, read) = self.certificates.get(arn).ok_or_else(|| {
                let certificate = arn.clone();
                TlsError::UnknownCertificate { certificate }
            })?;
            Ok((read.names.as_slice(), Arc::clone(&read.key)))
        });
        let certificates = certificates.collect::<Result<Vec<_>, TlsError>>()?;
        let names = Names::new(certificates).ok_or(TlsError::NoCertificate)?;
        let authority = self.authority(listener)?;
        let mut provider = Arc::clone(&self.provider);
        if let Some(policy) = TlsPolicy::from_listener(listener) {
            policy.restrict(Arc::make_mut(&mut provider));
        }
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13, &TLS12])
            .map_err(|_| TlsError::Policy)?
            .with_client_cert_verifier(authority.verifier)
            .with_cert_resolver(Arc::new(ByName(names)));
        config.ignore_client_order = true;
        if listener.protocol == "HTTPS" {
            config.alpn_protocols = vec![HTTP_2.to_vec(), HTTP_1_1.to_vec()];
        }
        // Clients keep their sessions in tickets; this process stores none.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        if let Some(tickets) = authority.tickets {
            config.ticketer = tickets;
        }
        Ok(Some(Tls(Arc::new(config), Arc::clone(&self.challenges))))
    }

    fn authority(&mut self, listener: &lb::Listener) -> Result<Authority, TlsError> {
        let key = authority_key(listener);
        if let Some(known) = self.authorities.get(&key) {
            return Ok(known.clone());
        }
        let authority = Authority {
            verifier: self.client_verifier(&listener.client_authority)?,
            tickets: rustls::crypto::ring::Ticketer::new().ok(),
        };
        self.authorities.insert(key, authority.clone());
        Ok(authority)
    }

    fn client_verifier(&self, authority: &str) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
        if authority.is_empty() {
            return Ok(WebPkiClientVerifier::no_client_auth());
        }
        let mut roots = RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(authority.as_bytes()) {
            let root = root.map_err(|_| TlsError::ClientAuthority)?;
            roots.add(root).map_err(|_| TlsError::ClientAuthority)?;
        }
        let provider = Arc::clone(&self.provider);
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
            .build()
            .map_err(|_| TlsError::ClientAuthority)
    }
}

fn authority_key(listener: &lb::Listener) -> (String, Option<TlsPolicy>) {
    (
        listener.client_authority.clone(),
        TlsPolicy::from_listener(listener),
    )
}

/// Chooses the certificate for a handshake.
#[derive(Debug)]
struct ByName(Names<Arc<CertifiedKey>>);

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // A name may have an RSA and an ECDSA certificate. The client gets the first one that it can check.
        let mut candidates = self.0.candidates(hello.server_name());
        let schemes = hello.signature_schemes();
        let first = candidates.clone().next();
        // With no certificate, rustls would send `access_denied`. An incompatible one makes it report a negotiation
        // failure instead.
        candidates
            .find(|candidate| candidate.key.choose_scheme(schemes).is_some())
            .or(first)
            .cloned()
    }
}
