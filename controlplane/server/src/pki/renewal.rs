//! Decides whether a certificate presented for renewal is kept, replaced or rejected.

use std::time::Duration;

use rcgen::{PublicKeyData, SubjectPublicKeyInfo};
use roadstead_core::state::join::{Authority, Role};
use roadstead_core::state::trust::is_due;
use roadstead_core::{ClusterState, Timestamp};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};

use super::{CertificateDetails, Holder, PkiError, authority, sign};

/// Lifetime multiplier for people's certificates, which are only renewed when they run `ctl`.
const USER_LIFETIME_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_hours(1);

/// Why a certificate is not renewed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CertificateRejection {
    #[error(
        "this certificate was not issued by an authority that the control plane trusts; join again, with a token from `ctl token create`"
    )]
    Foreign,
    #[error("the certificate of {0} is revoked; join again, with a new token")]
    Revoked(String),
    #[error(
        "the certificate of {0} has expired; `ctl authority readmit` on a server's host lets it renew"
    )]
    Expired(String),
    #[error("the login has expired; run `ctl login`")]
    LoggedOut,
    #[error(transparent)]
    Pki(#[from] PkiError),
}

/// Returns the certificate lifetime for a role, given the lifetime for hosts.
pub(crate) fn lifetime(role: Role, of_hosts: Duration) -> Duration {
    match role {
        Role::Server | Role::Agent | Role::LoadBalancer => of_hosts,
        Role::Operator | Role::User => of_hosts * USER_LIFETIME_FACTOR,
    }
}

/// Returns the interval between renewal checks.
pub(crate) fn pause(of_hosts: Duration) -> Duration {
    (of_hosts / 30).min(MAX_PAUSE)
}

/// A certificate of a trusted authority whose holder is not revoked. It may have expired.
#[derive(Debug)]
pub(crate) struct PresentedCertificate<'a> {
    pem: &'a str,
    pub(crate) holder: Holder,
    details: CertificateDetails,
    is_of_predecessor: bool,
}

impl<'a> PresentedCertificate<'a> {
    pub(crate) fn check(state: &ClusterState, pem: &'a str) -> Result<Self, CertificateRejection> {
        let details =
            CertificateDetails::from_pem(pem).map_err(|_| CertificateRejection::Foreign)?;
        let chain: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes())
            .flatten()
            .collect();
        let (own, others) = chain.split_first().ok_or(CertificateRejection::Foreign)?;
        let current = authority(state)?;
        let is_of_predecessor = !has_signed(current, own, &[], details.ends);
        // Use `others` as intermediates: a restored state may predate the issuing CA.
        let mut trusted = state
            .trust
            .predecessor()
            .map(|predecessor| &predecessor.authority)
            .into_iter()
            .chain([current]);
        if is_of_predecessor
            && !trusted.any(|authority| has_signed(authority, own, others, details.ends))
        {
            return Err(CertificateRejection::Foreign);
        }
        let holder = Holder::from_certificate(own).ok_or(CertificateRejection::Foreign)?;
        if holder.is_revoked(&state.trust) {
            return Err(CertificateRejection::Revoked(holder.name()));
        }
        Ok(Self {
            pem,
            holder,
            details,
            is_of_predecessor,
        })
    }

    pub(crate) fn is_for(&self, key: &impl PublicKeyData) -> bool {
        key.subject_public_key_info() == self.details.key
    }

    /// Rejects an expired certificate, unless an operator has enabled readmission.
    pub(crate) fn check_time(
        &self,
        state: &ClusterState,
        now: Timestamp,
    ) -> Result<(), CertificateRejection> {
        let is_readmitted = state.trust.readmits_until.is_some_and(|until| now < until);
        match (now > self.details.ends, self.holder.has_logged_in) {
            (true, true) => Err(CertificateRejection::LoggedOut),
            (true, false) if !is_readmitted => {
                Err(CertificateRejection::Expired(self.holder.name()))
            }
            _ => Ok(()),
        }
    }

    /// Returns the certificate that the holder should have now, as PEM.
    pub(crate) fn renewed(
        &self,
        state: &ClusterState,
        of_hosts: Duration,
        now: Timestamp,
    ) -> Result<String, PkiError> {
        let lifetime = lifetime(self.holder.role, of_hosts);
        let is_due = self.is_of_predecessor || is_due(self.details.ends, lifetime, now);
        if !is_due || self.holder.has_logged_in {
            return Ok(self.pem.to_owned());
        }
        let key = SubjectPublicKeyInfo::from_der(&self.details.key)?;
        sign(state, &key, &self.holder, lifetime)
    }
}

