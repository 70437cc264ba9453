//! The control plane's certificate authority (CA).
//!
//! `holder` encodes identities in certificates, and `renewal` handles renewal requests.

mod holder;
pub(crate) mod renewal;

use std::net::IpAddr;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKey,
    PublicKeyData,
};
use roadstead_client::Credentials;
use roadstead_core::state::join::{Authority, Role};
use roadstead_core::state::trust::TrustChange;
use roadstead_core::{ClusterState, Timestamp};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, CertificateSigningRequestDer};
use sha2::{Digest as _, Sha256};

use crate::clock;
pub(crate) use holder::{Holder, cluster_label};

/// Allows for host clocks that differ or jump.
const CLOCK_SKEW: Duration = Duration::from_hours(24);
/// Certificate lifetime for the AWS API port.
pub(crate) const YEAR: Duration = Duration::from_hours(365 * 24);

/// An error issuing or parsing a certificate.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("cannot create the certificate")]
    Make(#[from] rcgen::Error),
    #[error("a certificate is not valid PEM")]
    Pem(#[from] rustls::pki_types::pem::Error),
    #[error("a certificate cannot be read")]
    Unreadable,
    #[error("this control plane has no authority")]
    NoAuthority,
}

/// Creates a control plane's first CA.
pub(crate) fn create_authority(
    control_plane_id: &str,
    lifetime: Duration,
) -> Result<Authority, PkiError> {
    let key = roadstead_client::crypto::generate_key()?;
    Ok(Authority {
        certificate: authority_params(control_plane_id, lifetime)
            .self_signed(&key)?
            .pem(),
        key: key.serialize_pem(),
    })
}

/// Creates a successor to the current CA.
pub(crate) fn rotation(state: &ClusterState, lifetime: Duration) -> Result<TrustChange, PkiError> {
    let key = roadstead_client::crypto::generate_key()?;
    let number = state.trust.number() + 1;
    let params = authority_params(
        &format!("{} {number}", state.identity.control_plane_id),
        lifetime,
    );
    Ok(TrustChange::Rotate {
        cross_certificate: params.signed_by(&key, &issuer(authority(state)?)?)?.pem(),
        authority: Authority {
            certificate: params.self_signed(&key)?.pem(),
            key: key.serialize_pem(),
        },
        number,
    })
}

pub(crate) fn authority(state: &ClusterState) -> Result<&Authority, PkiError> {
    state.authority().ok_or(PkiError::NoAuthority)
}

/// Returns the public key of a signing request (PKCS #10, DER). All other fields are ignored.
pub(crate) fn key_of(request: &[u8]) -> Result<PublicKey, PkiError> {
    let request = CertificateSigningRequestDer::from(request);
    Ok(CertificateSigningRequestParams::from_der(&request)?.public_key)
}

/// Issues a certificate for a key. The PEM includes the chain needed by peers that only trust the previous CA.
pub(crate) fn sign(
    state: &ClusterState,
    key: &impl PublicKeyData,
    holder: &Holder,
    lifetime: Duration,
) -> Result<String, PkiError> {
    let mut params = for_names(
        holder.names(),
        holder.user.as_ref().unwrap_or(&holder.id),
        lifetime,
    )?;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if holder.role == Role::Server {
        params.insert_extended_key_usage(ExtendedKeyUsagePurpose::ServerAuth);
    }
    let own = params.signed_by(key, &issuer(authority(state)?)?)?.pem();
    let predecessor = state.trust.predecessor();
    Ok(own + predecessor.map_or("", |predecessor| &predecessor.cross_certificate))
}

/// Issues credentials for a server that has no peer to request them from: the first server, or a restored one.
pub(crate) fn issue(
    state: &ClusterState,
    holder: &Holder,
    lifetime: Duration,
) -> Result<Credentials, PkiError> {
    let key = roadstead_client::crypto::generate_key()?;
    Ok(Credentials {
        certificate: sign(state, &key, holder, lifetime)?,
        authority: state.trusted_authorities().unwrap_or_default(),
        key: key.serialize_pem(),
    })
}

/// Issues a TLS server certificate that a server or load balancer presents to external clients. Returns the certificate
/// and key as PEM. It cannot authenticate a cluster member.
pub(crate) fn issue_for_names(
    authority: &Authority,
    subject: &str,
    names: &[String],
) -> Result<(String, String), PkiError> {
    let key = roadstead_client::crypto::generate_key()?;
    let mut params = for_names(names.to_vec(), subject, YEAR)?;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    Ok((
        params.signed_by(&key, &issuer(authority)?)?.pem(),
        key.serialize_pem(),
    ))
}

/// Returns the digest that joining hosts use to verify the CA.
pub(crate) fn digest(authority: &Authority) -> Result<[u8; 32], PkiError> {
    let der = CertificateDer::from_pem_slice(authority.certificate.as_bytes())?;
    Ok(Sha256::digest(&der).into())
}

/// Certificate fields other than the holder.
#[derive(Debug)]
pub(crate) struct CertificateDetails {
    pub(crate) ends: Timestamp,
    /// The number of the issuing CA, as claimed by the certificate.
    pub(crate) authority: u32,
    /// SubjectPublicKeyInfo, DER.
    key: Vec<u8>,
}

impl CertificateDetails {
    /// Parses the first certificate in `pem`.
    pub(crate) fn from_pem(pem: &str) -> Result<Self, PkiError> {
        let der = CertificateDer::from_pem_slice(pem.as_bytes())?;
        let (_, certificate) =
            x509_parser::parse_x509_certificate(&der).map_err(|_| PkiError::Unreadable)?;
        let issuer = certificate.issuer().iter_common_name().next();
        let number = issuer.and_then(|name| name.as_str().ok()?.split(' ').nth(2)?.parse().ok());
        Ok(Self {
            ends: Timestamp(
                certificate
                    .validity()
                    .not_after
                    .timestamp()
                    .saturating_mul(1000),
            ),
            authority: number.unwrap_or(1),
            key: certificate.public_key().raw.to_vec(),
        })
    }
}

/// Returns whether an id is a valid DNS label (RFC 1123 2.1), as certificates require.
pub(crate) fn is_label(id: &str) -> bool {
    let letters = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    (1..=63).contains(&id.len())
        && id.bytes().all(|byte| letters(byte) || byte == b'-')
        && !id.starts_with('-')
        && !id.ends_with('-')
}

fn issuer(authority: &Authority) -> Result<Issuer<'static, KeyPair>, PkiError> {
    Ok(Issuer::from_ca_cert_pem(
        &authority.certificate,
        KeyPair::from_pem(&authority.key)?,
    )?)
}

