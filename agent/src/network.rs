//! Container networking for the `bridge` and `awsvpc` modes: one bridge, a veth pair and a namespace per container or
//! task, and an nftables map element per host port.
//!
//! Uses netlink directly, because CNI plugins take longer than starting the container. Resources
//! are named after the agent or the container, which makes attaching and detaching idempotent.
//!
//! A task with an address in the task network is routed by the host instead of bridged. See `task_network`.

pub(crate) mod docker_resolver;
mod firewall;
pub(crate) mod flows;
mod link;
mod mtu;
pub(crate) mod name_servers;
pub(crate) mod names;
pub(crate) mod namespace;
mod netlink;
pub(crate) mod peers;
pub(crate) mod program;
pub(crate) mod resolver;
pub(crate) mod sockets;
mod task_network;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use roadstead_client::with_causes;
use tracing::warn;

use crate::config::Config;
use crate::file::{FileError, failed, if_exists};
use crate::subnet::Subnet;
use crate::task::{Attachment, ContainerId, Protocol};
use firewall::Firewall;
use link::Links;
use task_network::Interfaces;
pub(crate) use task_network::{TaskNetwork, Views};

/// The address of Amazon ECS's task metadata endpoint.
pub(crate) const TASK_ENDPOINT: Ipv4Addr = Ipv4Addr::new(169, 254, 170, 2);
/// The same port that Amazon ECS listens on. Containers connect to port 80.
pub(crate) const TASK_ENDPOINT_PORT: u16 = 51679;

