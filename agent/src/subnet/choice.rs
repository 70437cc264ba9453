//! Chooses the bridge's subnet.
//!
//! An overlapping bridge subnet would shadow a network that the host reaches through another interface, including its
//! DNS servers and hosts. The choice is therefore based on the host's routes. It is stored next to the agent's
//! identity, so running containers keep their addresses across restarts.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use ipnet::Ipv4Net;
use roadstead_client::durable;
use tracing::{info, warn};

use super::Subnet;
use crate::file::{FileError, failed, if_exists};
use crate::route_table::{self, Route};

const SUBNET_FILE: &str = "subnet";

/// The candidate ranges. They avoid Docker's, which start at 172.17.0.0 and 192.168.0.0, and the commonly used
/// 10.0.0.0.
const FIRST: [(u8, u8, usize); 3] = [(10, 213, 40), (172, 28, 3), (100, 96, 20)];
/// The assumed prefix length of a cloud network. A host is on-link with only part of it, and reaches the rest through a
/// router.
const WHOLE_NETWORK: u8 = 16;

/// An error choosing the bridge's subnet.
#[derive(Debug, thiserror::Error)]
pub enum SubnetTaken {
    #[error(
        "subnet `{subnet}` contains addresses that this host reaches by {interface} ({destination}); choose another, or omit it to let the agent choose"
    )]
    Given {
        subnet: Subnet,
        destination: Ipv4Net,
        interface: String,
    },
    #[error(
        "this host has a route to every subnet that the agent would choose; specify one with --subnet"
    )]
    All,
    #[error(transparent)]
    File(#[from] FileError),
}

/// Chooses and stores the bridge's subnet: the configured one, else the previous one, else a free one.
///
/// # Errors
/// Fails if the configured subnet is in use, none is free, or the choice cannot be stored.
pub(crate) fn settle(
    given: Option<Subnet>,
    bridge: &str,
    data_dir: &Path,
) -> Result<Subnet, SubnetTaken> {
    let mut routes = route_table::read().map_err(failed("read", Path::new(route_table::PATH)))?;
    // A route broader than /8 acts as a default route, and may overlap any subnet.
    routes.retain(|route| route.destination.prefix_len() >= 8);

    let path = data_dir.join(SUBNET_FILE);
    let stored = if_exists(fs::read_to_string(&path)).map_err(failed("read", &path))?;
    let kept = stored.and_then(|text| text.trim().parse().ok());
    let subnet = choose(given, kept, bridge, &routes)?;
    if kept != Some(subnet) {
        durable::replace(&path, subnet.to_string().as_bytes()).map_err(failed("write", &path))?;
        info!(%subnet, "containers get addresses of this subnet");
    }
    Ok(subnet)
}

/// A configured subnet is only rejected if it contains the whole of another route. Shadowing part of a broader route,
/// such as a VPN's 10.0.0.0/8, may be intentional.
fn choose(
    given: Option<Subnet>,
    kept: Option<Subnet>,
    bridge: &str,
    routes: &[Route],
) -> Result<Subnet, SubnetTaken> {
    let (own, others): (Vec<&Route>, Vec<&Route>) =
        routes.iter().partition(|route| route.interface == bridge);
    let is_on_bridge = |subnet: &Subnet| own.iter().any(|route| route.destination == subnet.0);
    // If the bridge exists, running containers must keep their addresses. After a subnet change, it has several
    // subnets.
    let current = kept.filter(is_on_bridge);
    let subnet = |route: &&Route| {
        let (address, prefix) = (route.destination.addr(), route.destination.prefix_len());
        Subnet::around(address, prefix)
    };
    let current = current.or_else(|| own.iter().find_map(subnet));
    let Some(wanted) = given.or(current).or(kept) else {
        return free(&others);
    };
    let overlapping = others.iter().filter(|r| overlap(r.destination, wanted.0));
    let Some(route) = overlapping.max_by_key(|route| route.destination.prefix_len()) else {
        return Ok(wanted);
    };
    let runs = is_on_bridge(&wanted);
    if !runs && given.is_none() {
        // The host has moved to another network since.
        return free(&others);
    }
    if route.destination.prefix_len() < wanted.prefix() {
        warn!(
            subnet = %wanted,
            network = %route.destination,
            reached_by = route.interface,
            "the container subnet overlaps a network that this host has a route to; the overlapping addresses on that network are now unreachable"
        );
        return Ok(wanted);
    }
    if runs {
        warn!(
            subnet = %wanted,
            reached_by = route.interface,
            "the bridge hides addresses that this host needs; to have another subnet chosen, drain the host and restart it"
        );
        return Ok(wanted);
    }
    Err(SubnetTaken::Given {
        subnet: wanted,
        destination: route.destination,
        interface: route.interface.clone(),
    })
}

