//! Chooses the DNS servers for containers.
//!
//! Containers in the task network use the agent's resolver, which forwards to the host's servers. Other containers
//! query those servers directly. Containers cannot reach a server on loopback. If the host has no other server, they
//! use the bridge's address, and the firewall forwards their queries.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::net::if_::if_nametoindex;

pub(crate) const PORT: u16 = 53;
const MACHINE: &str = "/etc/resolv.conf";
/// Lists the upstream servers of systemd-resolved's stub on 127.0.0.53.
const RESOLVED: &str = "/run/systemd/resolve/resolv.conf";

/// The agent's resolver, as configured in containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Resolver {
    pub(crate) address: Ipv4Addr,
}

/// Returns the host's DNS servers. Defaults to localhost, as libc does.
pub(crate) fn of_host() -> Vec<SocketAddr> {
    let named: Vec<SocketAddr> = sockets(&read(MACHINE)).collect();
    if named.is_empty() {
        vec![(Ipv4Addr::LOCALHOST, PORT).into()]
    } else {
        named
    }
}

/// Returns the search domains of a `resolv.conf`. The last `search` or `domain` line wins.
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

/// Returns the loopback DNS server to which the bridge's address forwards, or `None` if containers do not need it.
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

/// Removes the `nameserver` lines with loopback addresses.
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

/// Parses `nameserver` lines as libc does: trailing text is ignored, and an IPv6 address may name an interface.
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
        let found: Vec<_> = sockets(text).map(|socket| socket.to_string()).collect();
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
