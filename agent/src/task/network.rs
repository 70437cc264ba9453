//! The network that the containers of a task share in mode `awsvpc`.
//!
//! The first container holds it, whether it runs, has ended or never ran: the namespace has its name, and goes
//! with it. So a container is the same to runtime and records in all modes.

use std::net::Ipv4Addr;

use roadstead_client::proto::ecs::HostEntry;

use super::{Attachment, NetworkMode, Phase, Task};
use crate::runtime::ContainerId;

impl Task {
    /// Returns how a container reaches the network: as its task does, unless it has none.
    #[must_use]
    pub(crate) fn network_mode(&self, container: usize) -> NetworkMode {
        match self.containers[container].definition.disable_networking {
            Some(true) => NetworkMode::None,
            Some(false) | None => self.definition.network_mode,
        }
    }

    /// Returns the names of others that a container knows: those of its definition, and its links.
    #[must_use]
    pub(crate) fn hosts(&self, container: usize) -> Vec<HostEntry> {
        let definition = &self.containers[container].definition;
        let links = definition.links.iter().filter_map(|link| {
            let (name, alias) = link.split_once(':').unwrap_or((link, link));
            let linked = self.containers.iter().find(|one| one.name() == name)?;
            let address = linked.network.as_ref()?.address?;
            let names = if name == alias {
                name.to_owned()
            } else {
                format!("{alias} {name}")
            };
            Some(HostEntry {
                hostname: Some(names),
                ip_address: Some(address.to_string()),
            })
        });
        let own_names = definition
            .roadstead
            .iter()
            .flat_map(|extensions| &extensions.own_names);
        let own = own_names.filter_map(|name| {
            Some(HostEntry {
                hostname: Some(name.clone()),
                ip_address: Some(self.address()?.to_string()),
            })
        });
        definition
            .extra_hosts
            .iter()
            .cloned()
            .chain(links)
            .chain(own)
            .collect()
    }

    /// Returns the address that all containers share, in network mode `awsvpc` once the first was launched.
    #[must_use]
    pub(crate) fn address(&self) -> Option<Ipv4Addr> {
        if self.definition.network_mode != NetworkMode::Awsvpc {
            return None;
        }
        let networks = self.containers.iter().filter_map(|c| c.network.as_ref());
        networks.filter_map(|network| network.address).next()
    }

    /// Returns whose network namespace a container lives in: its own, or the first one's where all share it.
    #[must_use]
    pub(crate) fn namespace(&self, container: usize) -> ContainerId {
        match self.network_mode(container) {
            NetworkMode::Awsvpc => self.container_id(0),
            NetworkMode::Bridge | NetworkMode::Host | NetworkMode::None => {
                self.container_id(container)
            }
        }
    }

    /// Tells whether a container is launched into a network namespace that another one has begun in.
    #[must_use]
    pub(crate) fn joins(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut others = others.filter(|(index, _)| *index != container);
        self.network_mode(container) == NetworkMode::Awsvpc
            && others.any(|(_, other)| other.started_at != 0)
    }

    /// Returns what a container gives back at its end. With the first one goes the network that all share, also if
    /// it was never launched itself.
    #[must_use]
    pub(crate) fn attachment(&self, container: usize) -> Attachment {
        let mut attachment = self.containers[container]
            .network
            .clone()
            .unwrap_or_default();
        if self.namespace(container) == self.container_id(container) {
            attachment.address = attachment.address.or(self.address());
        }
        attachment
    }

    /// Tells whether others still need what a stopped container holds: the first one is the last to go.
    #[must_use]
    pub(crate) fn is_held(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut others = others.filter(|(index, _)| *index != container);
        self.definition.network_mode == NetworkMode::Awsvpc
            && container == 0
            && others.any(|(_, other)| other.phase < Phase::Released)
    }
}
