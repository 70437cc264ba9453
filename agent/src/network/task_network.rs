//! This host's part of the task network. Configures the kernel and the resolver to match the control plane's view.
//!
//! ```text
//! task ── veth ──┐                        ┌── route to the peer's address
//! task ── veth ──┼── host: `rules` ───────┼── `vxlan`
//! agent ─ veth ──┘   and `routes`         └── `wireguard`
//! ```
//!
//! The resolver and probe sockets live in a namespace that is connected like a task's. Probes therefore follow the same
//! path as task traffic, and the host's input rules block neither probes nor DNS. Each pass compares all routes,
//! neighbours and forwarding entries with the view, so none goes stale. The network keeps working while the agent is
//! down.

mod failovers;
mod host_ports;
mod interfaces;
mod probes;
mod responses;
mod routes;
mod rules;
mod security_groups;
mod silence;
mod topology;
mod views;
mod virtual_addresses;
mod vxlan;
mod wireguard;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::{NetworkView, Transport};
use roadstead_client::tick::Ticks;
use roadstead_client::with_causes;
use tokio::sync::watch;
use tracing::{info, warn};

use super::{Network, NetworkError, flows, link, mtu, namespace};
use crate::config::Config;
use crate::network::name_servers::Resolver;
use crate::network::resolver;
pub(super) use interfaces::Interfaces;
use probes::Probes;
use routes::Routes;
use topology::{Host, Topology};
use views::AppliedView;
pub(crate) use views::Views;
use wireguard::WireGuard;

/// Resync periodically: other programs change routes, and an interface loses its routes when it goes down.
const RESYNC: Duration = Duration::from_secs(2);

/// The loop that applies network views.
#[derive(Debug)]
pub(crate) struct TaskNetwork {
    network: Arc<Network>,
    /// The address at which other hosts reach this host.
    address: IpAddr,
    resolver: resolver::Process,
    wireguard: WireGuard,
    probes: Option<Probes>,
    /// The peers whose probes have stopped.
    silent: watch::Sender<BTreeSet<String>>,
    /// The view that has been fully applied.
    done: Option<Arc<NetworkView>>,
    primaries: failovers::Primaries,
    targets: flows::Targets,
}

