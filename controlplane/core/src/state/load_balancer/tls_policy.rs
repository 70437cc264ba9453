//! ELB's security policies, as the cipher suites and key exchange groups that a listener may use.
//!
//! Load balancers implement TLS 1.2 and 1.3 with forward secrecy and AEAD ciphers, so a policy can only narrow that. A policy from
//! before TLS 1.3 sets a minimum, and leaves TLS 1.3 and its groups enabled.

use super::{Listener, ListenerProtocol};
use crate::Rejection;

const PREFIX: &str = "ELBSecurityPolicy-";
/// Without the prefix. A new name needs a review, because its restrictions are derived from its parts.
const NAMES: &str = "
    2015-05 2016-08 FS-1-1-2019-08 FS-1-2-2019-08 FS-1-2-Res-2019-08 FS-1-2-Res-2020-10 FS-2018-06 TLS-1-0-2015-04 TLS-1-1-2017-01
    TLS-1-2-2017-01 TLS-1-2-Ext-2018-06 TLS13-1-0-2021-06 TLS13-1-0-FIPS-2023-04 TLS13-1-0-FIPS-PQ-2025-09 TLS13-1-0-PQ-2025-09
    TLS13-1-1-2021-06 TLS13-1-1-FIPS-2023-04 TLS13-1-2-2021-06 TLS13-1-2-CNSA2-INTEROP2-FIPS-PQ-2026-07 TLS13-1-2-Ext0-FIPS-2023-04
    TLS13-1-2-Ext0-FIPS-PQ-2025-09 TLS13-1-2-Ext0-RFC9151-FIPS-2023-07 TLS13-1-2-Ext1-2021-06 TLS13-1-2-Ext1-FIPS-2023-04
    TLS13-1-2-Ext1-FIPS-PQ-2025-09 TLS13-1-2-Ext1-PQ-2025-09 TLS13-1-2-Ext2-2021-06 TLS13-1-2-Ext2-FIPS-2023-04
    TLS13-1-2-Ext2-FIPS-PQ-2025-09 TLS13-1-2-Ext2-PQ-2025-09 TLS13-1-2-FIPS-2023-04 TLS13-1-2-FIPS-PQ-2025-09 TLS13-1-2-PQ-2025-09
    TLS13-1-2-RFC9151-FIPS-2023-07 TLS13-1-2-RFC9151-INTEROP1-FIPS-2023-07 TLS13-1-2-RFC9151-INTEROP2-FIPS-2023-07
    TLS13-1-2-RFC9151-INTEROP3-FIPS-2023-07 TLS13-1-2-RFC9151-INTEROP4-FIPS-2023-07 TLS13-1-2-Res-2021-06 TLS13-1-2-Res-FIPS-2023-04
    TLS13-1-2-Res-FIPS-PQ-2025-09 TLS13-1-2-Res-PQ-2025-09 TLS13-1-3-2021-06 TLS13-1-3-FIPS-2023-04 TLS13-1-3-FIPS-PQ-2025-09
    TLS13-1-3-PQ-2025-09 TLS13-1-3-CNSA2-INTEROP1-FIPS-PQ-2026-07 TLS13-1-3-RFC9151-FIPS-2023-07";

