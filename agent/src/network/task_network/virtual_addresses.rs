//! Sends connections to a service's virtual address, or to the address of a former task, on to one of its tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_client::proto::agent::{NetworkView, VirtualAddress};

use super::interfaces::hash;
use crate::network::firewall::Table;
use crate::network::flows::Targets;

/// The addresses of aliases come from 240.0.0.0/5, which is reserved, and large enough to derive them from the names alone.
const FIRST_ALIAS: Ipv4Addr = Ipv4Addr::new(240, 0, 0, 0);
const ALIAS_BITS: u32 = 27;

/// Gives each Service Connect alias a virtual address. An alias whose address is taken keeps resolving to its tasks.
pub(super) fn assign(view: &mut NetworkView) {
    for scope in view.names.iter_mut().flat_map(|names| &mut names.aliases) {
        // The agent saves the result, and applies it again after a restart.
        if !std::mem::take(&mut scope.needs_virtual_addresses) {
            continue;
        }
        let local = view.tasks.iter().map(|task| task.address);
        let clients = Vec::from_iter(local.filter(|task| scope.clients.contains(task)));
        let mut taken = BTreeSet::new();
        for (name, records) in &mut scope.records {
            let address = FIRST_ALIAS.to_bits() | (hash(name) >> (u64::BITS - ALIAS_BITS)) as u32;
            if !clients.is_empty() && taken.insert(address) {
                view.virtual_addresses.push(VirtualAddress {
                    address,
                    clients: clients.clone(),
                    targets: std::mem::replace(&mut records.addresses, vec![address]),
                    follows_primary: false,
                });
            }
        }
    }
}

/// Adds the chains `to_services`, which translates, and `without_tasks`, which refuses the connections that have no target.
pub(super) fn add(table: &mut Table, view: &NetworkView) {
    let mut redirects = BTreeMap::<_, Vec<_>>::new();
    for redirect in &view.translations {
        redirects
            .entry(redirect.address)
            .or_default()
            .push(redirect);
    }
    let redirects_of = |target: &u32| redirects.get(target).into_iter().flatten();
    let (mut translations, mut refusals) = (Vec::new(), Vec::new());
    for (connection, targets) in destinations(view) {
        // A connection is translated only once, so these rules include the translations of the targets' own ports.
        let ports = targets.iter().flat_map(redirects_of);
        for (udp, port) in BTreeSet::from_iter(ports.map(|redirect| (redirect.udp, redirect.port)))
        {
            let choice = random(targets, &|target| {
                let (address, port) = redirects_of(&target)
                    .find(|redirect| (redirect.udp, redirect.port) == (udp, port))
                    .map_or((target, port), |found| (found.to_address, found.to_port));
                format!("{} . {port}", Ipv4Addr::from_bits(address))
            });
            let protocol = if udp { "udp" } else { "tcp" };
            translations.push(format!(
                "{connection} {protocol} dport {port} dnat ip addr . port to {choice}"
            ));
        }
        if targets.is_empty() {
            refusals.push(format!(
                "{connection} meta l4proto tcp reject with tcp reset\n{connection} reject"
            ));
        } else {
            let choice = random(targets, &|target| Ipv4Addr::from_bits(target).to_string());
            translations.push(format!("{connection} dnat to {choice}"));
        }
    }
    table.chain("to_services", "", &translations.join("\n"));
    table.chain("without_tasks", "", &refusals.join("\n"));
}

/// Returns nftables matches for connections, each with the tasks that take them.
fn destinations(view: &NetworkView) -> impl Iterator<Item = (String, &[u32])> {
    let in_use = view
        .virtual_addresses
        .iter()
        .filter(|entry| !entry.clients.is_empty());
    let services = in_use.map(|entry| {
        let address = Ipv4Addr::from_bits(entry.address);
        (
            format!("ip daddr {address} ip saddr {}", set(&entry.clients)),
            &entry.targets[..],
        )
    });
    let former_tasks = view.forwards.iter().map(|forward| {
        (
            format!(
                "ip daddr {} ip saddr != {}",
                set(&forward.addresses),
                set(&forward.exempt_clients)
            ),
            &forward.targets[..],
        )
    });
    services.chain(former_tasks)
}

fn set(addresses: &[u32]) -> String {
    let addresses = addresses
        .iter()
        .map(|address| Ipv4Addr::from_bits(*address).to_string());
    format!("{{ {} }}", Vec::from_iter(addresses).join(", "))
}

/// Returns the tasks that each virtual or former address leads to.
pub(super) fn targets(view: &NetworkView) -> Targets {
    let services = view
        .virtual_addresses
        .iter()
        .map(|entry| (&entry.address, &entry.targets));
    let former_tasks = view.forwards.iter().flat_map(|forward| {
        forward
            .addresses
            .iter()
            .map(|address| (address, &forward.targets))
    });

    let mut all = Targets::new();
    for (address, targets) in services.chain(former_tasks) {
        all.entry((*address).into())
            .or_default()
            .extend(targets.iter().copied().map(Ipv4Addr::from_bits));
    }
    all
}

/// Returns an nftables expression that chooses the destination of a random target.
fn random(targets: &[u32], destination: &dyn Fn(u32) -> String) -> String {
    let choices = targets.iter().enumerate();
    let choices = choices.map(|(index, target)| format!("{index} : {}", destination(*target)));
    let choices = Vec::from_iter(choices).join(", ");
    format!("numgen random mod {} map {{ {choices} }}", targets.len())
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::agent::{AliasScope, Names, Records, Translation};

    use super::*;

    /// The client 1 is on this host, and the client 2 is not.
    fn view(targets: &[u32]) -> NetworkView {
        let records = Records {
            addresses: targets.to_vec(),
            ..Records::default()
        };
        let scope = AliasScope {
            clients: vec![1, 2],
            records: [("db".to_owned(), records)].into(),
            needs_virtual_addresses: true,
            ..AliasScope::default()
        };
        let mut view = NetworkView {
            names: Some(Names {
                aliases: vec![scope],
                ..Names::default()
            }),
            ..NetworkView::default()
        };
        view.tasks.resize_with(1, Default::default);
        view.tasks[0].address = 1;
        assign(&mut view);
        view
    }

    #[test]
    fn an_alias_keeps_its_address_across_deployments_restarts_and_versions() {
        let address = Ipv4Addr::new(243, 222, 225, 46).to_bits();
        for targets in [vec![7], vec![8, 9], vec![]] {
            let mut view = view(&targets);
            assign(&mut view);
            assert_eq!(
                view.virtual_addresses,
                [VirtualAddress {
                    address,
                    clients: vec![1],
                    targets,
                    follows_primary: false
                }]
            );
            assert_eq!(
                view.names.unwrap().aliases[0].records["db"].addresses,
                [address]
            );
        }
    }

    #[test]
    fn each_target_has_its_own_port() {
        let (mut view, mut table) = (view(&[8, 9]), Table::default());
        view.translations.push(Translation {
            udp: false,
            address: 9,
            port: 80,
            to_address: 9,
            to_port: 8080,
        });
        add(&mut table, &view);
        let rules = format!("{table:?}");
        assert!(
            rules.contains("{ 0 : 0.0.0.8 . 80, 1 : 0.0.0.9 . 8080 }"),
            "{rules}"
        );
    }
}
