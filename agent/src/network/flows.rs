//! Deletes stale conntrack entries for UDP host ports.
//!
//! NAT is decided on a flow's first packet, and UDP has no close. A client that keeps sending from one socket would
//! stay routed to a removed container. After its entry is deleted, its next packet starts a new flow.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};

use netlink_sys::protocols::NETLINK_NETFILTER;
use netlink_sys::{Socket, SocketAddr};

/// The current destination of each host port, or `None` if the port is closed.
pub(super) type Routes = BTreeMap<u16, Option<(Ipv4Addr, u16)>>;

/// `NFNL_SUBSYS_CTNETLINK << 8` with `IPCTNL_MSG_CT_GET` and `IPCTNL_MSG_CT_DELETE`.
const GET: u16 = 0x0101;
const DELETE: u16 = 0x0102;
const NLM_F_REQUEST: u16 = 0x001;
const NLM_F_ACK: u16 = 0x004;
const NLM_F_DUMP: u16 = 0x300;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
/// The size of `nlmsghdr`, without and with the following `nfgenmsg`.
const HEADER: usize = 16;
const HEADERS: usize = HEADER + 4;

/// Attributes of a flow (`CTA_…`).
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const ID: u16 = 12;
const ZONE: u16 = 18;
const UDP: u8 = 17;

/// One end of a flow.
type End = (Ipv4Addr, u16);

/// A conntrack entry.
#[derive(Debug, PartialEq, Eq)]
struct Flow {
    /// The original destination.
    to: End,
    /// The source of replies.
    answers: End,
    /// The attributes that identify the entry to the kernel.
    key: Vec<u8>,
}

/// Deletes the flows to these ports that have an outdated destination.
pub(super) fn forget(routes: &Routes) -> io::Result<()> {
    let mut socket = Socket::new(NETLINK_NETFILTER)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    let mut stale = Vec::new();
    ask(&socket, &message(GET, NLM_F_DUMP, &[]), |listed| {
        let flow = flow(listed).filter(|flow| is_stale(flow, routes, is_here));
        stale.extend(flow);
    })?;
    for flow in stale {
        match ask(&socket, &message(DELETE, NLM_F_ACK, &flow.key), |_| ()) {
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

/// Sends a request and calls `each` for every message in the response.
fn ask(socket: &Socket, request: &[u8], mut each: impl FnMut(&[u8])) -> io::Result<()> {
    socket.send(request, 0)?;
    loop {
        let (answer, _) = socket.recv_from_full()?;
        let mut rest = &*answer;
        while let Some((message, next)) = first(rest, |rest| {
            Some(u32::from_ne_bytes(*rest.first_chunk()?) as usize)
        }) {
            match message.get(4..6).map(|kind| [kind[0], kind[1]]) {
                Some(kind) if u16::from_ne_bytes(kind) == NLMSG_DONE => return Ok(()),
                Some(kind) if u16::from_ne_bytes(kind) == NLMSG_ERROR => {
                    let code = message.get(HEADER..).and_then(<[u8]>::first_chunk);
                    return match code.map_or(0, |code| i32::from_ne_bytes(*code)) {
                        0 => Ok(()),
                        code => Err(io::Error::from_raw_os_error(-code)),
                    };
                }
                _ => each(message),
            }
            rest = next;
        }
    }
}

fn message(kind: u16, flags: u16, attributes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(HEADERS + attributes.len()).unwrap_or(u32::MAX);
    let mut message = length.to_ne_bytes().to_vec();
    message.extend(kind.to_ne_bytes());
    message.extend((NLM_F_REQUEST | flags).to_ne_bytes());
    // The sequence number and port ID are only needed for concurrent requests.
    message.extend([0; 8]);
    let family = u8::try_from(nix::libc::AF_INET).unwrap_or_default();
    message.extend([family, 0, 0, 0]);
    message.extend(attributes);
    message
}

/// Parses a conntrack entry. Returns `None` unless it is UDP over IPv4.
fn flow(message: &[u8]) -> Option<Flow> {
    let (mut to, mut answers, mut key) = (None, None, Vec::new());
    for (kind, value, whole) in attributes(message.get(HEADERS..)?) {
        match kind {
            ORIGINAL => to = Some(ends(value)?.1),
            REPLY => answers = Some(ends(value)?.0),
            _ => {}
        }
        if matches!(kind, ORIGINAL | ID | ZONE) {
            key.extend(whole);
            key.resize(key.len().next_multiple_of(4), 0);
        }
    }
    Some(Flow {
        to: to?,
        answers: answers?,
        key,
    })
}

/// Parses the source and destination from `CTA_TUPLE_IP` (1) and `CTA_TUPLE_PROTO` (2).
fn ends(tuple: &[u8]) -> Option<(End, End)> {
    let within = |kind| attributes(tuple).find(|attribute| attribute.0 == kind);
    let (_, addresses, _) = within(1)?;
    let (_, protocol, _) = within(2)?;
    let address = |kind| {
        let found = attributes(addresses).find(|attribute| attribute.0 == kind)?;
        Some(Ipv4Addr::from(*found.1.first_chunk::<4>()?))
    };
    let mut of_protocol = attributes(protocol);
    if of_protocol.next()?.1 != [UDP] {
        return None;
    }
    let port = |kind| {
        let found = attributes(protocol).find(|attribute| attribute.0 == kind)?;
        Some(u16::from_be_bytes(*found.1.first_chunk::<2>()?))
    };
    Some(((address(1)?, port(2)?), (address(2)?, port(3)?)))
}

/// Iterates over netlink attributes as (type, value, raw bytes).
fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8], &[u8])> {
    std::iter::from_fn(move || {
        let length = |rest: &[u8]| Some(u16::from_ne_bytes(*rest.first_chunk()?).into());
        let (whole, next) = first(rest, length)?;
        rest = next;
        // The upper two bits are the nested and byte-order flags.
        let kind = u16::from_ne_bytes([*whole.get(2)?, *whole.get(3)?]) & 0x3fff;
        Some((kind, whole.get(4..)?, whole))
    })
}

/// Splits off one length-prefixed item. The next item is 4-byte aligned.
fn first(bytes: &[u8], length: impl Fn(&[u8]) -> Option<usize>) -> Option<(&[u8], &[u8])> {
    let length = length(bytes).filter(|length| *length >= 4)?;
    let next = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
    Some((bytes.get(..length)?, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
    const OLD: End = (Ipv4Addr::new(172, 28, 0, 2), 53);
    const NEW: End = (Ipv4Addr::new(172, 28, 0, 3), 53);

    fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
        let length = u16::try_from(value.len() + 4).unwrap();
        let mut bytes = length.to_ne_bytes().to_vec();
        bytes.extend(kind.to_ne_bytes());
        bytes.extend(value);
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        bytes
    }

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
        let client = (Ipv4Addr::new(10, 0, 0, 9), 40_000);
        let tuples = [
            tuple(ORIGINAL, protocol, client, (HOST, 5353)),
            tuple(REPLY, protocol, answers, client),
        ];
        flow(&message(GET, 0, &tuples.concat()))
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
        assert_eq!(listed(6, OLD), None);
    }
}
