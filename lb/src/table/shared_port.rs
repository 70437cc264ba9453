//! Selects one of the listeners that share a port, by the connection's local address and the requested host name.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use roadstead_proto::lb;

use super::TableError;
use crate::routing::Pattern;

/// The addresses and names at which a listener wants to be reached, and the protocols with which.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    protocol: String,
    proxy_protocol: bool,
    host_names: Vec<String>,
    certificate_names: Vec<String>,
    pub(super) addresses: Vec<IpAddr>,
}

impl Claims {
    pub(super) fn read(listener: &lb::Listener) -> Result<Self, TableError> {
        let addresses = listener.addresses.iter().map(|address| {
            address.parse().map_err(|_| TableError::ListenerAddress {
                listener: listener.listener_arn.clone(),
                address: address.clone(),
            })
        });
        Ok(Self {
            protocol: listener.protocol.clone(),
            proxy_protocol: listener.proxy_protocol,
            host_names: listener.host_names.clone(),
            certificate_names: listener.certificate_names.clone(),
            addresses: addresses.collect::<Result<_, _>>()?,
        })
    }

    /// Returns whether it can use the port of an earlier listener: at other addresses, or under its own names with the same protocol.
    pub(super) fn can_join(&self, earlier: &Self) -> bool {
        self.can_share_with(earlier) || !self.shares_address(earlier)
    }

    pub(super) fn can_share_with(&self, earlier: &Self) -> bool {
        self.protocol.starts_with("HTTP")
            && self.protocol == earlier.protocol
            && self.proxy_protocol == earlier.proxy_protocol
            && !self.host_names.is_empty()
    }

    /// Returns whether one connection can reach both listeners.
    fn shares_address(&self, other: &Self) -> bool {
        let mut addresses = self.addresses.iter();
        self.addresses == other.addresses
            || addresses.any(|address| other.addresses.contains(address))
    }
}

/// The claims of all listeners on a port. A listener is identified by its position among them.
#[derive(Debug)]
pub(crate) struct SharedPort {
    addresses: Vec<Vec<IpAddr>>,
    /// The addresses that any of them has.
    taken: HashSet<IpAddr>,
    /// By name in lower case, in order of precedence.
    exact: HashMap<String, Vec<usize>>,
    /// In order of precedence: the longest first.
    patterns: Vec<(Pattern, usize)>,
}

impl SharedPort {
    /// Returns `None` if there is nothing to select.
    pub(crate) fn new(claims: &[&Claims]) -> Option<Self> {
        if matches!(claims, [only] if only.addresses.is_empty()) {
            return None;
        }
        let each = || claims.iter().enumerate();
        let hosts = each().map(|(position, claim)| (&claim.host_names, position));
        let certificates = each().map(|(position, claim)| (&claim.certificate_names, position));
        let (mut exact, mut patterns) = (HashMap::<_, Vec<_>>::new(), Vec::new());
        for (names, position) in hosts.chain(certificates) {
            for name in names {
                if name.contains(['*', '?']) {
                    patterns.push((name, position));
                } else {
                    let name = name.to_ascii_lowercase();
                    exact.entry(name).or_default().push(position);
                }
            }
        }
        patterns.sort_by_key(|(pattern, _)| Reverse(pattern.len()));
        let patterns = patterns.into_iter();
        Some(Self {
            addresses: claims.iter().map(|claim| claim.addresses.clone()).collect(),
            taken: claims
                .iter()
                .flat_map(|claim| &claim.addresses)
                .copied()
                .collect(),
            exact,
            patterns: patterns
                .map(|(pattern, position)| (Pattern::folding(pattern), position))
                .collect(),
        })
    }

    pub(crate) fn has_addresses(&self) -> bool {
        !self.taken.is_empty()
    }

    /// Returns the listeners that a connection to `local` can reach. The first one gets the names that none of them claims.
    pub(crate) fn reachable(&self, local: Option<IpAddr>) -> impl Iterator<Item = usize> + Clone {
        (0..self.addresses.len()).filter(move |position| self.reaches(local, *position))
    }

    fn reaches(&self, local: Option<IpAddr>, position: usize) -> bool {
        let own = &self.addresses[position];
        let taken = local.filter(|address| self.taken.contains(address));
        taken.map_or(own.is_empty(), |address| own.contains(&address))
    }

    /// Returns the reachable listener that claims `host`.
    pub(crate) fn claimant(&self, local: Option<IpAddr>, host: &str) -> Option<usize> {
        let exact = if host.bytes().any(|byte| byte.is_ascii_uppercase()) {
            self.exact.get(&host.to_ascii_lowercase())
        } else {
            self.exact.get(host)
        };
        let patterns = self.patterns.iter();
        let matching = patterns.filter(|(pattern, _)| pattern.matches(host.as_bytes()));
        let exact = exact.into_iter().flatten().copied();
        let mut claimants = exact.chain(matching.map(|(_, position)| *position));
        claimants.find(|position| self.reaches(local, *position))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claims(hosts: &[&str], certificates: &[&str], addresses: &[&str]) -> Claims {
        let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect();
        Claims {
            host_names: texts(hosts),
            certificate_names: texts(certificates),
            addresses: addresses
                .iter()
                .map(|address| address.parse().unwrap())
                .collect(),
            ..Claims::default()
        }
    }

    #[test]
    fn an_exact_name_wins_over_a_pattern_and_a_rule_over_a_certificate() {
        let port = SharedPort::new(&[
            &claims(
                &[],
                &["*.example.com", "api.example.com", "www.shop.example.com"],
                &[],
            ),
            &claims(
                &["API.example.com", "*.shop.example.com"],
                &["*.example.com"],
                &[],
            ),
        ])
        .unwrap();
        for (host, expected) in [
            ("Api.Example.com", Some(1)),
            ("www.shop.example.com", Some(0)),
            ("eu.shop.example.com", Some(1)),
            ("blog.example.com", Some(0)),
            ("example.org", None),
            ("", None),
        ] {
            assert_eq!(port.claimant(None, host), expected, "{host}");
        }
    }

    #[test]
    fn a_listener_with_addresses_is_reached_only_there_and_has_them_to_itself() {
        let own = claims(&["own.example"], &[], &["192.0.2.7"]);
        let port = SharedPort::new(&[&own, &claims(&["any.example"], &[], &[])]).unwrap();
        let (taken, other) = ("192.0.2.7".parse().ok(), "192.0.2.8".parse().ok());
        assert_eq!(Vec::from_iter(port.reachable(taken)), [0]);
        assert_eq!(Vec::from_iter(port.reachable(other)), [1]);
        assert_eq!(port.claimant(taken, "any.example"), None);
        assert_eq!(port.claimant(other, "own.example"), None);
        let alone = SharedPort::new(&[&own]).unwrap();
        assert_eq!(alone.reachable(other).next(), None);
    }
}
