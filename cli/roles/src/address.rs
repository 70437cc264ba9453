//! Detects that the host has lost a role's configured address, and finds the address that replaced it.
//!
//! The data directory records which interface had the address. An address that no interface ever had, as behind NAT, is never
//! reported as lost.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use roadstead_agent::Config;
use roadstead_base::config;
use serde::{Deserialize, Serialize};
use tracing::{debug, warn};

const RECORD: &str = "address.toml";
const MAX_OTHERS: usize = 256;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    interface: String,
    address: IpAddr,
    /// Addresses that the interface had at the same time, such as floating or public ones. They never replace `address`.
    others: BTreeSet<IpAddr>,
}

#[derive(Debug)]
struct Assignment {
    interface: String,
    address: IpAddr,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum State {
    Unchanged,
    /// The interface now has exactly one new address.
    Replaced(IpAddr),
    /// The interface has no new address, or several.
    Lost,
}

#[derive(Debug)]
pub(super) struct AddressWatch {
    record: PathBuf,
    pub(super) configured: IpAddr,
}

impl AddressWatch {
    pub(super) fn new(data_dir: &Path, configured: IpAddr) -> Self {
        Self {
            record: data_dir.join(RECORD),
            configured,
        }
    }

    /// Also gives the agent the address that has replaced its configured one.
    pub(super) fn for_agent(config: &mut Config) -> Self {
        let watch = Self::new(&config.data_dir, config.address);
        if let Some(new) = watch
            .agent_address(config)
            .filter(|new| *new != watch.configured)
        {
            warn!(configured = %watch.configured, %new, "the host's address has changed; using the new address");
            config.address = new;
        }
        watch
    }

    /// Returns the address that an agent should use, or `None` if the operator must choose it.
    pub(super) fn agent_address(&self, config: &Config) -> Option<IpAddr> {
        match self.state() {
            State::Unchanged => Some(self.configured),
            // `publish_addresses` restricts access, so the agent does not extend it.
            State::Replaced(new) => config.publish_addresses.is_empty().then_some(new),
            State::Lost => None,
        }
    }

    pub(super) fn state(&self) -> State {
        let Some(known) = self.known() else {
            return State::Unchanged;
        };
        assignments().map_or(State::Lost, |current| compare(&known, &current))
    }

    /// Records the interface that has the configured address, if one does.
    pub(super) fn remember(&self) {
        if self.configured.is_loopback() || self.configured.is_unspecified() {
            return;
        }
        let known = self.known();
        let record =
            assignments().and_then(|current| observe(self.configured, known.as_ref(), &current));
        if let Some(record) = record.filter(|record| known.as_ref() != Some(record))
            && let Err(error) = config::write_file(&self.record, &record)
        {
            debug!(%error, "cannot record the host's addresses");
        }
    }

    fn known(&self) -> Option<Record> {
        let known: Record = config::read_file(&self.record).ok()?;
        (known.address == self.configured).then_some(known)
    }
}

fn assignments() -> Option<Vec<Assignment>> {
    let assignments = nix::ifaddrs::getifaddrs().ok()?.filter_map(|entry| {
        let socket = entry.address?;
        let address = match socket.as_sockaddr_in() {
            Some(v4) => IpAddr::V4(v4.ip()),
            None => IpAddr::V6(socket.as_sockaddr_in6()?.ip()),
        };
        Some(Assignment {
            interface: entry.interface_name,
            address,
        })
    });
    Some(assignments.collect())
}

fn observe(address: IpAddr, known: Option<&Record>, current: &[Assignment]) -> Option<Record> {
    let own = current
        .iter()
        .find(|assignment| assignment.address == address)?;
    let beside = current
        .iter()
        .filter(|other| other.interface == own.interface && other.address != address);
    let mut others = BTreeSet::from_iter(beside.map(|other| other.address));
    others.extend(
        known
            .into_iter()
            .flat_map(|known| &known.others)
            .take(MAX_OTHERS),
    );
    Some(Record {
        interface: own.interface.clone(),
        address,
        others,
    })
}

fn compare(known: &Record, current: &[Assignment]) -> State {
    if current
        .iter()
        .any(|assignment| assignment.address == known.address)
    {
        return State::Unchanged;
    }
    let mut candidates = current.iter().filter(|assignment| {
        let is_usable = match assignment.address {
            IpAddr::V4(address) => known.address.is_ipv4() && !address.is_link_local(),
            IpAddr::V6(address) => known.address.is_ipv6() && !address.is_unicast_link_local(),
        };
        is_usable
            && !assignment.address.is_loopback()
            && assignment.interface == known.interface
            && !known.others.contains(&assignment.address)
    });
    match (candidates.next(), candidates.next()) {
        (Some(only), None) => State::Replaced(only.address),
        _ => State::Lost,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assignment(text: &str) -> Assignment {
        let (interface, address) = text.split_once('=').unwrap();
        Assignment {
            interface: interface.to_owned(),
            address: address.parse().unwrap(),
        }
    }

    fn record(text: &str) -> Record {
        let current = Vec::from_iter(text.split(' ').map(assignment));
        observe(current[0].address, None, &current).unwrap()
    }

    #[test]
    fn only_an_unambiguous_address_on_the_same_interface_is_a_replacement() {
        let replaced = State::Replaced([10, 0, 0, 2].into());
        for (current, expected) in [
            ("eth0=10.0.0.2 br0=10.0.0.1", State::Unchanged),
            ("eth0=10.0.0.2 eth0=fd00::2 eth1=10.1.0.2", replaced),
            ("eth0=10.0.0.2 eth0=10.0.0.3", State::Lost),
            ("eth0=10.0.0.99", State::Lost),
            ("eth0=10.0.0.99 eth0=10.0.0.2", replaced),
            ("eth0=169.254.3.4 eth1=10.1.0.2", State::Lost),
        ] {
            let assignments = Vec::from_iter(current.split(' ').map(assignment));
            assert_eq!(
                compare(&record("eth0=10.0.0.1 eth0=10.0.0.99"), &assignments),
                expected,
                "{current}"
            );
        }
    }

    #[test]
    fn an_address_is_lost_only_if_the_host_once_had_it() {
        let directory = tempfile::tempdir().unwrap();
        let watch = AddressWatch::new(directory.path(), [203, 0, 113, 7].into());
        watch.remember();
        assert_eq!(watch.state(), State::Unchanged);
        config::write_file(&watch.record, &record("gone0=203.0.113.8")).unwrap();
        assert_eq!(watch.state(), State::Unchanged);
        config::write_file(&watch.record, &record("gone0=203.0.113.7")).unwrap();
        assert_eq!(watch.state(), State::Lost);
    }
}
