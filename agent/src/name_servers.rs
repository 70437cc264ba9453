//! Whom containers ask for names.
//!
//! In the task network they ask the agent's resolver, which passes on to the servers of this host. Outside it they ask those servers
//! themselves. One on the loopback interface cannot be reached from a container: if there is no other, the bridge's address takes its
//! place, and the firewall passes on what comes there.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::net::if_::if_nametoindex;

pub(crate) const PORT: u16 = 53;
const MACHINE: &str = "/etc/resolv.conf";
/// Where systemd-resolved keeps the servers behind its stub on 127.0.0.53.
const RESOLVED: &str = "/run/systemd/resolve/resolv.conf";

/// The agent's resolver, as containers are told of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Resolver {
    pub(crate) address: Ipv4Addr,
}

/// Returns the servers that this host asks. Without any, the C library asks the host itself.
pub(crate) fn of_host() -> Vec<SocketAddr> {
    let named: Vec<SocketAddr> = sockets(&read(MACHINE)).collect();
    if named.is_empty() {
        vec![(Ipv4Addr::LOCALHOST, PORT).into()]
    } else {
        named
    }
}

/// Returns the domains that a `resolv.conf` puts behind short names. Its last such line counts.
pub(crate) fn search_domains(text: &str) -> impl Iterator<Item = &str> {
    let mut lines = text.lines().rev().map(str::split_whitespace);
    let line = lines
        .find_map(|mut words| matches!(words.next(), Some("search" | "domain")).then_some(words));
    line.into_iter().flatten()
}

/// Returns the `resolv.conf` of a container that reaches this host at `gateway`.
pub(crate) fn resolv_conf(gateway: Ipv4Addr) -> String {
    choose(&read(MACHINE), &read(RESOLVED), gateway)
}

/// Returns the server on loopback for which the bridge's address stands; `None` when containers need it not.
pub(crate) fn on_loopback() -> Option<Ipv4Addr> {
    behind_gateway(&read(MACHINE), &read(RESOLVED))
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

fn choose(machine: &str, resolved: &str, gateway: Ipv4Addr) -> String {
    let text = reachable(machine);
    if servers(&text).next().is_some() {
        return text;
    }
    let fallback = reachable(resolved);
    if servers(&fallback).next().is_some() {
        return fallback;
    }
    match behind_gateway(machine, resolved) {
        Some(_) => format!("{text}nameserver {gateway}\n"),
        None => text,
    }
}

fn behind_gateway(machine: &str, resolved: &str) -> Option<Ipv4Addr> {
    let mut others = servers(machine).chain(servers(resolved));
    if others.any(|server| !server.is_loopback()) {
        return None;
    }
    servers(machine).find_map(|server| match server {
        IpAddr::V4(server) => Some(server),
        IpAddr::V6(_) => None,
    })
}

/// Returns the lines that make sense in a container.
fn reachable(text: &str) -> String {
    let lines = text.lines().filter(|line| {
        let mut server = servers(line);
        !server.next().is_some_and(|server| server.is_loopback())
    });
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn servers(text: &str) -> impl Iterator<Item = IpAddr> {
    sockets(text).map(|server| server.ip())
}

/// Reads as the C library does: anything may follow an address, and one of IPv6 may name its interface.
fn sockets(text: &str) -> impl Iterator<Item = SocketAddr> {
    text.lines().filter_map(|line| {
        let word = line
            .trim()
            .strip_prefix("nameserver")?
            .split_whitespace()
            .next()?;
        let (address, interface) = word.split_once('%').unwrap_or((word, "0"));
        let mut server = SocketAddr::new(address.parse().ok()?, PORT);
        if let SocketAddr::V6(server) = &mut server {
            server.set_scope_id(
                interface
                    .parse()
                    .ok()
                    .or_else(|| if_nametoindex(interface).ok())?,
            );
        }
        Some(server)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_may_have_a_comment_or_an_interface() {
        let text = "nameserver 10.0.0.2 # office\r\nnameserver fe80::1%lo\n";
        let found: Vec<_> = sockets(text).map(|one| one.to_string()).collect();
        assert_eq!(found, ["10.0.0.2:53", "[fe80::1%1]:53"]);
    }

    const GATEWAY: Ipv4Addr = Ipv4Addr::new(172, 28, 0, 1);

    fn chosen(machine: &str, resolved: &str) -> String {
        choose(machine, resolved, GATEWAY)
    }

    #[test]
    fn a_server_on_loopback_is_left_out() {
        let machine = "search x\nnameserver 127.0.0.1\nnameserver 10.0.0.1\n";
        assert_eq!(chosen(machine, ""), "search x\nnameserver 10.0.0.1\n");
        assert_eq!(behind_gateway(machine, ""), None);
    }

    #[test]
    fn the_servers_behind_a_stub_are_used() {
        let (machine, resolved) = ("nameserver 127.0.0.53\n", "nameserver 10.0.0.2\n");
        assert_eq!(chosen(machine, resolved), resolved);
        assert_eq!(behind_gateway(machine, resolved), None);
    }

    #[test]
    fn the_bridge_stands_for_a_server_on_loopback_that_is_the_only_one() {
        let machine = "search x\nnameserver ::1\nnameserver 127.0.0.1\n";
        assert_eq!(chosen(machine, ""), "search x\nnameserver 172.28.0.1\n");
        let server = Some(Ipv4Addr::LOCALHOST);
        assert_eq!(behind_gateway(machine, ""), server);
    }

    #[test]
    fn a_machine_without_servers_gives_none() {
        assert_eq!(chosen("options ndots:1\n", ""), "options ndots:1\n");
    }
}
