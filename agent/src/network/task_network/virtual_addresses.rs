//! Sends connections to a service's virtual address on to one of its tasks.

use std::net::Ipv4Addr;

use roadstead_client::proto::agent::VirtualAddress;

use crate::network::firewall::Table;

/// Adds the chains `to_services`, which translates, and `without_tasks`, which refuses the connections that have no target.
pub(super) fn add(table: &mut Table, addresses: &[VirtualAddress]) {
    let (mut translations, mut refusals) = (Vec::new(), Vec::new());
    for entry in addresses.iter().filter(|entry| !entry.clients.is_empty()) {
        let clients = Vec::from_iter(
            entry
                .clients
                .iter()
                .map(|client| Ipv4Addr::from_bits(*client).to_string()),
        )
        .join(", ");
        let connection = format!(
            "ip daddr {} ip saddr {{ {clients} }}",
            Ipv4Addr::from_bits(entry.address)
        );
        match entry.targets.as_slice() {
            [] => refusals.push(format!(
                "{connection} meta l4proto tcp reject with tcp reset\n{connection} reject"
            )),
            [only] => translations.push(format!(
                "{connection} dnat to {}",
                Ipv4Addr::from_bits(*only)
            )),
            targets => {
                let choices =
                    Vec::from_iter(targets.iter().enumerate().map(|(index, target)| {
                        format!("{index} : {}", Ipv4Addr::from_bits(*target))
                    }));
                translations.push(format!(
                    "{connection} dnat to numgen random mod {} map {{ {} }}",
                    choices.len(),
                    choices.join(", ")
                ));
            }
        }
    }
    table.chain("to_services", "", &translations.join("\n"));
    table.chain("without_tasks", "", &refusals.join("\n"));
}
