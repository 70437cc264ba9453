//! Manages the bridge and each container's veth pair through netlink.

use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::AsRawFd;

use futures_util::{Stream, StreamExt, TryStreamExt};
use ipnet::Ipv4Net;
use nix::libc::NETLINK_ROUTE;
use rtnetlink::packet_route::address::{AddressAttribute, AddressMessage};
use rtnetlink::packet_route::link::{InfoData, InfoVeth, LinkAttribute, LinkMessage};
use rtnetlink::{
    Error, Handle, LinkBridge, LinkBridgePort, LinkMessageBuilder, LinkUnspec, LinkVeth,
    RouteMessageBuilder,
};
use sha2::{Digest, Sha256};

use super::namespace::{self, Namespace};
use super::{NetworkError, mtu, netlink};
use crate::subnet::Subnet;
use crate::task::ContainerId;

/// The interface name inside a container.
const CONTAINER_END: &str = "eth0";
const MAX_DUMP_ATTEMPTS: usize = 10;
const DEFAULT_MTU: u32 = 1500;
pub(super) const MAX_MTU: u32 = 65_535;

/// A netlink socket in the host's network namespace.
#[derive(Debug)]
pub(super) struct Links {
    pub(super) handle: Handle,
}

/// Returns the name of the host end of a container's veth pair. Hashed to fit the 15-byte limit.
pub(super) fn host_end(bridge: &str, id: &ContainerId) -> String {
    let hash = Sha256::digest(format!("{bridge}/{id}"));
    format!("rs{}", hex::encode(&hash[..6]))
}

/// Derives a MAC address from an IP address, so that cached ARP entries stay valid when the IP address is reused. The
/// first byte marks it as locally administered.
pub(super) fn hardware_address(address: Ipv4Addr) -> Vec<u8> {
    let [a, b, c, d] = address.octets();
    vec![0x02, 0x52, a, b, c, d]
}

pub(super) fn failed(operation: &'static str) -> impl FnOnce(Error) -> NetworkError {
    move |cause| NetworkError::Netlink { operation, cause }
}

pub(super) fn has_errno(error: &Error, errno: nix::errno::Errno) -> bool {
    matches!(error, Error::NetlinkError(message) if message.code == -(errno as i32))
}

/// Collects a dump. It starts again if a change interrupts it, as that of a starting container can.
pub(super) async fn collect<T, S: Stream<Item = Result<T, Error>>>(
    dump: impl Fn() -> S,
) -> Result<Vec<T>, Error> {
    for _ in 1..MAX_DUMP_ATTEMPTS {
        match dump().try_collect().await {
            Err(Error::IncompleteDump) => {}
            result => return result,
        }
    }
    dump().try_collect().await
}

impl Links {
    pub(super) fn new() -> Result<Self, NetworkError> {
        let (connection, handle, _) = rtnetlink::new_connection().map_err(NetworkError::Socket)?;
        roadstead_client::spawn(connection);
        Ok(Self { handle })
    }

    /// Ensures that the bridge exists, is up and has the subnet's gateway address. Returns all of its subnets, because
    /// running containers keep their old addresses after a subnet change.
    pub(super) async fn bridge(
        &self,
        name: &str,
        subnet: Subnet,
    ) -> Result<Vec<Subnet>, NetworkError> {
        // Set a fixed MAC address, or it would change as bridge ports are added and removed.
        let bridge = LinkBridge::new(name)
            .address(hardware_address(subnet.gateway()))
            .up()
            .build();
        let added = self.handle.link().add(bridge).execute().await;
        match added {
            Err(error) if has_errno(&error, nix::errno::Errno::EEXIST) => {
                let up = LinkUnspec::new_with_name(name).up().build();
                let up = self.handle.link().set(up).execute().await;
                up.map_err(failed("raise the bridge"))?;
            }
            other => other.map_err(failed("create the bridge"))?,
        }
        let index = self.existing(name).await?;
        self.handle
            .address()
            .replace_ip(index, subnet.gateway().into(), subnet.prefix())
            .execute()
            .await
            .map_err(failed("give the bridge its address"))?;
        let addresses =
            collect(|| self.handle.address().dump().match_ifindex(index).execute()).await;
        let addresses = addresses.map_err(failed("list the addresses of the bridge"))?;
        Ok(addresses.iter().filter_map(subnet_of).collect())
    }

