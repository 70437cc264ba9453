//! Host subnet allocation and the reserved addresses in each subnet.

use std::collections::BTreeSet;
use std::fmt;
use std::net::Ipv4Addr;

use ipnet::{IpAdd as _, IpSub as _, Ipv4AddrRange, Ipv4Net};
use serde::{Deserialize, Serialize};

use super::Network;
use crate::Rejection;

const PREFIX: u8 = 22;
/// Candidate ranges. They avoid the default ranges of Docker, a default VPC and the agent's bridge.
const RANGES: [Ipv4Net; 5] = [
    range(10, 208),
    range(10, 204),
    range(10, 200),
    range(100, 80),
    range(100, 84),
];

const fn range(first: u8, second: u8) -> Ipv4Net {
    Ipv4Net::new_assert(Ipv4Addr::new(first, second, 0, 0), 14)
}

/// The addresses of one host in the task network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subnet(pub Ipv4Net);

impl Subnet {
    /// Returns the host's address, which is the gateway for its tasks.
    #[must_use]
    pub fn gateway(self) -> Ipv4Addr {
        self.nth(1)
    }

    /// Returns the source address of the host's `bridge` mode containers.
    #[must_use]
    pub fn bridge(self) -> Ipv4Addr {
        self.nth(2)
    }

    /// Returns the DNS resolver address for the host's containers.
    #[must_use]
    pub fn resolver(self) -> Ipv4Addr {
        self.nth(3)
    }

    /// Returns the address at which the host's containers reach listeners.
    #[must_use]
    pub fn listeners(self) -> Ipv4Addr {
        self.nth(4)
    }

    /// Returns the probe addresses for direct routing and for the tunnel.
    #[must_use]
    pub fn probes(self) -> [Ipv4Addr; 2] {
        [self.nth(5), self.nth(6)]
    }

    #[must_use]
    pub fn overlaps(self, other: Ipv4Net) -> bool {
        self.0.contains(&other) || other.contains(&self.0)
    }

    /// Returns how many subnets apart two are.
    pub(crate) fn distance(self, other: Self) -> u32 {
        self.0.addr().to_bits().abs_diff(other.0.addr().to_bits()) >> (32 - PREFIX)
    }

    pub(crate) fn task_addresses(self) -> Ipv4AddrRange {
        Ipv4AddrRange::new(self.nth(16), self.0.broadcast().saturating_sub(1))
    }

    fn nth(self, number: u32) -> Ipv4Addr {
        self.0.network().saturating_add(number)
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

pub(super) fn check_range(range: Ipv4Net) -> Result<(), Rejection> {
    let first = range.addr();
    let is_unicast =
        (1..224).contains(&first.octets()[0]) && !first.is_loopback() && !first.is_link_local();
    if is_unicast && range == range.trunc() && (8..=PREFIX).contains(&range.prefix_len()) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "The range {range} cannot be used: give a network of /8 to /{PREFIX} such as {}. Each host takes a /{PREFIX} of it.",
        RANGES[0]
    )))
}

impl Network {
    pub(crate) fn free_subnet(&self, hosts: impl Iterator<Item = Ipv4Addr>) -> Option<Subnet> {
        let mut assigned = BTreeSet::new();
        assigned.extend(self.hosts.values().filter_map(|host| Some(host.subnet?.0)));
        let facts = self.hosts.values().flat_map(|host| &host.facts);
        let networks = facts.flat_map(|facts| facts.networks.iter().copied());
        // Agents that share a machine see each other's subnets.
        let mut foreign: Vec<Ipv4Net> = networks
            .filter(|network| !assigned.contains(network))
            .collect();
        foreign.extend(
            hosts
                .filter(|host| !assigned.contains(&Ipv4Net::new_assert(*host, PREFIX).trunc()))
                .map(Ipv4Net::from),
        );
        let range = match self.settings.range {
            Some(range) => {
                // The operator may have deliberately chosen part of a wider range routed to a VPN.
                foreign.retain(|network| network.prefix_len() >= range.prefix_len());
                range
            }
            None => RANGES.into_iter().find(|range| {
                !foreign
                    .iter()
                    .any(|network| Subnet(*range).overlaps(*network))
            })?,
        };
        let mut subnets = range.subnets(PREFIX).ok()?.map(Subnet);
        subnets.find(|subnet| {
            !assigned.contains(&subnet.0)
                && !foreign.iter().any(|network| subnet.overlaps(*network))
        })
    }
}
