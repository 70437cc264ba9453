//! Allocates addresses and host ports to containers.
//!
//! Allocations are derived from the task records, so they survive an agent restart. Addresses and dynamic ports are
//! assigned round-robin, which delays reuse until clients have stopped sending to the previous owner.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use roadstead_client::proto::ecs::{HostPort, PortMapping};

use crate::subnet::Subnet;
use crate::task::{Attachment, Binding, NetworkMode, Phase, Protocol, Task};

/// Addresses and ports held by containers that have not been released yet.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Allocations {
    addresses: BTreeSet<Ipv4Addr>,
    ports: BTreeSet<(Protocol, u16)>,
}

impl Allocations {
    /// Collects the allocations of these tasks' containers.
    pub(crate) fn by<'a>(tasks: impl Iterator<Item = &'a Task>) -> Self {
        let mut taken = Self::default();
        for container in tasks.flat_map(|task| &task.containers) {
            let network = container.network.as_ref();
            let Some(network) = network.filter(|_| container.phase < Phase::Released) else {
                continue;
            };
            taken.take(network);
        }
        taken
    }

    /// Adds the allocations of other attachments.
    pub(crate) fn and<'a>(mut self, others: impl Iterator<Item = &'a Attachment>) -> Self {
        others.for_each(|network| self.take(network));
        self
    }

    fn take(&mut self, network: &Attachment) {
        self.addresses.extend(network.address);
        let ports = network.bindings.iter();
        self.ports.extend(ports.map(|b| (b.protocol, b.host_port)));
    }
}

/// An error allocating an address or a host port.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum AllocationError {
    /// Retryable: the port is about to be released.
    #[error("host port {0} belongs to a container that is being removed")]
    Held(u16),
    #[error("host port {0} is already in use on this machine")]
    InUse(u16),
    #[error("port mapping of container port `{0}` with protocol `{1}` is not valid")]
    Invalid(i32, String),
    #[error("every dynamic host port is in use")]
    NoPort,
    #[error("every address of subnet {0} is in use")]
    NoAddress(Subnet),
}

/// An allocator of addresses and host ports.
#[derive(Debug)]
pub(crate) struct Pool {
    subnet: Subnet,
    dynamic_ports: RangeInclusive<u16>,
    reserved_ports: BTreeSet<u16>,
    next_address: u32,
    next_port: u16,
}

impl Pool {
    /// Creates a pool that starts at `seed`, so that a restarted agent does not repeat its earlier allocations.
    #[must_use]
    pub(crate) fn new(
        subnet: Subnet,
        dynamic_ports: RangeInclusive<u16>,
        reserved_ports: &[u16],
        seed: u16,
    ) -> Self {
        let size = u32::from(dynamic_ports.end() - dynamic_ports.start()) + 1;
        let offset = u16::try_from(u32::from(seed) % size).unwrap_or(0);
        Self {
            subnet,
            next_port: dynamic_ports.start() + offset,
            dynamic_ports,
            reserved_ports: reserved_ports.iter().copied().collect(),
            next_address: seed.into(),
        }
    }

    /// Allocates an address and host ports for a container. `shared` is the task's existing address, if any. `is_free`
    /// checks that no other process on the host uses a port.
    ///
    /// # Errors
    /// Fails if a port or an address is unavailable.
    pub(crate) fn attach(
        &mut self,
        mode: NetworkMode,
        mappings: &[PortMapping],
        shared: Option<Ipv4Addr>,
        taken: &Allocations,
        is_free: impl Fn(Protocol, u16) -> bool,
    ) -> Result<Attachment, AllocationError> {
        let mut attachment = Attachment::default();
        if mode == NetworkMode::None {
            return Ok(attachment);
        }
        attachment.bindings = self.bind(mode, mappings, taken, is_free)?;
        attachment.address = match (mode, shared) {
            (NetworkMode::Host | NetworkMode::None, _) => None,
            (NetworkMode::Awsvpc, Some(address)) => Some(address),
            (NetworkMode::Bridge | NetworkMode::Awsvpc, _) => Some(self.address(taken)?),
        };
        Ok(attachment)
    }

