//! The IPv4 subnet of an agent's bridge.

mod choice;

use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

use ipnet::{IpAdd, Ipv4Net};

pub use choice::SubnetTaken;
pub(crate) use choice::settle;

/// The first subnet that an agent tries.
const FIRST: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 213, 0, 0), 16);

/// A block of IPv4 addresses with room for containers, written `172.31.0.0/16`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subnet(Ipv4Net);

/// An invalid subnet.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("subnet `{0}` is not of the form A.B.C.D/N with N from 8 to 29 and no host bits set")]
pub struct SubnetError(String);

impl Subnet {
    /// Returns the subnet that contains an address, or `None` unless the prefix length is 8 to 29.
    #[must_use]
    pub(crate) fn around(address: Ipv4Addr, prefix: u8) -> Option<Self> {
        let network = Ipv4Net::new(address, prefix).ok()?.trunc();
        (8..=29).contains(&prefix).then_some(Self(network))
    }

    /// Returns the first address, which belongs to the bridge and is the containers' default gateway.
    #[must_use]
    pub fn gateway(&self) -> Ipv4Addr {
        self.0.addr().saturating_add(1)
    }

    /// Returns the prefix length.
    #[must_use]
    pub fn prefix(&self) -> u8 {
        self.0.prefix_len()
    }

    /// Returns the number of container addresses: all except the network, gateway and broadcast addresses.
    #[must_use]
    pub fn size(&self) -> u32 {
        u32::from(self.0.hostmask()) - 2
    }

    /// Returns the container address with this number, counted from 0 and modulo the size.
    #[must_use]
    pub fn address(&self, number: u32) -> Ipv4Addr {
        self.0.addr().saturating_add(2 + number % self.size())
    }
}

impl Default for Subnet {
    fn default() -> Self {
        Self(FIRST)
    }
}

impl From<Subnet> for Ipv4Net {
    fn from(subnet: Subnet) -> Self {
        subnet.0
    }
}

impl FromStr for Subnet {
    type Err = SubnetError;

    fn from_str(text: &str) -> Result<Self, SubnetError> {
        let network = text.parse().ok();
        network
            .and_then(|given: Ipv4Net| Self::around(given.addr(), given.prefix_len()))
            .filter(|subnet| network == Some(subnet.0))
            .ok_or_else(|| SubnetError(text.to_owned()))
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_reads_back_as_it_is_written() {
        let subnet: Subnet = "10.1.2.0/29".parse().unwrap();
        assert_eq!(subnet.to_string(), "10.1.2.0/29");
        assert_eq!(subnet.gateway(), Ipv4Addr::new(10, 1, 2, 1));
        assert_eq!(subnet.size(), 5);
        assert_eq!(subnet.address(0), Ipv4Addr::new(10, 1, 2, 2));
        assert_eq!(subnet.address(4), Ipv4Addr::new(10, 1, 2, 6));
        assert_eq!(subnet.address(5), subnet.address(0));
    }

    #[test]
    fn an_address_with_a_prefix_tells_its_subnet() {
        let around = |prefix| Subnet::around(Ipv4Addr::new(10, 1, 2, 9), prefix);
        assert_eq!(around(29), Some("10.1.2.8/29".parse().unwrap()));
        assert_eq!(around(16), Some("10.1.0.0/16".parse().unwrap()));
        assert_eq!((around(32), around(0)), (None, None));
    }

    #[test]
    fn host_bits_and_odd_sizes_are_refused() {
        for text in [
            "10.1.2.1/24",
            "10.0.0.0/30",
            "10.0.0.0/7",
            "10.0.0.0",
            "x/8",
        ] {
            assert_eq!(text.parse::<Subnet>(), Err(SubnetError(text.to_owned())));
        }
    }
}
