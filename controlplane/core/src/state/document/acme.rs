//! The ACME account and certificate orders: renewal times and challenge selection.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::advice::NO_ACME_ACCOUNT;
use crate::id::CertificateId;
use crate::state::sealed::Sealed;
use crate::{ClusterState, Rejection, Timestamp};

const MONTH: Duration = Duration::from_secs(30 * 24 * 3600);
/// Retry delays in seconds after consecutive failures. The last one repeats. Let's Encrypt allows five failures per
/// name per hour.
const PAUSES: [u64; 4] = [1, 60, 600, 3600];
const MAX_FAILURE_LENGTH: usize = 500;
/// ACM's name for the key algorithm of all requested certificates.
pub const KEY_ALGORITHM: &str = "EC_prime256v1";

/// The control plane's single ACME account.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Account {
    pub directory: String,
    pub ca_bundle: Option<String>,
    pub url: String,
    pub key: Sealed,
}

impl Account {
    /// The name of the document, also used when sealing the key.
    pub const NAME: &str = "acme-account";

    pub fn from_state(state: &ClusterState) -> Result<Self, Rejection> {
        super::find(state, Self::NAME)?.ok_or_else(|| Rejection::validation(NO_ACME_ACCOUNT))
    }
}

/// The recurring order for a requested certificate, stored under the certificate's ID.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Order {
    pub certificate: CertificateId,
    pub domains: Vec<String>,
    /// Whether a certificate has been issued. A self-signed one is used until then.
    pub issued: bool,
    pub due: Timestamp,
    /// Number of consecutive failures.
    pub failures: u32,
    pub failure: Option<String>,
    /// The challenges that load balancers serve during an attempt.
    pub challenges: Vec<Challenge>,
    /// Present if the certificate was requested with DNS validation, or has a wildcard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<DnsOrder>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DnsOrder {
    pub idempotency_token: Option<String>,
    /// The requested algorithm. Keys are always ECDSA P-256.
    pub key_algorithm: Option<String>,
    /// The number of the [`PrivateAuthority`], if it has issued the current certificate for lack of an ACME account.
    pub cluster_authority: Option<u32>,
}

/// Issues certificates while there is no ACME account. It signs any name, so it must not be the authority that identifies servers.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PrivateAuthority {
    /// The number of the cluster's authority. The two are replaced together.
    pub number: u32,
    pub certificate: String,
    pub key: Sealed,
}

impl PrivateAuthority {
    pub const NAME: &str = "private-authority";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Challenge {
    pub method: Method,
    pub domain: String,
    pub token: String,
    pub key_authorization: String,
}

/// An ACME challenge type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Method {
    Http,
    TlsAlpn,
    Dns,
}

impl Method {
    pub fn name(self) -> &'static str {
        match self {
            Self::Http => "http-01",
            Self::Dns => "dns-01",
            Self::TlsAlpn => "tls-alpn-01",
        }
    }
}

impl Order {
    pub fn new(certificate: CertificateId, domains: Vec<String>, due: Timestamp) -> Self {
        Self {
            certificate,
            domains,
            issued: false,
            due,
            failures: 0,
            failure: None,
            challenges: Vec::new(),
            dns: None,
        }
    }

    #[must_use]
    pub fn cluster_authority(&self) -> Option<u32> {
        self.dns.as_ref()?.cluster_authority
    }

    /// Returns the number of the cluster's authority, if that issues the next certificate.
    #[must_use]
    pub fn next_cluster_authority(&self, state: &ClusterState) -> Option<u32> {
        (self.dns.is_some() && !super::is_stored::<Account>(state, Account::NAME))
            .then(|| state.trust.number())
    }

    /// A certificate from the cluster's authority is replaced as soon as there is an ACME account or a new authority.
    #[must_use]
    pub fn is_due(&self, state: &ClusterState, now: Timestamp) -> bool {
        self.due_at(state) <= now
    }

