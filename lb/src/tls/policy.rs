//! A listener's security policy: the cipher suites and key exchange groups that its clients may use.

use roadstead_proto::lb;
use rustls::ServerConnection;
use rustls::crypto::CryptoProvider;

/// Lists of IANA numbers. An empty list allows everything.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TlsPolicy {
    cipher_suites: Vec<u32>,
    groups: Vec<u32>,
}

/// The algorithms of a completed handshake.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Negotiated {
    cipher_suite: u16,
    /// `None` for a resumed TLS 1.2 session, which has no key exchange.
    group: Option<u16>,
}

impl Negotiated {
    pub(crate) fn from_session(session: &ServerConnection) -> Option<Self> {
        let group = session.negotiated_key_exchange_group();
        Some(Self {
            cipher_suite: u16::from(session.negotiated_cipher_suite()?.suite()),
            group: group.map(|group| u16::from(group.name())),
        })
    }
}

impl TlsPolicy {
    pub(crate) fn from_listener(listener: &lb::Listener) -> Option<Self> {
        listener.tls_policy.as_ref().map(|policy| Self {
            cipher_suites: policy.cipher_suites.clone(),
            groups: policy.key_exchange_groups.clone(),
        })
    }

    /// Removes the algorithms that the policy excludes. rustls does not offer a protocol version that has no suite left.
    pub(super) fn restrict(&self, provider: &mut CryptoProvider) {
        provider
            .cipher_suites
            .retain(|suite| lists(&self.cipher_suites, u16::from(suite.suite())));
        provider
            .kx_groups
            .retain(|group| lists(&self.groups, u16::from(group.name())));
    }

    /// Returns whether a connection complies. If its group is unknown, only the listener of the handshake can trust it, because
    /// tickets are valid for one policy.
    pub(crate) fn allows(&self, negotiated: Negotiated, is_own_handshake: bool) -> bool {
        let allows_group = match negotiated.group {
            Some(group) => lists(&self.groups, group),
            None => is_own_handshake || self.groups.is_empty(),
        };
        allows_group && lists(&self.cipher_suites, negotiated.cipher_suite)
    }
}

fn lists(allowed: &[u32], number: u16) -> bool {
    allowed.is_empty() || allowed.contains(&u32::from(number))
}
