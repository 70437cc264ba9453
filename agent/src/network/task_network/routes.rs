//! Computes the routes to other hosts' subnets and syncs them to the kernel.

use std::collections::BTreeSet;
use std::future::ready;
use std::net::{IpAddr, Ipv4Addr};

use futures_util::TryStreamExt as _;
use ipnet::Ipv4Net;
use nix::errno::Errno;
use roadstead_client::proto::agent::Transport;
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::address::AddressAttribute;
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteMessage, RouteMetric, RouteProtocol, RouteScope, RouteType,
};

use super::Interfaces;
use super::topology::Topology;
use crate::network::NetworkError;
use crate::network::link::{Links, collect, failed, has_errno};

/// Marks the agent's routes, as in `ip route show proto 82`. No routing daemon has this number.
const PROTOCOL: u8 = 82;
const MAX_NETWORKS: usize = 256;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    destination: Ipv4Net,
    interface: u32,
    via: Option<Ipv4Addr>,
    mtu: Option<u32>,
}

/// Returns a route to each peer's subnet, and one to each probed address. Unreachable destinations are routed
/// to `nowhere`, so that the default route does not leak their traffic out of the task network.
pub(super) fn wanted(
    topology: &Topology,
    on_link: &[(Ipv4Net, u32)],
    nowhere: u32,
    tunnel: Option<u32>,
) -> Vec<Route> {
    let mut routes = Vec::new();
    for peer in &topology.peers {
        let links = on_link
            .iter()
            .filter(|(network, _)| network.contains(&peer.address));
        let link = links
            .max_by_key(|(network, _)| network.prefix_len())
            .filter(|_| topology.probes_routes);
        let direct = link.map(|(_, interface)| (*interface, Some(peer.address)));
        let next_hop = (topology.tunnel == Transport::Vxlan).then_some(peer.host.gateway);
        let tunnelled = tunnel.map(|interface| (interface, next_hop));
        let chosen = match peer.transport {
            Transport::None => None,
            Transport::Routes => direct,
            Transport::Vxlan | Transport::Wireguard => tunnelled,
        };
        let all = [
            (
                peer.host.subnet,
                chosen,
                Some(peer.mtu).filter(|mtu| *mtu > 0),
            ),
            (peer.host.routes_probe.into(), direct, None),
            (peer.host.tunnel_probe.into(), tunnelled, None),
        ];
        for (destination, way, mtu) in
            all.into_iter()
                .take(if peer.is_probed { all.len() } else { 1 })
        {
            let (interface, via) = way.unwrap_or((nowhere, None));
            routes.push(Route {
                destination,
                interface,
                via,
                mtu,
            });
        }
    }
    routes
}

/// The kernel's routes, from all routing tables.
#[derive(Debug)]
pub(super) struct Routes {
    metric: u32,
    own: BTreeSet<Route>,
    others: Vec<Route>,
}

impl Routes {
    pub(super) async fn read(links: &Links, interfaces: &Interfaces) -> Result<Self, NetworkError> {
        let metric = u32::from(interfaces.tag) + 1;
        let mut routes = Self {
            metric,
            own: BTreeSet::new(),
            others: Vec::new(),
        };
        let classify = |message: RouteMessage| {
            let is_own = u8::from(message.header.protocol) == PROTOCOL
                && message
                    .attributes
                    .contains(&RouteAttribute::Priority(metric));
            let is_relevant = is_own || message.header.kind == RouteType::Unicast;
            ready(Ok(is_relevant.then(|| (is_own, parse(&message)))))
        };
        let all = collect(|| {
            links
                .handle
                .route()
                .dump()
                .match_family(AddressFamily::Inet)
                .execute()
                .try_filter_map(classify)
        });
        for (is_own, route) in all.await.map_err(failed("list the routes"))? {
            if is_own {
                routes.own.insert(route);
            } else {
                routes.others.push(route);
            }
        }
        Ok(routes)
    }

    /// Returns the networks that this host reaches without a router, each with its interface.
    pub(super) fn on_link(&self) -> Vec<(Ipv4Net, u32)> {
        let direct = self.others.iter().filter(|route| {
            route.via.is_none() && route.interface != 0 && !is_default_route(route.destination)
        });
        direct
            .map(|route| (route.destination, route.interface))
            .collect()
    }

