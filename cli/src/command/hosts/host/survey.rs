//! Inspects the hosts and the network between them, without changing anything.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use anyhow::Context as _;
use futures_util::{StreamExt as _, stream};
use roadstead_base::error::Error;
use roadstead_client::Endpoint;

use super::facts::Facts;
use super::ssh::Ssh;
use super::{Host, Options, Role, Target};

const CONCURRENT_PROBES: usize = 5;

/// Returns the hosts, without roles. Connects to one at a time, because `ssh` may ask the user to confirm a host key.
pub(super) async fn inspect(options: &Options) -> Result<Vec<Host>, Error> {
    let mut addresses = BTreeMap::new();
    for (name, address) in &options.addresses {
        if addresses
            .insert(options.position("--address", name)?, *address)
            .is_some()
        {
            return Err(Error::InvalidInput(format!("--address names {name} twice")));
        }
    }
    let (mut hosts, mut problems) = (Vec::new(), Vec::new());
    for (index, destination) in options.hosts.iter().enumerate() {
        eprintln!("{destination}: checking requirements");
        match inspect_host(destination, addresses.get(&index).copied(), options).await {
            Ok(host) => hosts.push(host),
            Err(error) => problems.push(format!("{destination}: {error:#}")),
        }
    }
    reject(&problems)?;
    Ok(hosts)
}

async fn inspect_host(
    destination: &str,
    address: Option<Ipv4Addr>,
    options: &Options,
) -> anyhow::Result<Host> {
    let ssh = Ssh::new(destination, options.ssh_config.as_deref()).await?;
    let facts = Facts::inspect(&ssh).await?;
    anyhow::ensure!(
        !facts.missing_commands.iter().any(|name| name == "ip"),
        "the `ip` command is missing; install iproute2"
    );
    let address = address
        .or_else(|| facts.default_address())
        .with_context(|| {
            format!("cannot choose an IPv4 address; pass --address {destination}=ADDRESS")
        })?;
    Ok(Host {
        ssh,
        facts,
        address,
        roles: BTreeSet::new(),
        is_first: false,
    })
}

/// Returns a problem for each server that a host cannot reach.
pub(super) async fn check_network(hosts: &[Host], target: &Target) -> Vec<String> {
    // These may not be listening yet, so a refused connection counts as reachable.
    let planned = hosts
        .iter()
        .filter(|host| host.roles.contains(&Role::Server));
    let planned = BTreeSet::from_iter(planned.map(Host::endpoint));
    let servers = BTreeSet::from_iter(planned.iter().chain(&target.servers));
    let mut call = vec!["probe".to_owned()];
    for server in &servers {
        if let (Endpoint::Tls { port, .. }, Some(name)) = (server, server.host()) {
            call.extend([name.to_owned(), port.to_string()]);
        }
    }
    let probes = stream::iter(hosts).map(|host| host.ssh.query(&call, "probe"));
    let results: Vec<_> = probes.buffered(CONCURRENT_PROBES).collect().await;
    let mut problems = Vec::new();
    for (host, result) in hosts.iter().zip(results) {
        let states = result.unwrap_or_else(|error| {
            problems.push(host.message(&format!("{error:#}")));
            Vec::new()
        });
        for (server, state) in servers.iter().zip(states) {
            if state == "blocked" || (state == "closed" && !planned.contains(*server)) {
                problems.push(host.message(&format!(
                    "it cannot reach {server}; allow that TCP port in the server's firewall or security group, or choose another network with --address"
                )));
            }
        }
    }
    problems
}

/// Fails if there are problems, and lists all of them.
pub(super) fn reject(problems: &[String]) -> Result<(), Error> {
    if problems.is_empty() {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "the requirements are not met, so no host was changed:\n  {}",
        problems.join("\n  ")
    )))
}
