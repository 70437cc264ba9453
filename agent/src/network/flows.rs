//! Deletes stale conntrack entries for host ports and service addresses, and frees a table that one task has filled.
//!
//! NAT is decided on a flow's first packet, and UDP has no close. A client that keeps sending from one socket would
//! stay routed to a removed container. After its entry is deleted, its next packet starts a new flow.
//!
//! The same holds for a TCP connection that got no answer. Its entry lasts two minutes, and also captures later connections from its port.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, UdpSocket};

use nix::libc::NETLINK_NETFILTER;

use super::netlink::{self, ACK, DUMP, HEADER, IPV4, ask, attributes, message};

/// The current destination of each host port, or `None` if the port is closed.
pub(super) type Routes = BTreeMap<u16, Option<(Ipv4Addr, u16)>>;

/// The tasks that each virtual or forwarded address leads to.
pub(super) type Targets = BTreeMap<Ipv4Addr, BTreeSet<Ipv4Addr>>;

/// `NFNL_SUBSYS_CTNETLINK << 8` with `IPCTNL_MSG_CT_GET` and `IPCTNL_MSG_CT_DELETE`.
const GET: u16 = 0x0101;
const DELETE: u16 = 0x0102;

/// Attributes of a flow (`CTA_…`).
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const STATUS: u16 = 3;
const TIMEOUT: u16 = 7;
const ID: u16 = 12;
const ZONE: u16 = 18;
const TCP: u8 = 6;
const UDP: u8 = 17;

/// `IPS_SEEN_REPLY`, a bit of the status.
const SEEN_REPLY: u32 = 1 << 1;

/// One end of a flow.
type End = (Ipv4Addr, u16);

/// A conntrack entry.
#[derive(Debug, PartialEq, Eq)]
struct Flow {
    protocol: u8,
    /// The original destination.
    to: End,
    /// The source of replies.
    answers: End,
    /// The attributes that identify the entry to the kernel.
    key: Vec<u8>,
}

/// Deletes the UDP flows to these ports that have an outdated destination.
pub(super) fn forget(routes: &Routes) -> io::Result<()> {
    delete(&|flow| flow.protocol == UDP && is_stale(flow, routes, is_here))
}

/// Deletes the flows to these addresses that lead to none of their targets.
pub(super) fn move_to(targets: &Targets) -> io::Result<()> {
    delete(&|flow| {
        targets
            .get(&flow.to.0)
            .is_some_and(|tasks| !tasks.contains(&flow.answers.0))
    })
}

/// If one task has opened more than half of all flows, deletes a quarter of its flows and returns its address. Those that would expire
/// first are closed or unanswered, so they go first.
pub(crate) fn shed(is_task: &dyn Fn(Ipv4Addr) -> bool) -> io::Result<Option<Ipv4Addr>> {
    let socket = netlink::connect(NETLINK_NETFILTER)?;
    let (mut total, mut by_source) = (0, BTreeMap::<_, Vec<_>>::new());
    ask(&socket, &message(GET, DUMP, &[&IPV4]), |listed| {
        total += 1;
        let listed = listed.get(HEADER + IPV4.len()..).unwrap_or_default();
        if let Some(source) = source(listed).filter(|source| is_task(*source)) {
            let timeout = within(listed, TIMEOUT)
                .and_then(<[u8]>::first_chunk)
                .map(|seconds| u32::from_be_bytes(*seconds));
            by_source
                .entry(source)
                .or_default()
                .push((timeout, key(listed)));
        }
    })?;

    let Some((source, mut flows)) = by_source
        .into_iter()
        .find(|(source, flows)| flows.len() > total / 2 && !is_here(*source))
    else {
        return Ok(None);
    };
    flows.sort_unstable();
    flows.truncate(flows.len() / 4);
    delete_keys(&socket, flows.into_iter().map(|(_, key)| key).collect())?;
    Ok(Some(source))
}

fn delete(is_stale: &dyn Fn(&Flow) -> bool) -> io::Result<()> {
    let socket = netlink::connect(NETLINK_NETFILTER)?;
    let mut stale = Vec::new();
    ask(&socket, &message(GET, DUMP, &[&IPV4]), |listed| {
        let flow = flow(listed).filter(is_stale);
        stale.extend(flow.map(|flow| flow.key));
    })?;
    delete_keys(&socket, stale)
}

fn delete_keys(socket: &netlink_sys::Socket, keys: Vec<Vec<u8>>) -> io::Result<()> {
    for key in keys {
        match ask(socket, &message(DELETE, ACK, &[&IPV4, &key]), |_| ()) {
            // The entry has already expired.
            Err(error) if error.raw_os_error() == Some(nix::libc::ENOENT) => {}
            other => other?,
        }
    }
    Ok(())
}

/// Flows that this host only forwards to another host's port are never stale.
fn is_stale(flow: &Flow, routes: &Routes, is_here: impl Fn(Ipv4Addr) -> bool) -> bool {
    let (address, port) = flow.to;
    let Some(route) = routes.get(&port) else {
        return false;
    };
    let translated = flow.answers.0 != address;
    *route != Some(flow.answers) && (translated || is_here(address))
}

/// Returns whether an address is local, by trying to bind to it.
fn is_here(address: Ipv4Addr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}

