//! Blocking netlink requests: those that `rtnetlink` lacks, and those that are too slow for the agent's thread.

use std::io;

use netlink_sys::{Socket, SocketAddr};

/// The flags of a request (`NLM_F_…`).
const REQUEST: u16 = 0x001;
pub(super) const ACK: u16 = 0x004;
pub(super) const DUMP: u16 = 0x300;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
/// The size of `nlmsghdr`.
pub(super) const HEADER: usize = 16;
/// The `nfgenmsg` that starts a netfilter message about IPv4.
pub(super) const IPV4: [u8; 4] = [2, 0, 0, 0];

pub(super) fn connect(protocol: i32) -> io::Result<Socket> {
    let socket = Socket::new(protocol)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    Ok(socket)
}

/// Sends a request and calls `each` for every message in the response.
pub(super) fn ask(socket: &Socket, request: &[u8], mut each: impl FnMut(&[u8])) -> io::Result<()> {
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

pub(super) fn message(kind: u16, flags: u16, parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    let length = u32::try_from(HEADER + body.len()).unwrap_or(u32::MAX);
    let mut message = length.to_ne_bytes().to_vec();
    message.extend(kind.to_ne_bytes());
    message.extend((REQUEST | flags).to_ne_bytes());
    // The sequence number and port ID are only needed for concurrent requests.
    message.extend([0; 8]);
    message.extend(body);
    message
}

/// Encodes a value of less than 64 KiB.
pub(super) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(value.len() + 4).unwrap_or(u16::MAX);
    let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

pub(super) fn text(kind: u16, value: &str) -> Vec<u8> {
    attribute(kind, &[value.as_bytes(), b"\0"].concat())
}

/// Iterates over netlink attributes as (type, value, raw bytes).
pub(super) fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8], &[u8])> {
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