    /// Connects a namespace to the bridge, with an address and a default route.
    pub(super) async fn connect(
        &self,
        bridge: &str,
        host_end: &str,
        namespace: &Namespace,
        address: Ipv4Addr,
        subnet: Subnet,
    ) -> Result<(), NetworkError> {
        let pair = pair(host_end, namespace, address, self.default_route_mtu().await);
        self.add_pair(pair.controller(self.existing(bridge).await?))
            .await?;
        self.reflect(host_end).await?;
        configure(
            &namespace.inside,
            &[address],
            subnet.prefix(),
            subnet.gateway(),
        )
        .await
    }

    /// Connects a namespace point-to-point to the host, so that all of its packets pass through the firewall. The
    /// host's route to `destination` is added last, so its presence means that setup is complete.
    pub(super) async fn route_to(
        &self,
        host_end: &str,
        namespace: &Namespace,
        addresses: &[Ipv4Addr],
        (gateway, destination): (Ipv4Addr, Ipv4Net),
        mtu: u32,
    ) -> Result<(), NetworkError> {
        let pair = pair(host_end, namespace, destination.addr(), mtu);
        self.add_pair(pair.address(hardware_address(gateway)))
            .await?;
        namespace::disable_ipv6(host_end)?;
        // As on the bridge, for host ports on 127.0.0.1.
        super::write(
            &format!("/proc/sys/net/ipv4/conf/{host_end}/route_localnet"),
            "1",
        )?;
        configure(&namespace.inside, addresses, 32, gateway).await?;
        self.add_address(self.existing(host_end).await?, gateway, destination)
            .await
    }

    /// Adds an address with a peer to an interface. The kernel creates the route to the peer, and network managers
    /// leave kernel routes alone.
    pub(super) async fn add_address(
        &self,
        index: u32,
        address: Ipv4Addr,
        peer: Ipv4Net,
    ) -> Result<(), NetworkError> {
        let mut request =
            self.handle
                .address()
                .replace_ip(index, address.into(), peer.prefix_len());
        request.message_mut().attributes = vec![
            AddressAttribute::Local(address.into()),
            AddressAttribute::Address(peer.addr().into()),
        ];
        request
            .execute()
            .await
            .map_err(failed("give an interface its address"))
    }

    async fn add_pair(&self, pair: LinkMessageBuilder<LinkVeth>) -> Result<(), NetworkError> {
        let added = self.handle.link().add(pair.build()).execute().await;
        added.map_err(failed("create a veth pair"))
    }

    /// Sets an interface up, with this MTU.
    pub(super) async fn raise(&self, index: u32, mtu: u32) -> Result<(), NetworkError> {
        let up = LinkUnspec::new_with_ifindex(index).mtu(mtu).up().build();
        self.handle
            .link()
            .set(up)
            .execute()
            .await
            .map_err(failed("raise an interface"))
    }

    /// Deletes an interface if it exists. The kernel blocks the caller for tens of milliseconds, so another thread does it.
    pub(super) async fn delete(&self, name: &str) -> Result<(), NetworkError> {
        let Some(index) = self.index(name).await? else {
            return Ok(());
        };
        let ifinfomsg: [&[u8]; 3] = [&[0; 4], &index.to_ne_bytes(), &[0; 8]];
        let request = netlink::message(nix::libc::RTM_DELLINK, netlink::ACK, &ifinfomsg);
        let delete = move || netlink::ask(&netlink::connect(NETLINK_ROUTE)?, &request, |_| ());
        match roadstead_client::spawn_blocking(delete)
            .await
            .unwrap_or_else(|error| Err(error.into()))
        {
            Err(error) if error.raw_os_error() == Some(nix::libc::ENODEV) => Ok(()),
            other => other.map_err(|cause| NetworkError::System("delete an interface", cause)),
        }
    }

    /// Enables hairpin mode on a bridge port, if the interface exists. With `br_netfilter`, a container needs this to
    /// reach its own host ports.
    pub(super) async fn reflect(&self, host_end: &str) -> Result<(), NetworkError> {
        let Some(index) = self.index(host_end).await? else {
            return Ok(());
        };
        let port = LinkBridgePort::new(index).hairpin(true).build();
        let set = self.handle.link().set_port(port).execute().await;
        set.map_err(failed("set up a port of the bridge"))
    }

    pub(super) async fn default_route_mtu(&self) -> u32 {
        self.mtu(mtu::default_interface().as_deref()).await
    }

