//! Reads the kernel's main table of IPv4 routes.
//!
//! `procfs` would reject the whole table if one metric is 2^31 or more, because many kernels print that as a negative number.

use std::net::Ipv4Addr;
use std::{fs, io};

use ipnet::Ipv4Net;

pub(crate) const PATH: &str = "/proc/net/route";

/// A network that this host reaches by an interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) interface: String,
    pub(crate) destination: Ipv4Net,
    /// Whether the route has a gateway.
    pub(crate) routed: bool,
}

/// Returns the routes. Of those to one destination, the kernel lists the one with the lowest metric first.
pub(crate) fn read() -> io::Result<Vec<Route>> {
    Ok(fs::read_to_string(PATH)?
        .lines()
        .filter_map(parse)
        .collect())
}

/// The columns are interface, destination, gateway, flags, two counters, metric and mask. Addresses are hexadecimal, in network byte order.
fn parse(line: &str) -> Option<Route> {
    let fields: Vec<&str> = line.split_ascii_whitespace().collect();
    let address = |column: usize| {
        let number = u32::from_str_radix(fields.get(column)?, 16).ok()?;
        Some(Ipv4Addr::from(number.to_ne_bytes()))
    };
    Some(Route {
        interface: (*fields.first()?).to_owned(),
        destination: Ipv4Net::with_netmask(address(1)?, address(7)?).ok()?,
        routed: !address(2)?.is_unspecified(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heading_is_skipped_and_a_negative_metric_is_accepted() {
        let table = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
eth0 00000000 01101FAC 0003 0 0 -1 00000000 0 0 0
dev0 0000D50A 00000000 0001 0 0 0 0000FFFF 0 0 0
";
        let route = |interface: &str, destination: &str, routed| Route {
            interface: interface.to_owned(),
            destination: destination.parse().unwrap(),
            routed,
        };
        assert_eq!(
            Vec::from_iter(table.lines().filter_map(parse)),
            [
                route("eth0", "0.0.0.0/0", true),
                route("dev0", "10.213.0.0/16", false)
            ]
        );
    }
}