fn authority_params(name: &str, lifetime: Duration) -> CertificateParams {
    let mut params = named(&format!("Roadstead {name}"), lifetime);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn for_names(
    names: Vec<String>,
    subject: &str,
    lifetime: Duration,
) -> Result<CertificateParams, PkiError> {
    let mut params = named(subject, lifetime);
    params.subject_alt_names = CertificateParams::new(names)?.subject_alt_names;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn named(subject: &str, lifetime: Duration) -> CertificateParams {
    let now = clock::system_time();
    let mut params = CertificateParams::default();
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + lifetime).into();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, subject);
    params
}

/// Returns the names by which others reach this host.
pub(crate) fn host_names(bind: IpAddr, remote: Option<&str>) -> Vec<String> {
    let mut names = vec![
        "localhost".to_owned(),
        "127.0.0.1".to_owned(),
        "::1".to_owned(),
    ];
    if !bind.is_unspecified() {
        names.push(bind.to_string());
    }
    names.extend(remote.map(str::to_owned));
    if let Ok(name) = nix::unistd::gethostname() {
        names.extend(name.into_string().ok());
    }
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn state() -> ClusterState {
        let mut state = ClusterState::default();
        state.identity.control_plane_id = "c1".to_owned();
        state.identity.authority = Some(create_authority("c1", YEAR).unwrap());
        state
    }

    fn holder_of(pem: &str) -> Holder {
        Holder::from_certificate(&CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn a_certificate_says_its_holder() {
        let state = state();
        let person = Holder {
            generation: 3,
            user: Some("alice@example.com".to_owned()),
            has_logged_in: true,
            ..Holder::joining(&state, Role::User, "aida1")
        };
        // An id may be any label, including one used in the certificate's other names.
        let others = Role::ALL.map(|role| Holder::joining(&state, role, "generation"));
        for holder in others.into_iter().chain([person]) {
            assert_eq!(
                holder_of(&issue(&state, &holder, YEAR).unwrap().certificate),
                holder
            );
        }
    }

    #[test]
    fn a_signing_request_cannot_choose_its_identity() {
        let (state, key) = (state(), KeyPair::generate().unwrap());
        let wish = CertificateParams::new(vec!["server.roadstead".to_owned()]).unwrap();
        let request = wish.serialize_request(&key).unwrap();
        let holder = Holder::joining(&state, Role::LoadBalancer, "l1");
        let signed = sign(&state, &key_of(request.der()).unwrap(), &holder, YEAR).unwrap();
        assert_eq!(holder_of(&signed), holder);
        assert!(key_of(b"nonsense").is_err());
    }

    #[test]
    fn only_labels_stand_in_certificates() {
        assert!(is_label("0af1") && is_label("ci-runner-1"));
        for id in ["", "-a", "a-", "a.b", "A", "a b", "*", &"x".repeat(64)] {
            assert!(!is_label(id), "{id}");
        }
    }
}