    /// Returns an interface's MTU, or the default if there is no such interface.
    pub(super) async fn mtu(&self, name: Option<&str>) -> u32 {
        let Some(name) = name else { return DEFAULT_MTU };
        let link = self.find(name).await.ok().flatten();
        let found = link
            .into_iter()
            .flat_map(|link| link.attributes)
            .find_map(|attribute| match attribute {
                LinkAttribute::Mtu(mtu) => Some(mtu),
                _ => None,
            });
        // Cap at the maximum for a veth pair, which matters for a loopback interface.
        found.map_or(DEFAULT_MTU, |mtu| mtu.min(MAX_MTU))
    }

    pub(super) async fn find(&self, name: &str) -> Result<Option<LinkMessage>, NetworkError> {
        find(&self.handle, name).await
    }

    pub(super) async fn index(&self, name: &str) -> Result<Option<u32>, NetworkError> {
        Ok(self.find(name).await?.map(|link| link.header.index))
    }

    /// Returns an interface's index, or an error if it does not exist.
    pub(super) async fn existing(&self, name: &str) -> Result<u32, NetworkError> {
        existing(&self.handle, name).await
    }
}

async fn find(handle: &Handle, name: &str) -> Result<Option<LinkMessage>, NetworkError> {
    let mut links = handle.link().dump().match_name(name).execute().boxed();
    match links.try_next().await {
        Err(error) if has_errno(&error, nix::errno::Errno::ENODEV) => Ok(None),
        other => other.map_err(failed("look up an interface")),
    }
}

async fn existing(handle: &Handle, name: &str) -> Result<u32, NetworkError> {
    let index = find(handle, name).await?.map(|link| link.header.index);
    index.ok_or_else(|| NetworkError::NoInterface(name.to_owned()))
}

fn pair(
    host_end: &str,
    namespace: &Namespace,
    address: Ipv4Addr,
    mtu: u32,
) -> LinkMessageBuilder<LinkVeth> {
    let peer = LinkMessageBuilder::<LinkUnspec>::default()
        .name(CONTAINER_END)
        .mtu(mtu)
        .address(hardware_address(address))
        .setns_by_fd(namespace.file.as_raw_fd())
        .build();
    LinkMessageBuilder::<LinkVeth>::new(host_end, CONTAINER_END)
        .mtu(mtu)
        .set_info_data(InfoData::Veth(vec![InfoVeth::Peer(peer)]))
        .up()
}

/// Returns the subnet of an interface's IPv4 address.
fn subnet_of(address: &AddressMessage) -> Option<Subnet> {
    let local = address
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            AddressAttribute::Local(IpAddr::V4(address)) => Some(*address),
            _ => None,
        });
    Subnet::around(local?, address.header.prefix_len)
}

/// Sets up a new namespace from inside.
async fn configure(
    inside: &Handle,
    addresses: &[Ipv4Addr],
    prefix: u8,
    gateway: Ipv4Addr,
) -> Result<(), NetworkError> {
    let loopback = LinkUnspec::new_with_name("lo").up().build();
    let loopback = inside.link().set(loopback).execute().await;
    loopback.map_err(failed("bring up the loopback interface"))?;
    let index = existing(inside, CONTAINER_END).await?;
    // A separate step, because a veth interface cannot be brought up before it is linked to its peer.
    let up = LinkUnspec::new_with_ifindex(index).up().build();
    let up = inside.link().set(up).execute().await;
    up.map_err(failed("raise a container's interface"))?;
    for address in addresses {
        let added = inside.address().add_ip(index, (*address).into(), prefix);
        added
            .execute()
            .await
            .map_err(failed("give a container its address"))?;
    }
    let route = RouteMessageBuilder::<Ipv4Addr>::new_static()
        .gateway(gateway)
        .output_interface(index)
        .onlink()
        .build();
    let route = inside.route().add(route).execute().await;
    route.map_err(failed("give a container its route"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::TaskId;

    #[test]
    fn names_of_interfaces_fit_the_kernel_and_differ() {
        let id = |index| ContainerId::new(&TaskId::parse("a1").unwrap(), index);
        let one = host_end("roadstead0", &id(0));
        assert_eq!(one.len(), 14);
        assert_ne!(one, host_end("roadstead0", &id(1)));
        assert_ne!(one, host_end("other0", &id(0)));
    }
}