/// An error configuring the network.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    #[error("cannot {operation}")]
    Netlink {
        operation: &'static str,
        #[source]
        cause: rtnetlink::Error,
    },
    #[error("cannot open a netlink socket")]
    Socket(#[source] io::Error),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("cannot run {0}; is it installed?")]
    Run(&'static str, #[source] io::Error),
    #[error("{0} refused: {1}")]
    Refused(&'static str, String),
    #[error("{0} did not answer in time")]
    Silent(&'static str),
    #[error("cannot {0}")]
    System(&'static str, #[source] io::Error),
    #[error(
        "the security groups of address {0} are not in force on this host; `ctl status` says why"
    )]
    Unguarded(Ipv4Addr),
    #[error("cannot parse the output of nft")]
    NftListing(#[source] serde_json::Error),
    #[error("interface {0} does not exist")]
    NoInterface(String),
}

/// The bridge network of one agent.
#[derive(Debug)]
pub(crate) struct Network {
    bridge: String,
    subnet: Subnet,
    dynamic_ports: RangeInclusive<u16>,
    namespaces: PathBuf,
    links: Links,
    firewall: Firewall,
    interfaces: Interfaces,
    resolver: resolver::Files,
    pub(crate) views: Arc<Views>,
}

impl Network {
    /// Creates a handle to the agent's network without changing the host.
    ///
    /// # Errors
    /// Fails if a netlink socket cannot be opened.
    pub(crate) fn new(config: &Config) -> Result<Self, NetworkError> {
        Ok(Self {
            bridge: config.bridge(),
            subnet: config.subnet.unwrap_or_default(),
            dynamic_ports: config.dynamic_ports.clone(),
            namespaces: config.run_dir().join("netns"),
            links: Links::new()?,
            firewall: Firewall::new(config),
            interfaces: Interfaces::for_agent(&config.name),
            resolver: resolver::Files(config.run_dir().join("network")),
            views: Arc::default(),
        })
    }

    /// Ensures that the bridge and firewall rules exist, with host ports for exactly these containers. Removes the
    /// namespaces of all other containers.
    ///
    /// # Errors
    /// Fails if the kernel rejects a change.
    pub(crate) async fn restore(
        &self,
        attached: &BTreeMap<ContainerId, Attachment>,
    ) -> Result<(), NetworkError> {
        let subnets = self.links.bridge(&self.bridge, self.subnet).await?;
        // Otherwise a container could advertise itself as this host's router.
        namespace::ignore_router_advertisements(&self.bridge)?;
        self.firewall.restore(subnets, attached.values()).await?;
        write("/proc/sys/net/ipv4/ip_forward", "1")?;
        // Makes host ports reachable on 127.0.0.1. The firewall, installed above, prevents containers from using this
        // to reach the host's loopback addresses.
        let localnet = format!("/proc/sys/net/ipv4/conf/{}/route_localnet", self.bridge);
        write(&localnet, "1")?;
        for name in self.namespace_names()? {
            match ContainerId::parse(&name).filter(|id| attached.contains_key(id)) {
                Some(id) => {
                    let host_end = link::host_end(&self.bridge, &id);
                    self.links.reflect(&host_end).await?;
                }
                None => self.remove_namespace(&name).await,
            }
        }
        Ok(())
    }

    /// Repairs the agent's rules whenever another program changes the host's firewall.
    ///
    /// # Errors
    /// Fails if change notifications cannot be received from the kernel.
    pub(crate) async fn keep(&self) -> Result<(), NetworkError> {
        self.firewall.keep().await
    }

    /// Returns the address at which containers reach this host.
    #[must_use]
    pub(crate) fn gateway(&self) -> Ipv4Addr {
        self.subnet.gateway()
    }

    /// Returns the mount point of a container's network namespace.
    #[must_use]
    pub(crate) fn path(&self, id: &ContainerId) -> PathBuf {
        self.namespaces.join(id.to_string())
    }

    /// Creates a container's namespace, assigns its address and opens its host ports. For a task in the task network,
    /// `gateway` is the host's address in that network.
    ///
    /// # Errors
    /// Fails if the kernel rejects a change. Call `detach` to clean up.
    pub(crate) async fn attach(
        &self,
        id: &ContainerId,
        address: Ipv4Addr,
        gateway: Option<Ipv4Addr>,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        let path = self.path(id);
        if path.exists() {
            // Left over from an interrupted launch.
            self.detach(id, attachment).await?;
        }
        let (namespace, ()) = tokio::try_join!(namespace::create(&path), async {
            self.firewall
                .forward_dns(name_servers::on_loopback())
                .await?;
            self.firewall.open(address, &attachment.bindings).await
        })?;
        if let Some(gateway) = gateway {
            let host_end = self.interfaces.of_task(id);
            let mtu = self.links.default_route_mtu().await;
            return self
                .links
                .route_to(
                    &host_end,
                    &namespace,
                    &[address],
                    (gateway, address.into()),
                    mtu,
                )
                .await;
        }
        let host_end = link::host_end(&self.bridge, id);
        self.links
            .connect(&self.bridge, &host_end, &namespace, address, self.subnet)
            .await
    }

    /// Opens the host ports of a container that shares a namespace.
    ///
    /// # Errors
    /// Fails if the kernel rejects a port.
    pub(crate) async fn join(
        &self,
        address: Ipv4Addr,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        self.firewall.open(address, &attachment.bindings).await
    }

    /// Closes a container's host ports and removes its namespace. Idempotent.
    ///
    /// # Errors
    /// Fails if the kernel rejects a change.
    pub(crate) async fn detach(
        &self,
        id: &ContainerId,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        // Close the ports first, so that clients get "connection refused" instead of a timeout.
        self.firewall.close(&attachment.bindings).await?;
        self.disconnect(id).await?;
        namespace::remove(&self.path(id))
    }

    /// Removes all of the agent's network resources.
    ///
    /// # Errors
    /// Fails if the kernel rejects a change.
    pub(crate) async fn remove(&self) -> Result<(), NetworkError> {
        self.firewall.remove().await?;
        task_network::remove(self).await?;
        for name in self.namespace_names()? {
            self.remove_namespace(&name).await;
        }
        self.links.delete(&self.bridge).await
    }

    async fn disconnect(&self, id: &ContainerId) -> Result<(), NetworkError> {
        self.links.delete(&link::host_end(&self.bridge, id)).await?;
        self.links.delete(&self.interfaces.of_task(id)).await
    }

    async fn remove_namespace(&self, name: &str) {
        if let Some(id) = ContainerId::parse(name)
            && let Err(error) = self.disconnect(&id).await
        {
            warn!(
                container = name,
                error = with_causes(&error),
                "cannot remove an interface"
            );
        }
        if let Err(error) = namespace::remove(&self.namespaces.join(name)) {
            warn!(
                container = name,
                error = with_causes(&error),
                "cannot remove a network namespace"
            );
        }
    }

    fn namespace_names(&self) -> Result<Vec<String>, NetworkError> {
        let error = failed("read", &self.namespaces);
        let entries = if_exists(std::fs::read_dir(&self.namespaces)).map_err(&error)?;
        let mut names = Vec::new();
        for entry in entries.into_iter().flatten() {
            names.push(entry.map_err(&error)?.file_name().display().to_string());
        }
        Ok(names)
    }
}

/// Returns whether a port can be bound on this host.
#[must_use]
pub(crate) fn is_free(protocol: Protocol, port: u16) -> bool {
    let any = (Ipv4Addr::UNSPECIFIED, port);
    match protocol {
        Protocol::Tcp => TcpListener::bind(any).is_ok(),
        Protocol::Udp => UdpSocket::bind(any).is_ok(),
    }
}

fn write(path: &str, text: &str) -> Result<(), NetworkError> {
    Ok(std::fs::write(path, text).map_err(failed("write", Path::new(path)))?)
}
