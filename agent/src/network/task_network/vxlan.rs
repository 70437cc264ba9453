//! The VXLAN interface. MAC learning is disabled: each peer gets one neighbour entry and one forwarding entry from the
//! view.

use std::collections::BTreeSet;
use std::future::ready;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsRawFd as _;

use futures_util::TryStreamExt as _;
use nix::errno::Errno;
use nix::libc;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::{InfoData, InfoVxlan, LinkAttribute, LinkInfo, LinkMessage};
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage,
};
use rtnetlink::{LinkVxlan, NeighbourMessageBuilder};

use super::topology::Topology;
use crate::network::NetworkError;
use crate::network::link::{Links, collect, failed, hardware_address, has_errno};

/// Avoids flannel's VNI (1) and Docker's (4096 and above).
pub(super) const NETWORK_IDENTIFIER: u32 = 82;

/// Ensures that the interface exists and returns its index. Recreates it if the port or source address changed, because
/// those are immutable.
pub(super) async fn keep(
    links: &Links,
    name: &str,
    topology: &Topology,
    source: Option<Ipv4Addr>,
) -> Result<u32, NetworkError> {
    let found = links.find(name).await?;
    if found.as_ref().map(endpoint) != Some((source, topology.tunnel_port)) {
        links.delete(name).await?;
        let link = LinkVxlan::new(name, NETWORK_IDENTIFIER)
            .port(topology.tunnel_port)
            .local(source.unwrap_or(Ipv4Addr::UNSPECIFIED))
            .learning(false)
            .address(hardware_address(topology.own.gateway));
        let added = links.handle.link().add(link.build()).execute().await;
        added.map_err(failed("create the VXLAN interface"))?;
    }
    let set = set_checksum_offload(name, topology.checksum_offload);
    set.map_err(|cause| {
        NetworkError::System("set the checksum offload of the VXLAN interface", cause)
    })?;
    links.existing(name).await
}

/// Syncs the interface's neighbour and forwarding entries with the peers.
pub(super) async fn keep_peers(
    links: &Links,
    index: u32,
    topology: &Topology,
) -> Result<(), NetworkError> {
    let neighbours = links.handle.neighbour();
    for family in [AddressFamily::Bridge, AddressFamily::Inet] {
        // A neighbour entry maps the peer's gateway to a MAC address, and a forwarding entry maps that to the peer's
        // host.
        let forwards = family == AddressFamily::Bridge;
        let entries = topology.peers.iter().map(|peer| {
            let address = if forwards {
                peer.address
            } else {
                peer.host.gateway
            };
            (address, hardware_address(peer.host.gateway))
        });
        let mut missing: BTreeSet<_> = entries.collect();
        let found = collect(|| {
            let all = neighbours.dump().match_family(family).execute();
            all.try_filter(move |neighbour| ready(neighbour.header.ifindex == index))
        });
        for message in found.await.map_err(failed("list the neighbours"))? {
            if entry(&message).is_some_and(|entry| !missing.remove(&entry)) {
                match neighbours.del(message).execute().await {
                    Err(error) if has_errno(&error, Errno::ENOENT) => {}
                    other => other.map_err(failed("delete a neighbour"))?,
                }
            }
        }
        for (address, hardware) in missing {
            let entry = NeighbourMessageBuilder::new()
                .family(family)
                .ifindex(index)
                .destination(address.into())
                .link_layer_address(&hardware);
            let entry = if forwards {
                entry.flags(NeighbourFlags::Own)
            } else {
                entry
            };
            neighbours
                .replace(entry.build())
                .execute()
                .await
                .map_err(failed("add a neighbour"))?;
        }
    }
    Ok(())
}

fn entry(message: &NeighbourMessage) -> Option<(Ipv4Addr, Vec<u8>)> {
    let (mut address, mut hardware) = (None, None);
    for attribute in &message.attributes {
        match attribute {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(one)) => address = Some(*one),
            NeighbourAttribute::Destination(NeighbourAddress::Other(bytes)) => {
                address = bytes.first_chunk::<4>().copied().map(Ipv4Addr::from);
            }
            NeighbourAttribute::LinkLayerAddress(one) => hardware = Some(one.clone()),
            _ => {}
        }
    }
    address.zip(hardware)
}

/// Returns the source address and the port of a VXLAN interface.
fn endpoint(link: &LinkMessage) -> (Option<Ipv4Addr>, u16) {
    let information = link
        .attributes
        .iter()
        .flat_map(|attribute| match attribute {
            LinkAttribute::LinkInfo(all) => all.as_slice(),
            _ => &[],
        });
    let settings = information.flat_map(|info| match info {
        LinkInfo::Data(InfoData::Vxlan(all)) => all.as_slice(),
        _ => &[],
    });
    settings.fold((None, 0), |(source, port), setting| match setting {
        InfoVxlan::Local(source) => (Some(*source), port),
        InfoVxlan::Port(port) => (source, *port),
        _ => (source, port),
    })
}

/// Equivalent to `ethtool --offload NAME tx on|off`.
fn set_checksum_offload(name: &str, on: bool) -> io::Result<()> {
    const ETHTOOL_STXCSUM: u32 = 0x17;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    let mut value = [ETHTOOL_STXCSUM, on.into()];
    let mut request = libc::ifreq {
        ifr_name: [0; libc::IFNAMSIZ],
        ifr_ifru: libc::__c_anonymous_ifr_ifru {
            ifru_data: value.as_mut_ptr().cast(),
        },
    };
    for (place, byte) in request.ifr_name[..libc::IFNAMSIZ - 1]
        .iter_mut()
        .zip(name.bytes())
    {
        *place = libc::c_char::from_ne_bytes([byte]);
    }
    #[expect(unsafe_code, reason = "neither nix nor rustix has this request")]
    // SAFETY: the name is NUL-terminated, and `value` has the layout of `struct ethtool_value` and outlives the call.
    let result = unsafe { libc::ioctl(socket.as_raw_fd(), libc::SIOCETHTOOL, &raw mut request) };
    Ok(Errno::result(result).map(drop)?)
}
