//! Generates a container's `hostname`, `hosts` and `resolv.conf` files.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use nix::errno::Errno;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use roadstead_client::proto::ecs::HostEntry;

use crate::file::{FileError, failed};
use crate::network::name_servers::{self, Resolver};

/// The inputs for a container's generated files.
#[derive(Debug)]
pub(super) struct Names<'a> {
    pub(super) hostname: &'a str,
    /// If `None`, the container uses the host's `hosts` and `resolv.conf`.
    pub(super) address: Option<Ipv4Addr>,
    /// The host's address, as seen by a container with its own address.
    pub(super) gateway: Ipv4Addr,
    pub(super) resolver: Option<&'a Resolver>,
    /// The task's cluster, whose services resolve by short name.
    pub(super) cluster: &'a str,
    pub(super) hosts: &'a [HostEntry],
    /// The `hosts` lines for service names.
    pub(super) services: &'a str,
    pub(super) dns_servers: &'a [String],
    pub(super) dns_search_domains: &'a [String],
}

/// Writes the files of a container into its directory.
pub(super) fn write(directory: &Path, names: &Names) -> Result<(), FileError> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let hostname = names.hostname;
    let (mut hosts, resolv_conf) = match names.address {
        Some(address) => (
            format!("127.0.0.1\tlocalhost\n::1\tlocalhost\n{address}\t{hostname}\n"),
            name_servers::resolv_conf(names.gateway),
        ),
        None => (read("/etc/hosts"), read("/etc/resolv.conf")),
    };
    for entry in names.hosts {
        let address = entry
            .ip_address()
            .replace("host-gateway", &names.gateway.to_string());
        let names = entry.hostname.as_deref().unwrap_or_default();
        hosts.push_str(&format!("{address}\t{names}\n"));
    }
    hosts.push_str(names.services);
    let resolv_conf = own_resolv_conf(&resolv_conf, names.dns_servers, names.dns_search_domains);
    let resolv_conf = match names.resolver.filter(|_| names.dns_servers.is_empty()) {
        Some(resolver) => {
            let mut domains: Vec<_> = name_servers::search_domains(&resolv_conf)
                .map(str::to_owned)
                .collect();
            // After the container definition's search domains, and before the host's.
            domains.insert(
                names.dns_search_domains.len().min(domains.len()),
                format!("{}.internal", names.cluster.to_ascii_lowercase()),
            );
            own_resolv_conf(&resolv_conf, &[resolver.address.to_string()], &domains)
        }
        None => resolv_conf,
    };

    fs::create_dir_all(directory).map_err(failed("write", directory))?;
    let files = [
        ("hosts", hosts),
        ("hostname", format!("{hostname}\n")),
        ("resolv.conf", resolv_conf),
    ];
    for (name, text) in files {
        let path = directory.join(name);
        fs::write(&path, text).map_err(failed("write", &path))?;
    }
    Ok(())
}

/// Creates a pipe that is never written or closed, so that reads from stdin block.
pub(super) fn standard_input(directory: &Path) -> Result<String, FileError> {
    let path = directory.join("stdin");
    match mkfifo(&path, Mode::S_IRUSR | Mode::S_IWUSR) {
        Ok(()) | Err(Errno::EEXIST) => Ok(path.display().to_string()),
        Err(errno) => Err(failed("write", &path)(errno.into())),
    }
}

/// Overrides the host's DNS servers and search domains with those given, if any.
fn own_resolv_conf(machine: &str, servers: &[String], domains: &[String]) -> String {
    let replaced = |line: &&str| {
        let word = line.split_whitespace().next().unwrap_or_default();
        match word {
            "nameserver" => !servers.is_empty(),
            "search" | "domain" => !domains.is_empty(),
            _ => false,
        }
    };
    let kept = machine.lines().filter(|line| !replaced(line));
    let mut lines: Vec<String> = kept.map(str::to_owned).collect();
    lines.extend(servers.iter().map(|server| format!("nameserver {server}")));
    if !domains.is_empty() {
        lines.push(format!("search {}", domains.join(" ")));
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_s_servers_and_domains_replace_the_machine_s() {
        let machine = "search x\nnameserver 10.0.0.1\noptions ndots:1\n";
        let own = |servers: &[&str], domains: &[&str]| {
            let owned = |all: &[&str]| {
                all.iter()
                    .map(|text| (*text).to_owned())
                    .collect::<Vec<_>>()
            };
            own_resolv_conf(machine, &owned(servers), &owned(domains))
        };
        assert_eq!(own(&[], &[]), machine);
        assert_eq!(
            own(&["1.1.1.1"], &["a", "b"]),
            "options ndots:1\nnameserver 1.1.1.1\nsearch a b\n"
        );
    }
}
