//! Imports and deletes certificates, and names the key that encrypts them.

use std::sync::Arc;

use crate::id::CertificateId;
use crate::state::ClusterState;
use crate::state::certificate::{
    Certificate, MAX_CHAIN_BYTES, MAX_KEY_BYTES, certificate_not_found,
};
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::limits::MAX_CERTIFICATES;
use crate::{Event, Exception, Rejection};

impl ClusterState {
    /// Records the sealing key, provided the current one is `replaces`. The first of several concurrent attempts wins.
    pub(crate) fn name_sealing_key(
        &mut self,
        fingerprint: String,
        replaces: Option<&str>,
    ) -> Result<Vec<Event>, Rejection> {
        if self.sealing_key.as_deref() != replaces {
            return Err(Rejection::stale("secrets are sealed with another key"));
        }
        self.sealing_key = Some(fingerprint);
        // The retired keys were sealed with the lost one.
        self.key_rotation = None;
        Ok(vec![Event::SealingKeyNamed])
    }

    /// Imports a certificate, replacing any existing one with the same ID.
    pub(crate) fn import_certificate(
        &mut self,
        mut certificate: Certificate,
        replaces: bool,
    ) -> Result<Vec<Event>, Rejection> {
        if self.sealing_key.is_none() {
            return Err(Rejection::stale("the sealing key is not available yet"));
        }
        for (what, length, max) in [
            (
                "certificate chain",
                certificate.chain.len(),
                MAX_CHAIN_BYTES,
            ),
            ("private key", certificate.sealed_key.len(), MAX_KEY_BYTES),
        ] {
            if length > max {
                return Err(Rejection::validation(format!(
                    "the {what} has {length} bytes; at most {max} are allowed"
                )));
            }
        }
        let known = self.certificates.contains_key(&certificate.id);
        if replaces && !known {
            return Err(certificate_not_found(&certificate.id));
        }
        if !known && self.certificates.len() >= MAX_CERTIFICATES {
            return Err(Rejection::limit_exceeded(format!(
                "the limit of {MAX_CERTIFICATES} certificates has been reached; delete some"
            )));
        }
        let id = certificate.id.clone();
        if let Some(before) = self.certificates.get(&id) {
            certificate.tags.clone_from(&before.tags);
        }
        self.certificates.insert(id, Arc::new(certificate));
        Ok(self.routing_changed())
    }

    pub(super) fn delete_certificate(
        &mut self,
        id: &CertificateId,
    ) -> Result<Vec<Event>, Rejection> {
        if !self.certificates.contains_key(id) {
            return Err(certificate_not_found(id));
        }
        let user = self.listeners_with(id).next();
        if let Some(listener) = user {
            return Err(Rejection::new(
                Exception::ResourceInUse,
                format!(
                    "certificate '{id}' is in use by the listener on port {} of load balancer '{}'",
                    listener.port, listener.id.load_balancer
                ),
            ));
        }
        self.certificates.remove(id);
        self.documents.remove(&DocumentId::new(
            DocumentKind::CertificateOrder,
            id.to_string(),
        ));
        Ok(self.routing_changed())
    }
}