    #[must_use]
    pub fn due_at(&self, state: &ClusterState) -> Timestamp {
        let has_new_issuer =
            self.failures == 0 && self.cluster_authority() != self.next_cluster_authority(state);
        if has_new_issuer {
            Timestamp(i64::MIN)
        } else {
            self.due
        }
    }

    /// Returns a name that is in no public zone of this control plane, and so cannot be validated by DNS.
    #[must_use]
    pub fn unhosted_domain(&self, state: &ClusterState) -> Option<&String> {
        self.domains
            .iter()
            .find(|domain| super::zone::Zone::hosting(state, domain).is_none())
    }

    #[must_use]
    pub fn has_wildcard(&self) -> bool {
        self.domains.iter().any(|domain| domain.starts_with("*."))
    }

    /// Chooses a challenge type that these listeners can serve, rotating after each failure. Prefers listeners on the
    /// standard ports, but allows others because a router may forward to them.
    pub fn method(&self, listeners: &[(&str, u16)]) -> Option<Method> {
        let mut methods = vec![
            (Method::Http, ("HTTP", 80)),
            (Method::TlsAlpn, ("HTTPS", 443)),
        ];
        methods.retain(|(_, (protocol, _))| listeners.iter().any(|(own, _)| own == protocol));
        methods.sort_by_key(|(_, usual)| !listeners.contains(usual));
        // An order with DNS validation can spend every second attempt on DNS.
        let attempts = if self.dns.is_some() {
            self.failures / 2
        } else {
            self.failures
        };
        let turn = (attempts as usize).checked_rem(methods.len())?;
        Some(methods[turn].0)
    }

    /// Records a success. Renewal is due a month before expiry, or after two thirds of a lifetime shorter than three
    /// months.
    pub fn succeeded(self, not_after: Timestamp, now: Timestamp) -> Self {
        let life = not_after.since(now);
        let due = now.after(life - MONTH.min(life / 3));
        Self {
            issued: true,
            dns: self.dns,
            ..Self::new(self.certificate, self.domains, due)
        }
    }

    /// Returns whether an ACME authority has issued the current certificate, and no renewal has failed since.
    #[must_use]
    pub fn awaits_acme_renewal(&self) -> bool {
        self.issued && self.failure.is_none() && self.cluster_authority().is_none()
    }

    /// Records a failure. The next attempt waits for the backoff, and for the CA's `Retry-After` time.
    pub fn failed(self, why: &str, retry_after: Option<Timestamp>, now: Timestamp) -> Self {
        let pause = PAUSES[(self.failures as usize).min(PAUSES.len() - 1)];
        let printable = why.chars().filter(|character| !character.is_control());
        Self {
            due: now
                .after(Duration::from_secs(pause))
                .max(retry_after.unwrap_or(now)),
            failures: self.failures.saturating_add(1),
            failure: Some(printable.take(MAX_FAILURE_LENGTH).collect()),
            challenges: Vec::new(),
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order() -> Order {
        Order::new(CertificateId::new("c"), Vec::new(), Timestamp(0))
    }

    #[test]
    fn a_certificate_is_renewed_a_month_early_or_after_two_thirds() {
        let day = |number: i64| Timestamp(number * 86_400_000);
        for (life, due) in [(365, 335), (90, 60), (6, 4)] {
            assert_eq!(order().succeeded(day(life), day(0)).due, day(due));
        }
    }

    #[test]
    fn failures_change_the_method_and_come_ever_more_seldom() {
        let (mut order, mut attempts) = (order(), Vec::new());
        assert_eq!(order.method(&[("TCP", 443)]), None);
        for _ in 0..6 {
            let (now, method) = (order.due, order.method(&[("HTTP", 8000), ("HTTPS", 443)]));
            attempts.push((now.0 / 1000, method.unwrap()));
            order = order.failed("no", None, now);
        }
        let (times, methods): (Vec<_>, Vec<_>) = attempts.into_iter().unzip();
        assert_eq!(times, [0, 1, 61, 661, 4261, 7861]);
        assert_eq!(methods, [Method::TlsAlpn, Method::Http].repeat(3));
    }
}
