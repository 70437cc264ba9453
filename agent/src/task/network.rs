//! The network namespace that a task's containers share in `awsvpc` mode.
//!
//! The first container owns the namespace, even if it has stopped or never ran. The namespace is named after that
//! container and removed with it, so the runtime and the records treat containers alike in all modes.

use std::net::Ipv4Addr;

use roadstead_client::proto::ecs::HostEntry;

use super::{Attachment, NetworkMode, Phase, Task};
use crate::task::ContainerId;

impl Task {
    /// Returns a container's network mode: the task's, unless the container disables networking.
    #[must_use]
    pub(crate) fn network_mode(&self, container: usize) -> NetworkMode {
        match self.containers[container].definition.disable_networking {
            Some(true) => NetworkMode::None,
            Some(false) | None => self.definition.network_mode,
        }
    }

    /// Returns a container's extra `/etc/hosts` entries, from its definition and its links.
    #[must_use]
    pub(crate) fn hosts(&self, container: usize) -> Vec<HostEntry> {
        let definition = &self.containers[container].definition;
        let links = definition.links.iter().filter_map(|link| {
            let (name, alias) = link.split_once(':').unwrap_or((link, link));
            let linked = self
                .containers
                .iter()
                .find(|container| container.name() == name)?;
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

    /// Returns the containers' shared address in `awsvpc` mode, once one of them has been launched.
    #[must_use]
    pub(crate) fn address(&self) -> Option<Ipv4Addr> {
        if self.definition.network_mode != NetworkMode::Awsvpc {
            return None;
        }
        let networks = self.containers.iter().filter_map(|c| c.network.as_ref());
        networks.filter_map(|network| network.address).next()
    }

    /// Returns the owner of a container's network namespace: the first container in `awsvpc` mode, otherwise the
    /// container itself.
    #[must_use]
    pub(crate) fn namespace(&self, container: usize) -> ContainerId {
        match self.network_mode(container) {
            NetworkMode::Awsvpc => self.container_id(0),
            NetworkMode::Bridge | NetworkMode::Host | NetworkMode::None => {
                self.container_id(container)
            }
        }
    }

    /// Returns whether a container joins a network namespace in which another container has already started.
    #[must_use]
    pub(crate) fn joins(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut others = others.filter(|(index, _)| *index != container);
        self.network_mode(container) == NetworkMode::Awsvpc
            && others.any(|(_, other)| other.started_at != 0)
    }

    /// Returns the attachment to release with a container. The first container also releases the shared network, even
    /// if it was never launched.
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

    /// Returns whether other containers still need a stopped container's namespace. The first container is released
    /// last.
    #[must_use]
    pub(crate) fn is_held(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut others = others.filter(|(index, _)| *index != container);
        self.definition.network_mode == NetworkMode::Awsvpc
            && container == 0
            && others.any(|(_, other)| other.phase < Phase::Released)
    }
}