// IANA numbers. TLS 1.2 has one suite for ECDSA certificates and one for RSA certificates.
const TLS_1_3_AES_128: u16 = 0x1301;
const TLS_1_3_AES_256: u16 = 0x1302;
const TLS_1_3_CHACHA20: u16 = 0x1303;
const TLS_1_2_AES_128: [u16; 2] = [0xc02b, 0xc02f];
const TLS_1_2_AES_256: [u16; 2] = [0xc02c, 0xc030];
const P_256: u16 = 23;
const P_384: u16 = 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TlsPolicy(&'static str);

impl TlsPolicy {
    #[must_use]
    pub fn find(name: &str) -> Option<Self> {
        let name = name.strip_prefix(PREFIX)?;
        NAMES
            .split_whitespace()
            .find(|known| *known == name)
            .map(Self)
    }

    /// Returns the policy that a request names for a listener. An empty name removes the policy.
    ///
    /// # Errors
    /// Rejects a policy that would have no effect.
    pub fn from_request(
        name: &str,
        protocol: &ListenerProtocol,
    ) -> Result<Option<Self>, Rejection> {
        if name.is_empty() {
            return Ok(None);
        }
        if !has_tls(protocol) {
            return Err(Rejection::validation(format!(
                "sslPolicy needs the protocol HTTPS or TLS, not {}",
                protocol.name()
            )));
        }
        Self::find(name).map(Some).ok_or_else(|| {
            Rejection::validation(format!(
                "sslPolicy '{name:.100}' is not supported; use one of ELB's predefined policies, such as {PREFIX}TLS13-1-2-Res-2021-06"
            ))
        })
    }

    #[must_use]
    pub fn cipher_suites(self) -> Vec<u16> {
        let allows_aes_128 = !self.is_cnsa();
        let mut suites = vec![TLS_1_3_AES_256];
        suites.extend(allows_aes_128.then_some(TLS_1_3_AES_128));
        suites.extend((!self.is_fips()).then_some(TLS_1_3_CHACHA20));
        if !self.needs_tls_1_3() {
            suites.extend(TLS_1_2_AES_256);
            suites.extend(TLS_1_2_AES_128.into_iter().filter(|_| allows_aes_128));
        }
        suites
    }

    /// An empty list allows every group.
    #[must_use]
    pub fn key_exchange_groups(self) -> &'static [u16] {
        if self.is_cnsa() {
            &[P_384]
        } else if self.is_fips() {
            &[P_256, P_384]
        } else {
            &[]
        }
    }

    /// Returns whether ELB would use a FIPS-validated module or offer a post-quantum key exchange.
    #[must_use]
    pub fn has_unsupported_features(self) -> bool {
        self.is_fips() || self.0.contains("-PQ-")
    }

    fn needs_tls_1_3(self) -> bool {
        self.0.starts_with("TLS13-1-3-")
    }

    fn is_fips(self) -> bool {
        self.0.contains("-FIPS-")
    }

    /// The interoperable variants of RFC 9151 allow the same algorithms as other FIPS policies.
    fn is_cnsa(self) -> bool {
        self.0.contains("-RFC9151-FIPS-") || self.0.contains("-CNSA2-")
    }
}

fn has_tls(protocol: &ListenerProtocol) -> bool {
    matches!(
        protocol,
        ListenerProtocol::Https(_) | ListenerProtocol::Tls(_)
    )
}

impl Listener {
    /// Returns the policy in effect. Versions before 0.4.0 stored any name, and an unknown one gets the restrictions in its parts.
    #[must_use]
    pub fn tls_policy(&self) -> Option<TlsPolicy> {
        let name = self.attributes.ssl_policy.as_deref();
        let name = name.filter(|name| !name.is_empty() && has_tls(&self.protocol))?;
        let closest = match (name.contains("TLS13-1-3"), name.contains("FIPS")) {
            (true, true) => "TLS13-1-3-FIPS-2023-04",
            (true, false) => "TLS13-1-3-2021-06",
            (false, true) => "TLS13-1-2-Res-FIPS-2023-04",
            (false, false) => "TLS13-1-2-Res-2021-06",
        };
        Some(TlsPolicy::find(name).unwrap_or(TlsPolicy(closest)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_allows_the_algorithms_that_elb_documents() {
        let check = |name: &str, suites: &[u16], groups: &[u16]| {
            let policy = TlsPolicy::find(&format!("{PREFIX}{name}")).unwrap();
            let mut allowed = policy.cipher_suites();
            allowed.sort_unstable();
            assert_eq!(allowed, suites, "{name}");
            assert_eq!(policy.key_exchange_groups(), groups, "{name}");
        };
        let usual = [0x1301, 0x1302, 0x1303, 0xc02b, 0xc02c, 0xc02f, 0xc030];
        let fips = [0x1301, 0x1302, 0xc02b, 0xc02c, 0xc02f, 0xc030];
        check("2016-08", &usual, &[]);
        check("TLS13-1-2-Res-PQ-2025-09", &usual, &[]);
        check("TLS13-1-3-2021-06", &usual[..3], &[]);
        check("TLS13-1-3-FIPS-2023-04", &fips[..2], &[23, 24]);
        check("TLS13-1-2-RFC9151-INTEROP1-FIPS-2023-07", &fips, &[23, 24]);
        check(
            "TLS13-1-2-Ext0-RFC9151-FIPS-2023-07",
            &[0x1302, 0xc02c, 0xc030],
            &[24],
        );
        check("TLS13-1-3-CNSA2-INTEROP1-FIPS-PQ-2026-07", &[0x1302], &[24]);
        assert_eq!(TlsPolicy::find("ELBSecurityPolicy-TLS13-1-3"), None);
    }
}
