//! Listener protocols and TLS settings.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::Listener;
use crate::id::CertificateId;
use crate::resources::Protocol;
use crate::state::ClusterState;
use crate::state::keys::ListenerKey;
use crate::state::target_group::TargetProtocol;

/// A listener's TLS settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tls {
    /// Selected by SNI. The first certificate is the default.
    pub certificates: Vec<CertificateId>,
    /// PEM CA bundle. If set, clients must present a certificate signed by one of these CAs.
    pub client_authority: Option<String>,
}

/// The protocol between a listener and its clients.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum ListenerProtocol {
    #[default]
    Http,
    Https(Tls),
    /// Forwards connections unchanged.
    Tcp,
    /// Terminates TLS and forwards the plaintext.
    Tls(Tls),
    Udp,
    TcpUdp,
}

impl ListenerProtocol {
    /// Returns ELB's name for the protocol.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn transports(&self) -> &'static [Protocol] {
        match self {
            Self::Http | Self::Https(_) | Self::Tcp | Self::Tls(_) => &[Protocol::Tcp],
            Self::Udp => &[Protocol::Udp],
            Self::TcpUdp => &[Protocol::Tcp, Protocol::Udp],
        }
    }

    #[must_use]
    pub fn has_udp(&self) -> bool {
        self.transports().contains(&Protocol::Udp)
    }

    pub(crate) fn can_forward_to(&self, target: TargetProtocol) -> bool {
        self.is_http() == target.is_http()
            && self
                .transports()
                .iter()
                .all(|transport| target.transports().contains(transport))
    }

    #[must_use]
    pub fn is_http(&self) -> bool {
        matches!(self, Self::Http | Self::Https(_))
    }

    /// Returns the certificates, the default one first.
    #[must_use]
    pub fn certificates(&self) -> &[CertificateId] {
        match self {
            Self::Http | Self::Tcp | Self::Udp | Self::TcpUdp => &[],
            Self::Https(tls) | Self::Tls(tls) => &tls.certificates,
        }
    }
}

impl ClusterState {
    /// Returns the listeners that use a certificate.
    pub fn listeners_with<'a>(
        &'a self,
        certificate: &'a CertificateId,
    ) -> impl Iterator<Item = &'a Listener> {
        let listeners = self
            .listeners
            .find(ListenerKey::Certificate(certificate.clone()));
        listeners.map(AsRef::as_ref)
    }
}
