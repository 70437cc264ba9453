//! Task address allocation. Addresses are assigned at placement, so security groups know them before tasks send
//! traffic.

use std::net::Ipv4Addr;

use super::{Host, Subnet};
use crate::Timestamp;

impl Host {
    /// Allocates addresses round-robin to delay reuse.
    pub(crate) fn assign(&mut self, subnet: Subnet, at: Timestamp) -> Option<Ipv4Addr> {
        let over = self
            .taken
            .iter()
            .filter(|(_, until)| until.is_some_and(|until| until <= at));
        for address in over.map(|(address, _)| *address).collect::<Vec<_>>() {
            self.taken.remove(&address);
        }
        let later = subnet
            .task_addresses()
            .filter(|address| Some(*address) > self.last_assigned);
        let address = later
            .chain(subnet.task_addresses())
            .find(|address| !self.taken.contains_key(address))?;
        self.taken.insert(address, None);
        self.last_assigned = Some(address);
        Some(address)
    }
}