    /// Returns the networks that task subnets must not overlap. Excludes the agent's own subnet, which is routed to
    /// `own_interface`. Includes the bridge subnet even if the bridge does not exist yet.
    pub(super) fn foreign(&self, own_interface: Option<u32>, bridge: Ipv4Net) -> Vec<Ipv4Net> {
        let own = self
            .others
            .iter()
            .find(|route| Some(route.interface) == own_interface);
        let all = self.others.iter().map(|route| route.destination);
        let all = all.filter(|network| {
            !is_default_route(*network) && !own.is_some_and(|own| own.destination.contains(network))
        });
        let mut networks: Vec<Ipv4Net> = all.chain([bridge]).collect();
        networks.sort_by_key(|network| (network.addr(), network.prefix_len()));
        networks.dedup();
        // A /32 route within a listed network is redundant.
        networks.dedup_by(|later, earlier| earlier.contains(&*later) && later.prefix_len() == 32);
        networks.truncate(MAX_NETWORKS);
        networks
    }

    /// Returns whether any of the agent's routes uses an interface.
    pub(super) fn uses(&self, interface: u32) -> bool {
        self.own.iter().any(|route| route.interface == interface)
    }

    /// Syncs the agent's routes to `wanted`. A route that the kernel rejects does not block the others.
    pub(super) async fn make(
        &self,
        links: &Links,
        wanted: &[Route],
        source: Ipv4Addr,
    ) -> Result<(), NetworkError> {
        let to = |route: &Route| {
            RouteMessageBuilder::<Ipv4Addr>::new_static()
                .destination_prefix(route.destination.addr(), route.destination.prefix_len())
                .protocol(RouteProtocol::from(PROTOCOL))
                .priority(self.metric)
        };
        let mut outcome = Ok(());
        for route in wanted.iter().filter(|route| !self.own.contains(route)) {
            let message = to(route)
                .output_interface(route.interface)
                .pref_source(source);
            let mut message = match route.via {
                Some(via) => message.gateway(via).onlink().build(),
                None => message.build(),
            };
            message.attributes.extend(
                route
                    .mtu
                    .map(|mtu| RouteAttribute::Metrics(vec![RouteMetric::Mtu(mtu)])),
            );
            let added = links.handle.route().replace(message).execute().await;
            outcome = outcome.and(added.map_err(failed("add a route to another host")));
        }
        let destinations: BTreeSet<Ipv4Net> =
            wanted.iter().map(|route| route.destination).collect();
        for route in self
            .own
            .iter()
            .filter(|route| !destinations.contains(&route.destination))
        {
            match links
                .handle
                .route()
                .del(to(route).scope(RouteScope::Nowhere).build())
                .execute()
                .await
            {
                // The route was deleted with its interface.
                Err(error) if has_errno(&error, Errno::ESRCH) => {}
                other => outcome = outcome.and(other.map_err(failed("delete a route"))),
            }
        }
        outcome
    }
}

/// Returns a local, non-loopback IPv4 address together with the name of its interface.
pub(super) async fn holder(
    links: &Links,
    address: IpAddr,
) -> Result<Option<(Ipv4Addr, String)>, NetworkError> {
    let own = match address {
        IpAddr::V4(own) if !own.is_loopback() => own,
        IpAddr::V4(_) | IpAddr::V6(_) => return Ok(None),
    };
    let all = collect(|| {
        links
            .handle
            .address()
            .dump()
            .match_family(AddressFamily::Inet)
            .execute()
    })
    .await;
    Ok(all
        .map_err(failed("list the addresses"))?
        .into_iter()
        .filter(|message| {
            message
                .attributes
                .contains(&AddressAttribute::Local(address))
        })
        .flat_map(|message| message.attributes)
        .find_map(|attribute| match attribute {
            AddressAttribute::Label(name) if name != "lo" => Some((own, name)),
            _ => None,
        }))
}

/// A route broader than /8 is treated as a default route, which subnets may overlap.
fn is_default_route(destination: Ipv4Net) -> bool {
    destination.prefix_len() < 8
}

fn parse(message: &RouteMessage) -> Route {
    let mut route = Route::default();
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => {
                route.destination =
                    Ipv4Net::new(*address, message.header.destination_prefix_length)
                        .unwrap_or_default();
            }
            RouteAttribute::Gateway(RouteAddress::Inet(via)) => route.via = Some(*via),
            RouteAttribute::Oif(interface) => route.interface = *interface,
            RouteAttribute::Metrics(metrics) => {
                route.mtu = metrics.iter().find_map(|metric| match metric {
                    RouteMetric::Mtu(mtu) => Some(*mtu),
                    _ => None,
                });
            }
            _ => {}
        }
    }
    route
}
