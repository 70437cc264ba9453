//! TLS certificates for listeners. Private keys are sealed, so the state, log and snapshots do not expose them.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::keys::CertifiedName;
use crate::id::CertificateId;
use crate::{Exception, Rejection, Timestamp};

/// Maximum size of a certificate and its chain. Ten certificates with large RSA keys take a third of this.
pub const MAX_CHAIN_BYTES: usize = 64 * 1024;
/// Maximum size of a sealed private key.
pub const MAX_KEY_BYTES: usize = 16 * 1024;

/// An imported or requested certificate.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    pub id: CertificateId,
    /// PEM, the leaf first.
    pub chain: String,
    /// The private key, sealed.
    pub sealed_key: Vec<u8>,
    /// The fingerprint of the key that sealed it.
    pub sealed_with: String,
    /// The DNS names that it covers, primary name first.
    pub domains: Vec<String>,
    pub subject: String,
    pub issuer: String,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    pub imported_at: Timestamp,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

impl fmt::Debug for Certificate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Certificate")
            .field("id", &self.id)
            .field("domains", &self.domains)
            .field("not_after", &self.not_after)
            .finish_non_exhaustive()
    }
}

impl ClusterState {
    /// Returns the certificate.
    ///
    /// # Errors
    /// `CertificateNotFound`.
    pub fn certificate(&self, id: &CertificateId) -> Result<&Arc<Certificate>, Rejection> {
        let found = self.certificates.get(id);
        found.ok_or_else(|| certificate_not_found(id))
    }
}

pub(crate) fn certificate_not_found(id: &CertificateId) -> Rejection {
    Rejection::new(
        Exception::CertificateNotFound,
        format!("Certificate '{id}' not found"),
    )
}

impl ClusterState {
    /// Returns the certificates that have a host name or a wildcard for it, by ID.
    #[must_use]
    pub fn certificates_for(&self, host: &str) -> Vec<&Arc<Certificate>> {
        let host = host.to_ascii_lowercase();
        let wildcard = host
            .split_once('.')
            .map(|(_, parent)| format!("*.{parent}"));
        let names = wildcard.into_iter().chain([host]);

        let mut found =
            Vec::from_iter(names.flat_map(|name| self.certificates.find(CertifiedName(name))));
        found.sort_by_key(|certificate| &certificate.id);
        found.dedup_by_key(|certificate| certificate.id.clone());
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;

    fn certificate(id: &str) -> Certificate {
        Certificate {
            id: CertificateId::new(id),
            chain: "chain".into(),
            sealed_key: vec![1],
            sealed_with: "one".into(),
            domains: vec!["a.example".into()],
            subject: "CN=a.example".into(),
            issuer: "CN=ca".into(),
            not_before: Timestamp(0),
            not_after: Timestamp(1),
            imported_at: Timestamp(0),
            tags: Vec::new(),
        }
    }

    fn import(state: &mut ClusterState, id: &str, replaces: bool) -> Result<(), Rejection> {
        let certificate = certificate(id);
        let command = Command::ImportCertificate {
            certificate,
            replaces,
        };
        state.apply(command).map(drop)
    }

    #[test]
    fn the_first_sealing_key_stays_unless_it_is_replaced_by_name() {
        let mut state = ClusterState::default();
        assert!(import(&mut state, "c1", false).is_err());
        for (fingerprint, replaces, named) in [
            ("one", None, true),
            ("two", None, false),
            ("two", Some("other"), false),
            ("two", Some("one"), true),
        ] {
            let outcome = state.apply(Command::NameSealingKey {
                fingerprint: fingerprint.to_owned(),
                replaces: replaces.map(str::to_owned),
            });
            assert_eq!(outcome.is_ok(), named);
        }
        assert_eq!(state.sealing_key.as_deref(), Some("two"));
        import(&mut state, "c1", false).unwrap();
    }

    #[test]
    fn only_an_existing_certificate_is_replaced_and_its_key_is_redacted() {
        let mut state = ClusterState {
            sealing_key: Some("one".into()),
            ..ClusterState::default()
        };
        let missing = import(&mut state, "c1", true).unwrap_err();
        assert_eq!(missing.exception, Exception::CertificateNotFound);
        import(&mut state, "c1", false).unwrap();
        import(&mut state, "c1", true).unwrap();
        let shown = format!("{:?}", certificate("c1"));
        assert!(shown.contains("c1") && !shown.contains("sealed"), "{shown}");
    }
}
