//! Removes a host's tasks from DNS answers when its probes stop arriving.
//!
//! The control plane also does this, but slowly if its leader was on that host, and never if only this host has lost
//! connectivity to it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_client::proto::agent::{NetworkView, Records, Transport};

use super::topology::Topology;

/// Returns a view whose names omit the silent hosts. Ignores hosts without a link, whose missing probes prove
/// nothing.
pub(super) fn avoiding(
    view: &NetworkView,
    topology: &Topology,
    silent: &BTreeSet<String>,
) -> NetworkView {
    let peers: Vec<_> = topology
        .peers
        .iter()
        .filter(|peer| peer.transport != Transport::None && silent.contains(&peer.id))
        .collect();
    let is_silent = |address: Ipv4Addr| {
        peers
            .iter()
            .any(|peer| peer.address == address || peer.host.subnet.contains(&address))
    };
    let mut view = view.clone();
    if let Some(names) = view.names.as_mut().filter(|_| !peers.is_empty()) {
        for records in names
            .aliases
            .iter_mut()
            .map(|scope| &mut scope.records)
            .chain([&mut names.records])
        {
            leave_out(records, |address| is_silent((*address).into()));
        }
    }
    let forwards = view.forwards.iter_mut().map(|forward| &mut forward.targets);
    for targets in view
        .virtual_addresses
        .iter_mut()
        .map(|entry| &mut entry.targets)
        .chain(forwards)
    {
        remove_unless_all(targets, |address| is_silent((*address).into()));
    }
    view
}

fn leave_out(records: &mut BTreeMap<String, Records>, is_silent: impl Fn(&u32) -> bool) {
    let targets = records
        .iter()
        .filter(|(_, record)| record.addresses.iter().all(&is_silent));
    let targets: BTreeSet<_> = targets.map(|(name, _)| name.clone()).collect();
    for one in records.values_mut() {
        remove_unless_all(&mut one.addresses, &is_silent);
        remove_unless_all(&mut one.services, |service| {
            targets.contains(&service.target)
        });
    }
}

/// Never removes every answer: only the agents may be down, and an empty answer is useless.
fn remove_unless_all<T>(answers: &mut Vec<T>, is_silent: impl Fn(&T) -> bool) {
    if !answers.iter().all(&is_silent) {
        answers.retain(|answer| !is_silent(answer));
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::agent::ServiceRecord;

    use super::*;

    fn records(addresses: &[u32], targets: &[&str]) -> Records {
        let services = targets.iter().map(|target| ServiceRecord {
            target: (*target).to_owned(),
            port: 80,
        });
        Records {
            addresses: addresses.to_vec(),
            services: services.collect(),
        }
    }

    #[test]
    fn a_silent_task_leaves_the_answers_that_have_another() {
        let all = [
            ("db", records(&[1, 2], &["one", "two"])),
            ("one", records(&[1], &[])),
            ("two", records(&[2], &[])),
        ];
        let mut all = all.map(|(name, records)| (name.to_owned(), records)).into();
        leave_out(&mut all, |address| *address == 2);
        assert_eq!(
            (&all["db"], &all["two"]),
            (&records(&[1], &["one"]), &records(&[2], &[]))
        );
    }
}
