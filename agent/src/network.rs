//! The network of containers in the modes `bridge` and `awsvpc`: a bridge, a pair of interfaces and a namespace
//! for each container, or for each task, and one map element of nftables for each host port.
//!
//! Netlink and one `nft` per change, no CNI plugins: those cost more than starting the container does.
//! Everything is named after the agent or the container, so attaching again or detaching twice is fine.
//!
//! A task with an address in the task network is not on the bridge: the host routes to it. `task_network` has that part.

pub(crate) mod docker_resolver;
mod firewall;
mod flows;
mod link;
mod mtu;
pub(crate) mod namespace;
pub(crate) mod program;
mod task_network;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use roadstead_client::with_causes;
use tracing::warn;

use crate::config::Config;
use crate::name_servers;
use crate::resolver;
use crate::runtime::ContainerId;
use crate::subnet::Subnet;
use crate::task::{Attachment, Protocol};
use firewall::Firewall;
use link::Links;
pub(crate) use task_network::TaskNetwork;
use task_network::{Interfaces, Views};

/// Why the network is not as it should be.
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
    #[error("cannot {operation} {path}")]
    File {
        operation: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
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
    #[error("cannot read what nft lists")]
    NftListing(#[source] serde_json::Error),
    #[error("interface {0} is not there")]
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
    pub(crate) views: Views,
}

impl Network {
    /// Returns the network of an agent; nothing is changed yet.
    ///
    /// # Errors
    /// Fails when the kernel gives no netlink socket.
    pub(crate) fn new(config: &Config) -> Result<Self, NetworkError> {
        Ok(Self {
            bridge: config.bridge(),
            subnet: config.subnet.unwrap_or_default(),
            dynamic_ports: config.dynamic_ports.clone(),
            namespaces: config.run_dir().join("netns"),
            links: Links::new()?,
            firewall: Firewall::new(config),
            interfaces: Interfaces::of(&config.name),
            resolver: resolver::Files(config.run_dir().join("network")),
            views: Views::default(),
        })
    }

    /// Makes bridge and rules be there, with the ports of exactly these containers, and removes the
    /// namespaces of all others.
    ///
    /// # Errors
    /// Fails when the kernel refuses something.
    pub(crate) async fn restore(
        &self,
        attached: &BTreeMap<ContainerId, Attachment>,
    ) -> Result<(), NetworkError> {
        let subnets = self.links.bridge(&self.bridge, self.subnet).await?;
        // Or a container could make itself this host's router.
        namespace::refuse_routers(&self.bridge)?;
        self.firewall.restore(subnets, attached.values()).await?;
        write("/proc/sys/net/ipv4/ip_forward", "1")?;
        // Lets 127.0.0.1 reach a container's port by a host port. The firewall, which is up, keeps
        // containers from using it the other way.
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

    /// Keeps the rules in force, whatever else changes the firewall of this host.
    ///
    /// # Errors
    /// Fails when the kernel does not tell of changes.
    pub(crate) async fn keep(&self) -> Result<(), NetworkError> {
        self.firewall.keep().await
    }

    /// Returns where containers reach this host.
    #[must_use]
    pub(crate) fn gateway(&self) -> Ipv4Addr {
        self.subnet.gateway()
    }

    /// Returns where a container's namespace is held.
    #[must_use]
    pub(crate) fn path(&self, id: &ContainerId) -> PathBuf {
        self.namespaces.join(id.to_string())
    }

    /// Gives a container a namespace with its address, and opens its host ports. `gateway` is the host's address in the task
    /// network, for a task that is in it.
    ///
    /// # Errors
    /// Fails when the kernel refuses something; `detach` clears what is left.
    pub(crate) async fn attach(
        &self,
        id: &ContainerId,
        address: Ipv4Addr,
        gateway: Option<Ipv4Addr>,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        let path = self.path(id);
        if path.exists() {
            // Left by a launch that was cut short.
            self.detach(id, attachment).await?;
        }
        let (namespace, ()) = tokio::try_join!(namespace::create(&path), async {
            self.firewall
                .pass_on_names(name_servers::on_loopback())
                .await?;
            self.firewall.open(address, &attachment.bindings).await
        })?;
        if let Some(gateway) = gateway {
            let host_end = self.interfaces.of_task(id);
            let mtu = self.links.mtu_of_the_way_out().await;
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

    /// Opens the host ports of a container that lives in a namespace with others.
    ///
    /// # Errors
    /// Fails when the kernel refuses a port.
    pub(crate) async fn join(
        &self,
        address: Ipv4Addr,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        self.firewall.open(address, &attachment.bindings).await
    }

    /// Closes a container's host ports and removes its namespace. Nothing left to do is a success.
    ///
    /// # Errors
    /// Fails when the kernel refuses something.
    pub(crate) async fn detach(
        &self,
        id: &ContainerId,
        attachment: &Attachment,
    ) -> Result<(), NetworkError> {
        // Ports first: a client is then refused, instead of waiting for an address that is gone.
        self.firewall.close(&attachment.bindings).await?;
        self.disconnect(id).await?;
        namespace::remove(&self.path(id))
    }

    /// Removes everything that carries the agent's name.
    ///
    /// # Errors
    /// Fails when the kernel refuses something.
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
                "an interface stays behind"
            );
        }
        if let Err(error) = namespace::remove(&self.namespaces.join(name)) {
            warn!(
                container = name,
                error = with_causes(&error),
                "a network namespace stays behind"
            );
        }
    }

    fn namespace_names(&self) -> Result<Vec<String>, NetworkError> {
        let error = |cause| NetworkError::File {
            operation: "read",
            path: self.namespaces.clone(),
            cause,
        };
        let entries = match std::fs::read_dir(&self.namespaces) {
            Ok(entries) => entries,
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(cause) => return Err(error(cause)),
        };
        entries
            .map(|entry| {
                Ok(entry
                    .map_err(error)?
                    .file_name()
                    .to_string_lossy()
                    .into_owned())
            })
            .collect()
    }
}

/// Tells whether nothing on this machine listens on a port.
#[must_use]
pub(crate) fn is_free(protocol: Protocol, port: u16) -> bool {
    let any = (Ipv4Addr::UNSPECIFIED, port);
    match protocol {
        Protocol::Tcp => TcpListener::bind(any).is_ok(),
        Protocol::Udp => UdpSocket::bind(any).is_ok(),
    }
}

fn write(path: &str, text: &str) -> Result<(), NetworkError> {
    std::fs::write(path, text).map_err(|cause| NetworkError::File {
        operation: "write",
        path: Path::new(path).to_owned(),
        cause,
    })
}