/// Verifies a certificate as of its last valid second.
fn has_signed(
    authority: &Authority,
    own: &CertificateDer<'_>,
    others: &[CertificateDer<'_>],
    ends: Timestamp,
) -> bool {
    let checked = || {
        let root = CertificateDer::from_pem_slice(authority.certificate.as_bytes()).ok()?;
        let roots = [webpki::anchor_from_trusted_cert(&root).ok()?];
        let at = UnixTime::since_unix_epoch(ends.since(Timestamp(0)));
        let own = webpki::EndEntityCert::try_from(own).ok()?;
        let usage = webpki::KeyUsage::client_auth();
        let path = own.verify_for_usage(
            webpki::ALL_VERIFICATION_ALGS,
            &roots,
            others,
            at,
            usage,
            None,
            None,
        );
        path.ok().map(drop)
    };
    checked().is_some()
}

/// Metadata key of the response to a revoked certificate.
pub(crate) const REVOKED: &str = "roadstead-revoked";

#[cfg(test)]
mod tests {
    use roadstead_core::Command;
    use roadstead_core::state::trust::TrustChange;

    use super::*;
    use crate::clock;
    use crate::pki::tests::state;
    use crate::pki::{YEAR, issue, rotation};

    const LIFETIME: Duration = Duration::from_hours(90 * 24);

    fn change(state: &mut ClusterState, change: TrustChange) {
        let at = clock::now();
        state.apply(Command::ChangeTrust { change, at }).unwrap();
    }

    fn of_agent(state: &ClusterState) -> String {
        let holder = Holder::joining(state, Role::Agent, "a1");
        issue(state, &holder, LIFETIME).unwrap().certificate
    }

    #[test]
    fn an_expired_certificate_is_renewed_only_while_an_operator_readmits() {
        let mut state = state();
        let (pem, later) = (of_agent(&state), clock::now().after(YEAR));
        let shown = PresentedCertificate::check(&state, &pem).unwrap();
        assert_eq!(shown.renewed(&state, LIFETIME, clock::now()).unwrap(), pem);
        assert!(matches!(
            shown.check_time(&state, later),
            Err(CertificateRejection::Expired(_))
        ));
        change(
            &mut state,
            TrustChange::Readmit {
                until: later.after(LIFETIME),
            },
        );
        shown.check_time(&state, later).unwrap();
        assert_ne!(shown.renewed(&state, LIFETIME, later).unwrap(), pem);
    }

    #[test]
    fn a_revoked_certificate_stays_revoked_when_its_holder_joins_again() {
        let mut state = state();
        let old = of_agent(&state);
        change(
            &mut state,
            TrustChange::Revoke {
                holder: Role::Agent.holder("a1"),
            },
        );
        assert!(matches!(
            PresentedCertificate::check(&state, &old),
            Err(CertificateRejection::Revoked(_))
        ));
        PresentedCertificate::check(&state, &of_agent(&state)).unwrap();
    }

    #[test]
    fn a_certificate_moves_to_a_new_authority_until_the_old_one_is_retired() {
        let mut rotated = state();
        let (before, old) = (rotated.clone(), of_agent(&rotated));
        change(&mut rotated, rotation(&before, YEAR).unwrap());
        let new = PresentedCertificate::check(&rotated, &old)
            .unwrap()
            .renewed(&rotated, LIFETIME, clock::now())
            .unwrap();
        assert_eq!(CertificateDetails::from_pem(&new).unwrap().authority, 2);
        PresentedCertificate::check(&before, &new).unwrap();
        change(&mut rotated, TrustChange::Retire { number: 2 });
        PresentedCertificate::check(&rotated, &new).unwrap();
        for (state, pem) in [(&rotated, &old), (&state(), &new)] {
            assert!(matches!(
                PresentedCertificate::check(state, pem),
                Err(CertificateRejection::Foreign)
            ));
        }
    }
}
