//! Encodes a certificate holder's identity as DNS names.
//!
//! ```text
//! agent.roadstead            the role, which TLS itself checks
//! ID.agent.roadstead         the holder's id
//! 2.generation.roadstead     how many times the name was revoked before joining; absent if never
//! HASH.cluster.roadstead     the only cluster that an agent may register in; absent if unrestricted
//! login.roadstead            issued by a login, and not renewable
//! ```

use roadstead_core::ClusterState;
use roadstead_core::id::ClusterName;
use roadstead_core::state::join::Role;
use roadstead_core::state::trust::Trust;
use rustls::pki_types::CertificateDer;

const LOGIN: &str = "login.roadstead";

/// The identity that a certificate was issued to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) role: Role,
    /// For a user, the lowercase unique id, which distinguishes it from a later user with the same name.
    pub(crate) id: String,
    pub(crate) generation: u32,
    /// The name of a user, which is the certificate's subject: it need not be a DNS label.
    pub(crate) user: Option<String>,
    pub(crate) has_logged_in: bool,
    /// For an agent whose token named a cluster: the [`cluster_label`] of that cluster.
    pub(crate) cluster: Option<String>,
}

/// A cluster's name can be too long for a DNS label, and letter case matters in it.
pub(crate) fn cluster_label(cluster: &ClusterName) -> String {
    crate::id::derived(cluster.as_str())
}

impl Holder {
    /// Returns the identity for a new member, at the current generation.
    pub(crate) fn joining(state: &ClusterState, role: Role, id: &str) -> Self {
        Self {
            role,
            id: id.to_owned(),
            generation: state.trust.generation(&role.holder(id)),
            user: None,
            has_logged_in: false,
            cluster: None,
        }
    }

    /// Returns the identity for a user, at the current generation.
    pub(crate) fn of_user(state: &ClusterState, name: &str, unique_id: &str) -> Self {
        Self {
            user: Some(name.to_owned()),
            ..Self::joining(state, Role::User, &unique_id.to_ascii_lowercase())
        }
    }

    /// Parses a certificate. The caller must have verified it against the CA.
    pub(crate) fn from_certificate(der: &CertificateDer<'_>) -> Option<Self> {
        let certificate = webpki::EndEntityCert::try_from(der).ok()?;
        let (mut named, mut generation, mut has_logged_in, mut cluster) = (None, 0, false, None);
        for name in certificate.valid_dns_names() {
            match name.strip_suffix(".roadstead")?.split_once('.') {
                Some((number, "generation")) => generation = number.parse().ok()?,
                Some((label, "cluster")) => cluster = Some(label.to_owned()),
                Some((id, "user")) => named = Some((Role::User, id)),
                Some((id, role)) => named = Some((Role::named(role)?, id)),
                None => has_logged_in |= name == LOGIN,
            }
        }
        let (role, id) = named?;
        let user = if role == Role::User {
            Some(subject(der)?)
        } else {
            None
        };
        Some(Self {
            role,
            id: id.to_owned(),
            generation,
            user,
            has_logged_in,
            cluster,
        })
    }

    /// Returns `ID.ROLE.roadstead`.
    pub(crate) fn name(&self) -> String {
        self.role.holder(&self.id)
    }

    pub(crate) fn is_revoked(&self, trust: &Trust) -> bool {
        !trust.revocations.is_empty() && self.generation < trust.generation(&self.name())
    }

    pub(super) fn names(&self) -> Vec<String> {
        let mut names = vec![format!("{}.roadstead", self.role.name()), self.name()];
        names.extend(
            (self.generation > 0).then(|| format!("{}.generation.roadstead", self.generation)),
        );
        names.extend(
            self.cluster
                .iter()
                .map(|label| format!("{label}.cluster.roadstead")),
        );
        names.extend(self.has_logged_in.then(|| LOGIN.to_owned()));
        names
    }
}

fn subject(der: &CertificateDer<'_>) -> Option<String> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
    let name = certificate.subject().iter_common_name().next()?;
    name.as_str().ok().map(str::to_owned)
}
