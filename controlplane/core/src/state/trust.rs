//! Certificate trust: the current CA, its predecessor and revocations.

use std::time::Duration;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::join::Authority;
use crate::Timestamp;

/// Changes to trust since the control plane was created with its initial CA.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trust {
    /// The newest rotation.
    pub rotation: Option<Rotation>,
    /// Keyed by certificate name, `ID.ROLE.roadstead`.
    pub revocations: OrdMap<String, Revocation>,
    /// Until then, expired certificates are renewed too.
    pub readmits_until: Option<Timestamp>,
}

/// A CA rotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    pub authority: Authority,
    /// The first authority has number 1.
    pub number: u32,
    pub at: Timestamp,
    /// `None` once it is retired.
    pub predecessor: Option<Predecessor>,
}

/// A CA that is still trusted but no longer issues host certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    pub authority: Authority,
    /// The successor's key, cross-signed by this CA (PEM). Lets peers that know only this CA verify new certificates.
    pub cross_certificate: String,
}

/// A holder whose certificates were revoked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The number of revocations. A certificate records this number as of when its holder joined, so revocation checks
    /// do not depend on clocks.
    pub generation: u32,
    pub at: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrustChange {
    /// Also retires the current CA's predecessor.
    Rotate {
        authority: Authority,
        number: u32,
        cross_certificate: String,
    },
    /// Stops trusting the predecessor of the CA with this number.
    Retire {
        number: u32,
    },
    Revoke {
        holder: String,
    },
    Readmit {
        until: Timestamp,
    },
}

impl Trust {
    /// Returns the certificate generation for a holder that joins now.
    #[must_use]
    pub fn generation(&self, holder: &str) -> u32 {
        self.revocations
            .get(holder)
            .map_or(0, |revocation| revocation.generation)
    }

    /// Returns the number of the current CA.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.rotation.as_ref().map_or(1, |rotation| rotation.number)
    }

    /// Returns the previous CA, if it is still trusted.
    #[must_use]
    pub fn predecessor(&self) -> Option<&Predecessor> {
        self.rotation.as_ref()?.predecessor.as_ref()
    }
}

/// Returns whether a certificate that expires at `ends` is due for renewal. It is due once a third of `lifetime` has
/// passed, or if more than twice `lifetime` remains because the lifetime was shortened.
#[must_use]
pub fn is_due(ends: Timestamp, lifetime: Duration, now: Timestamp) -> bool {
    let left = ends.since(now);
    left < lifetime / 3 * 2 || left > lifetime.saturating_mul(2)
}

impl ClusterState {
    /// Returns the current CA.
    #[must_use]
    pub fn authority(&self) -> Option<&Authority> {
        let rotated = self
            .trust
            .rotation
            .as_ref()
            .map(|rotation| &rotation.authority);
        rotated.or(self.identity.authority.as_ref())
    }

    /// Returns the PEM certificates of all trusted CAs, the current one first.
    #[must_use]
    pub fn trusted_authorities(&self) -> Option<String> {
        let before = self.trust.predecessor();
        let before = before.map_or("", |predecessor| &predecessor.authority.certificate);
        Some(format!("{}{before}", self.authority()?.certificate))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_000_000);
    const DAY: Duration = Duration::from_hours(24);

    fn authority(name: &str) -> Authority {
        Authority {
            certificate: name.to_owned(),
            key: String::new(),
        }
    }

    #[test]
    fn two_authorities_are_trusted_until_the_older_is_retired() {
        let mut state = ClusterState::default();
        state.identity.authority = Some(authority("a"));
        let rotate = |name, number| TrustChange::Rotate {
            authority: authority(name),
            number,
            cross_certificate: String::new(),
        };
        state.change_trust(rotate("b", 2), NOW).unwrap();
        assert_eq!(state.trusted_authorities().unwrap(), "ba");
        assert!(state.change_trust(rotate("c", 2), NOW).is_err());
        let retire = |number| TrustChange::Retire { number };
        assert!(state.change_trust(retire(1), NOW).is_err());
        state.change_trust(retire(2), NOW).unwrap();
        assert_eq!(state.trusted_authorities().unwrap(), "b");
    }

    #[test]
    fn a_certificate_is_due_after_a_third_of_its_life_or_when_lifetimes_were_shortened() {
        let due = |days: u32| is_due(NOW.after(DAY * days), DAY * 90, NOW);
        assert_eq!(
            [0, 59, 61, 91, 365].map(due),
            [true, true, false, false, true]
        );
    }
}