impl TaskNetwork {
    /// Prepares the first report and restores the view saved by the previous agent process.
    pub(crate) async fn new(config: &Config, network: Arc<Network>) -> Result<Self, NetworkError> {
        let mut primaries = failovers::Primaries::default();
        match network.resolver.read_view() {
            Ok(view) => {
                primaries.update(&view);
                network.views.want(view);
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => {
                warn!(%error, "cannot read the last view of the task network; waiting for the next");
            }
        }
        let this = Self {
            address: config.address,
            resolver: resolver::Process::new(config.logger.clone(), network.resolver.clone()),
            wireguard: WireGuard::new(&config.data_dir),
            probes: None,
            silent: watch::Sender::default(),
            done: None,
            primaries,
            targets: flows::Targets::new(),
            network,
        };
        this.survey().await?;
        Ok(this)
    }

    pub(crate) async fn run(self) {
        tokio::join!(
            Box::pin(responses::run(Arc::clone(&self.network))),
            Box::pin(self.apply_views())
        );
    }

    async fn apply_views(mut self) {
        let mut views = self.network.views.wanted();
        let mut silent = self.silent.subscribe();
        let mut resync = Ticks::new(RESYNC);
        loop {
            tokio::select! {
                () = resync.tick() => {}
                Ok(()) = views.changed() => {}
                Ok(()) = silent.changed() => self.done = None,
            }
            let view = views.borrow_and_update().clone();
            let outcome = Box::pin(self.pass(view.as_ref())).await;
            if view.is_some() {
                self.network.views.note_attempt();
            }
            let trouble = outcome
                .err()
                .map(|error| with_causes(&error))
                .or_else(|| self.network.firewall.obstacle())
                .unwrap_or_default();
            self.network.views.report(|report| {
                if report.trouble != trouble && !trouble.is_empty() {
                    warn!(
                        error = trouble,
                        "cannot set up the task network; trying again"
                    );
                }
                report.trouble = trouble;
            });
        }
    }

    async fn pass(&mut self, view: Option<&Arc<NetworkView>>) -> Result<(), NetworkError> {
        let underlay = self.survey().await?;
        let Some(view) = view else { return Ok(()) };
        let topology = Topology::from_view(view);
        let network = Arc::clone(&self.network);
        if !self
            .done
            .as_ref()
            .is_some_and(|done| Arc::ptr_eq(done, view))
        {
            let mut named = silence::avoiding(view, &topology, &self.silent.borrow());
            virtual_addresses::assign(&mut named);
            let table = rules::table(
                &named,
                &topology,
                &network.interfaces,
                &network.bridge,
                network.subnet,
                &network.dynamic_ports,
            );
            network
                .firewall
                .set_network(table, topology.own.subnet)
                .await?;
            self.move_flows(&named).await;
            self.close_stale_connections(&named).await?;
            let written = network.resolver.write_view(&named);
            written.map_err(|cause| NetworkError::System("give the resolver its names", cause))?;
            self.done = Some(Arc::clone(view));
        }
        let own_interface = self.keep_namespace(topology.own, &underlay.routes).await?;

        // A failure in one of these steps must not block task starts or the other links.
        let resolver = self.resolver.ensure().await;
        let tunnel = Box::pin(self.keep_tunnel(&topology, &underlay)).await;
        let tunnel_interface = tunnel.as_ref().ok().copied().flatten();
        let wanted = routes::wanted(
            &topology,
            &underlay.routes.on_link(),
            own_interface,
            tunnel_interface,
        );
        let routed = underlay
            .routes
            .make(&network.links, &wanted, topology.own.gateway)
            .await;

        let names = view.names.as_ref().filter(|_| resolver.is_ok());
        network.views.put_in_force(AppliedView {
            gateway: topology.own.gateway,
            resolver: names.map(|_| Resolver {
                address: topology.own.resolver,
            }),
            view: Arc::clone(view),
        });
        if let Some(probes) = &self.probes {
            probes.follow(topology);
        }
        resolver.map_err(|cause| NetworkError::System("start the resolver", cause))?;
        tunnel.and(routed)
    }

    /// A client that sends UDP from one socket, or repeats a SYN, would stay with a task that has gone. A failure affects only such clients.
    async fn move_flows(&mut self, view: &NetworkView) {
        let before = std::mem::replace(&mut self.targets, virtual_addresses::targets(view));
        let mut changed = self.targets.clone();
        changed.retain(|address, tasks| {
            before
                .get(address)
                .is_none_or(|before| !before.is_subset(tasks))
        });
        if changed.is_empty() {
            return;
        }

        let moved = roadstead_client::spawn_blocking(move || flows::move_to(&changed)).await;
        if let Err(error) = moved.unwrap_or_else(|error| Err(error.into())) {
            warn!(%error, "some clients of a service may not reach its new tasks");
        }
    }

    async fn close_stale_connections(&mut self, view: &NetworkView) -> Result<(), NetworkError> {
        let pairs = self.primaries.update(view);
        if pairs.is_empty() {
            return Ok(());
        }
        let (names, directory) = (
            self.network.namespace_names()?,
            self.network.namespaces.clone(),
        );
        let close = move || {
            for name in names {
                if let Err(error) = failovers::close(&directory.join(&name), &pairs) {
                    warn!(container = name, %error, "cannot close connections to a former primary");
                }
            }
        };
        let closed = roadstead_client::spawn_blocking(close).await;
        closed.map_err(|error| NetworkError::Socket(std::io::Error::other(error)))
    }

    /// Inspects and reports the host's underlay network.
    async fn survey(&self) -> Result<Underlay, NetworkError> {
        let Network {
            links,
            interfaces,
            views,
            ..
        } = &*self.network;
        let routes = Routes::read(links, interfaces).await?;
        let holder = routes::holder(links, self.address).await?;
        let (source, interface) = holder.unzip();
        let mtu = links
            .mtu(interface.or_else(mtu::default_interface).as_deref())
            .await;
        let networks = routes.foreign(
            links.index(&interfaces.of_agent()).await?,
            self.network.subnet.into(),
        );
        views.report(|report| {
            report.networks = networks.into_iter().map(topology::cidr).collect();
            report.mtu = mtu;
            report.wireguard_key = self.wireguard.public_key().to_owned();
        });
        Ok(Underlay {
            routes,
            source,
            mtu,
        })
    }

    /// Ensures that the agent's namespace exists and its probes are running. Returns the index of the host end of its
    /// veth pair.
    async fn keep_namespace(&mut self, own: Host, routes: &Routes) -> Result<u32, NetworkError> {
        let Network {
            links,
            interfaces,
            resolver,
            ..
        } = &*self.network;
        let (name, path) = (interfaces.of_agent(), resolver.namespace());
        let is_whole = |index| routes.on_link().contains(&(own.subnet, index));
        if !path.exists() || !links.index(&name).await?.is_some_and(is_whole) {
            self.probes = None;
            self.resolver.replace();
            links.delete(&name).await?;
            namespace::remove(&path)?;
            let namespace = namespace::create(&path).await?;
            let addresses = [own.resolver, own.routes_probe, own.tunnel_probe];
            links
                .route_to(
                    &name,
                    &namespace,
                    &addresses,
                    (own.gateway, own.subnet),
                    link::MAX_MTU,
                )
                .await?;
            info!(subnet = %own.subnet, "this host is in the task network");
        }
        if self.probes.is_none() {
            let probes = Probes::start(&self.network, own, self.silent.clone());
            self.probes = Some(
                probes
                    .map_err(|cause| NetworkError::System("open the sockets of probes", cause))?,
            );
        }
        links.existing(&name).await
    }

    /// Configures the tunnel and returns its interface index, or `None` if the host has no peers.
    async fn keep_tunnel(
        &mut self,
        topology: &Topology,
        underlay: &Underlay,
    ) -> Result<Option<u32>, NetworkError> {
        let Network {
            links, interfaces, ..
        } = &*self.network;
        let wanted = (!topology.peers.is_empty()).then_some(topology.tunnel);
        remove_tunnels(&self.network, wanted).await?;
        let Some(transport) = wanted else {
            return Ok(None);
        };
        let name = interfaces.of_tunnel(transport);
        let index = if transport == Transport::Wireguard {
            self.wireguard.keep(links, &name, topology).await?
        } else {
            vxlan::keep(links, &name, topology, underlay.source).await?
        };
        let mtu = underlay.mtu.saturating_sub(topology.overhead());
        let gateway = topology.own.gateway;
        if !underlay.routes.uses(index) || links.mtu(Some(&name)).await != mtu {
            namespace::disable_ipv6(&name)?;
            links.add_address(index, gateway, gateway.into()).await?;
            links.raise(index, mtu).await?;
        }
        if transport == Transport::Vxlan {
            vxlan::keep_peers(links, index, topology).await?;
        }
        Ok(Some(index))
    }
}

/// This host's configuration of the network between hosts.
struct Underlay {
    routes: Routes,
    /// The agent's address, unless the host is behind NAT.
    source: Option<Ipv4Addr>,
    mtu: u32,
}

async fn remove_tunnels(network: &Network, but: Option<Transport>) -> Result<(), NetworkError> {
    for transport in [Transport::Vxlan, Transport::Wireguard] {
        if Some(transport) != but {
            network
                .links
                .delete(&network.interfaces.of_tunnel(transport))
                .await?;
        }
    }
    Ok(())
}

/// Removes the agent's task network resources.
pub(super) async fn remove(network: &Network) -> Result<(), NetworkError> {
    let Network {
        links,
        interfaces,
        resolver,
        ..
    } = network;
    resolver::stop(resolver)
        .await
        .map_err(|cause| NetworkError::System("stop the resolver", cause))?;
    Routes::read(links, interfaces)
        .await?
        .make(links, &[], Ipv4Addr::UNSPECIFIED)
        .await?;
    remove_tunnels(network, None).await?;
    links.delete(&interfaces.of_agent()).await?;
    namespace::remove(&resolver.namespace())
}
