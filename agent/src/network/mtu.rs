//! Finds the host's outbound interface, whose MTU containers use.
//!
//! A larger MTU would rely on ICMP "fragmentation needed" messages, which are often lost. Connections would then hang
//! on their first large packet.

use std::fs;

const ROUTES: &str = "/proc/net/route";

/// Returns the interface of the default route, if any.
pub(super) fn default_interface() -> Option<String> {
    default_route(&fs::read_to_string(ROUTES).ok()?).map(str::to_owned)
}

/// Finds the default route with the lowest metric. The columns are interface, destination, gateway, flags, two
/// counters, metric and mask.
fn default_route(table: &str) -> Option<&str> {
    let routes = table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let everything = fields.get(1)? == &"00000000" && fields.get(7)? == &"00000000";
        let metric: u32 = fields.get(6)?.parse().ok()?;
        everything.then_some((metric, *fields.first()?))
    });
    routes
        .min_by_key(|(metric, _)| *metric)
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_route_with_the_lowest_metric_is_the_way_out() {
        let table = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
wlan0 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0
eth0 00000000 01101FAC 0003 0 0 100 00000000 0 0 0
eth1 00101FAC 00000000 0001 0 0 0 00F0FFFF 0 0 0
";
        assert_eq!(default_route(table), Some("eth0"));
        assert_eq!(default_route("Iface\n"), None);
    }
}
