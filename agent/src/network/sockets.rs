//! Lists and closes the sockets of a container's network namespace, through the kernel's `sock_diag` interface. All calls block.

mod connections;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use nix::libc::ENOENT;
use nix::libc::NETLINK_SOCK_DIAG;

use super::namespace;
use super::netlink::{self, ACK, DUMP, HEADER, ask, message};
use crate::task::Protocol;

const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
/// Socket states, as bits.
pub(super) const ESTABLISHED: u32 = 1 << 1;
pub(super) const SYN_SENT: u32 = 1 << 2;
const UNCONNECTED: u32 = 1 << 7;
const LISTEN: u32 = 1 << 10;
/// The size of `inet_diag_sockid`, which starts with two ports and two addresses of 16 bytes.
const ID_BYTES: usize = 48;
/// The attribute `INET_DIAG_INFO`, and also the flag that requests it.
const TCP_INFO: u8 = 2;

#[derive(Debug)]
pub(crate) struct Sockets(netlink_sys::Socket);

/// One socket.
#[derive(Debug)]
pub(super) struct Entry {
    family: u8,
    id: [u8; ID_BYTES],
    pub(super) local: SocketAddr,
    pub(super) peer: SocketAddr,
}

impl Sockets {
    pub(super) fn in_namespace(path: &Path) -> io::Result<Self> {
        namespace::open_in(path, || netlink::connect(NETLINK_SOCK_DIAG)).map(Self)
    }

    pub(crate) fn of_process(process: u32) -> io::Result<Self> {
        Self::in_namespace(format!("/proc/{process}/ns/net").as_ref())
    }

    /// Returns the addresses that accept connections or datagrams.
    pub(crate) fn listening(&self, protocol: Protocol) -> io::Result<BTreeSet<SocketAddr>> {
        let state = if protocol == Protocol::Tcp {
            LISTEN
        } else {
            UNCONNECTED
        };
        let mut addresses = BTreeSet::new();
        self.list(protocol, state, &mut |entry, _| {
            addresses.insert(entry.local);
        })?;
        Ok(addresses)
    }

    /// Calls `each` with every socket in one of these states, and with its whole `inet_diag_msg`.
    pub(super) fn list(
        &self,
        protocol: Protocol,
        states: u32,
        each: &mut dyn FnMut(Entry, &[u8]),
    ) -> io::Result<()> {
        for family in [AF_INET, AF_INET6] {
            let request = message(
                SOCK_DIAG_BY_FAMILY,
                DUMP,
                &[&selector(family, protocol, states), &[0; ID_BYTES]],
            );
            ask(&self.0, &request, |listed| {
                if let Some(body) = listed.get(HEADER..)
                    && let Some(entry) = Entry::parse(body)
                {
                    each(entry, body);
                }
            })?;
        }
        Ok(())
    }

    /// Aborts a TCP connection. Succeeds if it has closed meanwhile.
    pub(super) fn abort(&self, entry: &Entry) -> io::Result<()> {
        let request = message(
            SOCK_DESTROY,
            ACK,
            &[&selector(entry.family, Protocol::Tcp, u32::MAX), &entry.id],
        );
        match ask(&self.0, &request, |_| ()) {
            Err(error) if error.raw_os_error() == Some(ENOENT) => Ok(()),
            other => other,
        }
    }
}

/// Returns the start of an `inet_diag_req_v2`.
fn selector(family: u8, protocol: Protocol, states: u32) -> Vec<u8> {
    let protocol = if protocol == Protocol::Tcp { 6 } else { 17 };
    [[family, protocol, TCP_INFO, 0], states.to_ne_bytes()].concat()
}

impl Entry {
    fn parse(body: &[u8]) -> Option<Self> {
        let (family, id) = (*body.first()?, *body.get(4..)?.first_chunk::<ID_BYTES>()?);
        let end = |port: usize, address: usize| {
            let address = match family {
                AF_INET => IpAddr::from(*id[address..].first_chunk::<4>()?),
                // Java uses IPv6 sockets for IPv4 addresses.
                _ => IpAddr::from(*id[address..].first_chunk::<16>()?).to_canonical(),
            };
            Some(SocketAddr::new(
                address,
                u16::from_be_bytes(*id[port..].first_chunk()?),
            ))
        };
        Some(Self {
            family,
            id,
            local: end(0, 4)?,
            peer: end(2, 20)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};

    use super::*;

    impl Sockets {
        pub(in crate::network) fn of_this_process() -> Self {
            Self(netlink::connect(NETLINK_SOCK_DIAG).unwrap())
        }
    }

    #[test]
    fn servers_are_listed_and_clients_are_not() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        let datagrams = UdpSocket::bind("127.0.0.1:0").unwrap();

        let [tcp, udp] = [Protocol::Tcp, Protocol::Udp]
            .map(|protocol| Sockets::of_this_process().listening(protocol).unwrap());
        assert!(tcp.contains(&server.local_addr().unwrap()));
        assert!(!tcp.contains(&client.local_addr().unwrap()));
        assert!(udp.contains(&datagrams.local_addr().unwrap()));
    }
}