fn free(others: &[&Route]) -> Result<Subnet, SubnetTaken> {
    let candidates = FIRST.iter().flat_map(|&(a, b, count)| {
        let network = move |b| Ipv4Net::new_assert(Ipv4Addr::new(a, b, 0, 0), 16);
        (b..).take(count).map(network)
    });
    let near = |route: &Route| match route.destination {
        part if !route.routed && part.prefix_len() > WHOLE_NETWORK => {
            Ipv4Net::new_assert(part.addr(), WHOLE_NETWORK)
        }
        whole => whole,
    };
    let is_free = |subnet: &Ipv4Net| !others.iter().any(|route| overlap(near(route), *subnet));
    let free = candidates.into_iter().find(is_free);
    free.map(Subnet).ok_or(SubnetTaken::All)
}

fn overlap(one: Ipv4Net, other: Ipv4Net) -> bool {
    one.contains(&other) || other.contains(&one)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subnet(text: &str) -> Subnet {
        text.parse().unwrap()
    }

    fn route(interface: &str, destination: &str) -> Route {
        Route {
            interface: interface.into(),
            destination: destination.parse().unwrap(),
            routed: false,
        }
    }

    #[test]
    fn networks_overlap_when_one_holds_the_other() {
        let overlap = |one: &str, other: &str| {
            let (one, other) = (one.parse().unwrap(), other.parse().unwrap());
            assert_eq!(overlap(one, other), overlap(other, one));
            overlap(one, other)
        };
        assert!(overlap("172.31.0.0/16", "172.31.16.0/20"));
        assert!(overlap("10.0.0.0/8", "10.213.0.0/16"));
        assert!(!overlap("172.30.0.0/16", "172.31.0.0/16"));
        assert!(!overlap("10.1.2.0/29", "10.1.2.8/29"));
    }

    #[test]
    fn a_host_of_a_cloud_keeps_its_whole_network() {
        let near = [route("eth0", "10.213.16.0/20")];
        let chosen = choose(None, None, "dev0", &near).unwrap();
        assert_eq!(chosen, subnet("10.214.0.0/16"));
    }

    #[test]
    fn a_given_subnet_that_the_host_needs_is_refused_with_the_reason() {
        let near = [route("eth0", "172.31.16.0/20")];
        let error = choose(Some(subnet("172.31.0.0/16")), None, "dev0", &near).unwrap_err();
        assert!(error.to_string().contains("by eth0 (172.31.16.0/20)"));
    }

    #[test]
    fn a_given_subnet_may_be_a_part_of_a_wider_network() {
        let given = subnet("10.213.0.0/16");
        let vpn = route("vpn", "10.0.0.0/8");
        let choose = |routes: &[Route]| choose(Some(given), None, "dev0", routes);
        assert_eq!(choose(std::slice::from_ref(&vpn)).unwrap(), given);
        for narrow in ["10.213.0.0/16", "10.213.7.0/24"] {
            let error = choose(&[vpn.clone(), route("eth0", narrow)]).unwrap_err();
            assert!(error.to_string().contains(&format!("by eth0 ({narrow})")));
        }
    }

    #[test]
    fn a_bridge_with_two_subnets_keeps_the_newer_one() {
        let routes = ["10.213.0.0/16", "10.220.0.0/16"].map(|own| route("dev0", own));
        let kept = subnet("10.220.0.0/16");
        assert_eq!(choose(None, Some(kept), "dev0", &routes).unwrap(), kept);
    }

    #[test]
    fn containers_that_may_run_keep_their_addresses() {
        let routes = [
            route("eth0", "172.31.16.0/20"),
            route("dev0", "172.31.0.0/16"),
        ];
        let chosen = choose(None, None, "dev0", &routes).unwrap();
        assert_eq!(chosen, subnet("172.31.0.0/16"));
    }

    #[test]
    fn the_previous_subnet_is_kept_until_a_route_conflicts_with_it() {
        let kept = Some(subnet("10.220.0.0/16"));
        let at = |network| choose(None, kept, "dev0", &[route("eth0", network)]).unwrap();
        assert_eq!(at("192.168.1.0/24"), subnet("10.220.0.0/16"));
        assert_eq!(at("10.220.3.0/24"), subnet("10.213.0.0/16"));
    }

    #[test]
    fn choosing_fails_if_no_subnet_is_free() {
        let all = ["10.0.0.0/8", "172.16.0.0/12", "100.64.0.0/10"].map(|all| route("vpn", all));
        assert!(matches!(
            choose(None, None, "dev0", &all),
            Err(SubnetTaken::All)
        ));
    }
}
