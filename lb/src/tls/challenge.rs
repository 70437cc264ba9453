//! Responds to ACME TLS-ALPN-01 challenges (RFC 8737).

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;

use rcgen::{CertificateParams, CustomExtension};
use roadstead_proto::lb::TlsChallenge;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::StartHandshake;
use tokio_rustls::server::TlsStream;
use tracing::warn;

use crate::socket::Socket;

const ACME: &[u8] = b"acme-tls/1";

/// The challenge TLS configuration of each domain.
#[derive(Debug, Default)]
pub(super) struct Challenges(BTreeMap<String, Arc<ServerConfig>>);

impl Challenges {
    /// Skips unusable challenges, so that they fail only their ACME order and not the whole table.
    pub(super) fn new(challenges: &[TlsChallenge], provider: &Arc<CryptoProvider>) -> Self {
        let answers = challenges.iter().filter_map(|challenge| {
            let domain = challenge.domain.clone();
            let proof = proof(challenge, provider)
                .inspect_err(|error| warn!(domain, %error, "a challenge cannot be answered"));
            Some((domain, Arc::new(proof.ok()?)))
        });
        Self(answers.collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Completes the handshake with `usual`, unless it is an ACME challenge. A challenge connection is closed here,
    /// because it has presented no client certificate.
    pub(super) async fn accept(
        &self,
        begun: StartHandshake<Socket>,
        usual: &Arc<ServerConfig>,
    ) -> io::Result<TlsStream<Socket>> {
        let hello = begun.client_hello();
        let asks = hello.alpn().is_some_and(|offered| offered.eq([ACME]));
        let name = hello.server_name().filter(|_| asks);
        let Some(proof) = name.and_then(|name| self.0.get(name)) else {
            return begun.into_stream(Arc::clone(usual)).await;
        };
        let mut stream = begun.into_stream(Arc::clone(proof)).await?;
        stream.shutdown().await?;
        Err(io::Error::other(
            "the connection was an ACME challenge and has been answered",
        ))
    }
}

fn proof(
    challenge: &TlsChallenge,
    provider: &Arc<CryptoProvider>,
) -> Result<ServerConfig, Box<dyn Error>> {
    let mut wanted = CertificateParams::new([challenge.domain.clone()])?;
    let digest = Sha256::digest(&challenge.key_authorization);
    wanted.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
    let key = roadstead_client::crypto::generate_key()?;
    let chain = vec![wanted.self_signed(&key)?.der().clone()];
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    // `with_single_cert` would refuse the critical extension.
    let certified = CertifiedKey::new(chain, provider.key_provider.load_private_key(key)?);
    let mut config = ServerConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
    config.alpn_protocols = vec![ACME.to_vec()];
    Ok(config)
}
