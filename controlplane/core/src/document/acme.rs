//! The ACME account and certificate orders: when a certificate is renewed, and which challenge proves its names.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Document, DocumentKind};
use crate::id::CertificateId;
use crate::state::sealed::Sealed;
use crate::{ClusterState, Rejection, Timestamp};

const MONTH: Duration = Duration::from_secs(30 * 24 * 3600);
/// Seconds after failures in a row; the last one repeats. Let's Encrypt allows five failures of a name in an hour.
const PAUSES: [u64; 4] = [1, 60, 600, 3600];
const LONGEST_FAILURE: usize = 500;

/// The one account with an authority.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Account {
    pub directory: String,
    pub ca_bundle: Option<String>,
    pub url: String,
    pub key: Sealed,
}

impl Document for Account {
    const KIND: DocumentKind = DocumentKind::AcmeAccount;
}

impl Account {
    /// Names the document, and the key when it is sealed.
    pub const NAME: &str = "acme-account";

    pub fn of(state: &ClusterState) -> Result<Self, Rejection> {
        super::find(state, Self::NAME)?.ok_or_else(|| {
            Rejection::validation(
                "there is no account with a certificate authority; make one with `ctl certificate register --directory URL`",
            )
        })
    }
}

/// The standing order of a requested certificate, under that certificate's id.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Order {
    pub certificate: CertificateId,
    pub domains: Vec<String>,
    /// Until then the certificate is a self-signed one.
    pub issued: bool,
    pub due: Timestamp,
    /// In a row.
    pub failures: u32,
    pub failure: Option<String>,
    /// What load balancers answer while an attempt is under way.
    pub challenges: Vec<Challenge>,
}

impl Document for Order {
    const KIND: DocumentKind = DocumentKind::CertificateOrder;
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Challenge {
    pub method: Method,
    pub domain: String,
    pub token: String,
    pub key_authorization: String,
}

/// How a name is proven.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Method {
    Http,
    TlsAlpn,
}

impl Method {
    pub fn name(self) -> &'static str {
        match self {
            Self::Http => "http-01",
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
        }
    }

    /// Chooses among the methods that these listeners can answer, and another one after a failure. A listener on the port that
    /// authorities ask comes first; a router may lead that port to any other.
    pub fn method(&self, listeners: &[(&str, u16)]) -> Option<Method> {
        let mut methods = vec![
            (Method::Http, ("HTTP", 80)),
            (Method::TlsAlpn, ("HTTPS", 443)),
        ];
        methods.retain(|(_, (protocol, _))| listeners.iter().any(|(own, _)| own == protocol));
        methods.sort_by_key(|(_, usual)| !listeners.contains(usual));
        let turn = (self.failures as usize).checked_rem(methods.len())?;
        Some(methods[turn].0)
    }

    /// The next certificate is due a month early, or after two thirds of a life that is shorter than three months.
    pub fn succeeded(self, not_after: Timestamp, now: Timestamp) -> Self {
        let life = not_after.since(now);
        let due = now.after(life - MONTH.min(life / 3));
        Self {
            issued: true,
            ..Self::new(self.certificate, self.domains, due)
        }
    }

    pub fn failed(self, why: &str, now: Timestamp) -> Self {
        let pause = PAUSES[(self.failures as usize).min(PAUSES.len() - 1)];
        let printable = why.chars().filter(|one| !one.is_control());
        Self {
            due: now.after(Duration::from_secs(pause)),
            failures: self.failures.saturating_add(1),
            failure: Some(printable.take(LONGEST_FAILURE).collect()),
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
            order = order.failed("no", now);
        }
        let (times, methods): (Vec<_>, Vec<_>) = attempts.into_iter().unzip();
        assert_eq!(times, [0, 1, 61, 661, 4261, 7861]);
        assert_eq!(methods, [Method::TlsAlpn, Method::Http].repeat(3));
    }
}