/// Parses a conntrack entry. Returns `None` unless the flow can move to another destination: it is UDP, or TCP without an answer.
fn flow(message: &[u8]) -> Option<Flow> {
    let entry = message.get(HEADER + IPV4.len()..)?;
    let original = within(entry, ORIGINAL)?;

    // `CTA_PROTO_NUM` (1) in `CTA_TUPLE_PROTO` (2).
    let protocol = *[2, 1].into_iter().try_fold(original, within)?.first()?;
    let status = within(entry, STATUS).and_then(<[u8]>::first_chunk);
    let is_unanswered = status.is_some_and(|bits| u32::from_be_bytes(*bits) & SEEN_REPLY == 0);
    if !(protocol == UDP || protocol == TCP && is_unanswered) {
        return None;
    }

    Some(Flow {
        protocol,
        to: ends(original)?.1,
        answers: ends(within(entry, REPLY)?)?.0,
        key: key(entry),
    })
}

fn key(entry: &[u8]) -> Vec<u8> {
    let mut key = Vec::new();
    for (.., whole) in attributes(entry).filter(|(kind, ..)| matches!(*kind, ORIGINAL | ID | ZONE))
    {
        key.extend(whole);
        key.resize(key.len().next_multiple_of(4), 0);
    }
    key
}

/// Parses `CTA_IP_V4_SRC` (1) in `CTA_TUPLE_IP` (1), for any protocol.
fn source(entry: &[u8]) -> Option<Ipv4Addr> {
    let address = [ORIGINAL, 1, 1].into_iter().try_fold(entry, within)?;
    Some(Ipv4Addr::from(*address.first_chunk::<4>()?))
}

fn within(parent: &[u8], kind: u16) -> Option<&[u8]> {
    attributes(parent).find_map(|(own, value, _)| (own == kind).then_some(value))
}

/// Parses the source and destination from `CTA_TUPLE_IP` (1) and `CTA_TUPLE_PROTO` (2).
fn ends(tuple: &[u8]) -> Option<(End, End)> {
    let (addresses, protocol) = (within(tuple, 1)?, within(tuple, 2)?);
    let address = |kind| {
        Some(Ipv4Addr::from(
            *within(addresses, kind)?.first_chunk::<4>()?,
        ))
    };
    let port = |kind| Some(u16::from_be_bytes(*within(protocol, kind)?.first_chunk()?));
    Some(((address(1)?, port(2)?), (address(2)?, port(3)?)))
}

#[cfg(test)]
mod tests {
    use super::netlink::attribute;
    use super::*;

    const HOST: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
    const OLD: End = (Ipv4Addr::new(172, 28, 0, 2), 53);
    const NEW: End = (Ipv4Addr::new(172, 28, 0, 3), 53);

    fn tuple(kind: u16, protocol: u8, from: End, to: End) -> Vec<u8> {
        let addresses = [attribute(1, &from.0.octets()), attribute(2, &to.0.octets())].concat();
        let ports = [
            attribute(1, &[protocol]),
            attribute(2, &from.1.to_be_bytes()),
            attribute(3, &to.1.to_be_bytes()),
        ]
        .concat();
        attribute(
            kind | 0x8000,
            &[attribute(0x8001, &addresses), attribute(0x8002, &ports)].concat(),
        )
    }

    fn listed(protocol: u8, answers: End) -> Option<Flow> {
        with_status(protocol, answers, SEEN_REPLY)
    }

    fn with_status(protocol: u8, answers: End, status: u32) -> Option<Flow> {
        let client = (Ipv4Addr::new(10, 0, 0, 9), 40_000);
        let tuples = [
            tuple(ORIGINAL, protocol, client, (HOST, 5353)),
            tuple(REPLY, protocol, answers, client),
            attribute(STATUS, &status.to_be_bytes()),
        ];
        flow(&message(GET, 0, &[&IPV4, &tuples.concat()]))
    }

    #[test]
    fn a_flow_to_a_container_that_is_gone_is_forgotten_and_no_other() {
        let stale = |answers, routes: &[(u16, Option<End>)], here| {
            let routes = routes.iter().copied().collect();
            is_stale(&listed(UDP, answers).unwrap(), &routes, |_| here)
        };
        assert!(stale(OLD, &[(5353, Some(NEW))], true), "led to the old one");
        assert!(stale(OLD, &[(5353, None)], true), "leads nowhere");
        assert!(
            !stale(NEW, &[(5353, Some(NEW))], true),
            "leads to the new one"
        );
        assert!(!stale(OLD, &[(53, Some(NEW))], true), "is for another port");
        let untranslated = (HOST, 5353);
        assert!(
            stale(untranslated, &[(5353, Some(NEW))], true),
            "came too early"
        );
        assert!(
            !stale(untranslated, &[(5353, Some(NEW))], false),
            "goes elsewhere"
        );
    }

    #[test]
    fn a_flow_is_named_to_the_kernel_as_it_was_listed() {
        let flow = listed(UDP, OLD).unwrap();
        let client = (Ipv4Addr::new(10, 0, 0, 9), 40_000);
        assert_eq!(flow.key, tuple(ORIGINAL, UDP, client, (HOST, 5353)));
    }

    #[test]
    fn a_tcp_flow_moves_only_until_it_is_answered() {
        assert_eq!(with_status(TCP, OLD, 0).unwrap().answers, OLD);
        assert_eq!(with_status(TCP, OLD, SEEN_REPLY), None);
    }
}