    /// Allocates the ports that an `awsvpc` container publishes on its host. They follow the rules of `bridge` mode.
    pub(crate) fn publish(
        &mut self,
        ports: &[HostPort],
        taken: &Allocations,
        is_free: impl Fn(Protocol, u16) -> bool,
    ) -> Result<Vec<Binding>, AllocationError> {
        let mappings = Vec::from_iter(ports.iter().map(|port| PortMapping {
            container_port: port.container_port,
            host_port: port.host_port,
            protocol: port.udp().then(|| "udp".to_owned()),
            ..PortMapping::default()
        }));
        self.bind(NetworkMode::Bridge, &mappings, taken, is_free)
    }

    fn bind(
        &mut self,
        mode: NetworkMode,
        mappings: &[PortMapping],
        taken: &Allocations,
        is_free: impl Fn(Protocol, u16) -> bool,
    ) -> Result<Vec<Binding>, AllocationError> {
        let mut bindings: Vec<Binding> = Vec::new();
        for mapping in mappings {
            let (protocol, container_port, host_port) = parse(mapping)?;
            let host_port = match mode {
                NetworkMode::Host | NetworkMode::None => container_port,
                NetworkMode::Bridge if host_port != 0 => {
                    if taken.ports.contains(&(protocol, host_port)) {
                        return Err(AllocationError::Held(host_port));
                    }
                    if !is_free(protocol, host_port) {
                        return Err(AllocationError::InUse(host_port));
                    }
                    host_port
                }
                // In `awsvpc` mode, a mapping's host port only repeats its container port.
                NetworkMode::Bridge | NetworkMode::Awsvpc => self.dynamic_port(|port| {
                    !taken.ports.contains(&(protocol, port))
                        && !bindings.iter().any(|b| b.host_port == port)
                        && is_free(protocol, port)
                })?,
            };
            bindings.push(Binding {
                protocol,
                container_port,
                host_port,
            });
        }
        Ok(bindings)
    }

    fn address(&mut self, taken: &Allocations) -> Result<Ipv4Addr, AllocationError> {
        for _ in 0..self.subnet.size() {
            let address = self.subnet.address(self.next_address);
            self.next_address = self.next_address.wrapping_add(1);
            if !taken.addresses.contains(&address) {
                return Ok(address);
            }
        }
        Err(AllocationError::NoAddress(self.subnet))
    }

    fn dynamic_port(&mut self, usable: impl Fn(u16) -> bool) -> Result<u16, AllocationError> {
        for _ in self.dynamic_ports.clone() {
            let port = self.next_port;
            self.next_port = if port == *self.dynamic_ports.end() {
                *self.dynamic_ports.start()
            } else {
                port + 1
            };
            if !self.reserved_ports.contains(&port) && usable(port) {
                return Ok(port);
            }
        }
        Err(AllocationError::NoPort)
    }
}

fn parse(mapping: &PortMapping) -> Result<(Protocol, u16, u16), AllocationError> {
    let protocol = match mapping.protocol.as_deref() {
        None | Some("" | "tcp") => Some(Protocol::Tcp),
        Some("udp") => Some(Protocol::Udp),
        Some(_) => None,
    };
    let container_port = mapping.container_port.unwrap_or(0);
    let port = |value| u16::try_from(value).ok();
    let sound = protocol
        .zip(port(container_port).filter(|port| *port != 0))
        .zip(port(mapping.host_port.unwrap_or(0)));
    match sound {
        Some(((protocol, container_port), host_port)) => Ok((protocol, container_port, host_port)),
        None => Err(AllocationError::Invalid(
            container_port,
            mapping.protocol.clone().unwrap_or_default(),
        )),
    }
}

#[cfg(test)]
mod tests;
