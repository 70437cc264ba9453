//! Sends probes to peers, over direct routes and through the tunnel, and reports the largest probes received from
//! each.
//!
//! A probe is a zero-filled UDP datagram with fragmentation disabled. Its source address identifies the sender and the
//! transport. There is no reply.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use roadstead_client::proto::agent::{ReceivedProbe, Transport};
use rustix::net::sockopt::{Ipv4PathMtuDiscovery, set_ip_mtu_discover};
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::topology::{Host, Peer, Topology};
use crate::network::{Network, namespace};

/// The discard protocol's port.
pub(super) const PORT: u16 = 9;
/// The combined size of the IP and UDP headers.
const HEADERS: usize = 28;
/// Common path MTUs, tried in case the path MTU is below the interface MTU.
const COMMON_MTUS: [u32; 5] = [1500, 1450, 1400, 1350, 1280];
/// The number of rounds for which a received probe stays valid.
const ROUNDS: u32 = 3;
/// A peer is silent when it has missed two probes.
const SILENT_ROUNDS: f32 = 2.3;

/// A handle to the background prober. Stops it on drop.
#[derive(Debug)]
pub(super) struct Probes {
    topology: watch::Sender<Option<Arc<Topology>>>,
    _task: AbortOnDropHandle<()>,
}

/// The last arrival time of a probe, by peer, transport and size.
type Arrivals = BTreeMap<(String, Transport, u32), Instant>;

impl Probes {
    pub(super) fn start(
        network: &Arc<Network>,
        own: Host,
        silent: watch::Sender<BTreeSet<String>>,
    ) -> io::Result<Self> {
        let open = |address: Ipv4Addr| {
            let socket = namespace::open_in(&network.resolver.namespace(), || {
                std::net::UdpSocket::bind((address, PORT))
            })?;
            set_ip_mtu_discover(&socket, Ipv4PathMtuDiscovery::PROBE)?;
            socket.set_nonblocking(true)?;
            UdpSocket::from_std(socket)
        };
        let prober = Prober {
            routes: open(own.routes_probe)?,
            tunnel: open(own.tunnel_probe)?,
            silent_from: BTreeMap::new(),
            silent,
        };
        let (topology, followed) = watch::channel(None);
        let task = roadstead_client::spawn(prober.run(Arc::clone(network), followed));
        Ok(Self {
            topology,
            _task: AbortOnDropHandle::new(task),
        })
    }

    /// Probes the peers of a topology whose routes are in place.
    pub(super) fn follow(&self, mut topology: Topology) {
        topology.peers.retain(|peer| peer.is_probed);
        self.topology.send_replace(Some(Arc::new(topology)));
    }
}

struct Prober {
    routes: UdpSocket,
    tunnel: UdpSocket,
    /// When each peer becomes silent unless another probe arrives. Only includes peers that have sent one.
    silent_from: BTreeMap<String, Instant>,
    silent: watch::Sender<BTreeSet<String>>,
}

impl Prober {
    async fn run(
        mut self,
        network: Arc<Network>,
        mut followed: watch::Receiver<Option<Arc<Topology>>>,
    ) {
        let has_peers = |one: &Option<Arc<Topology>>| {
            one.as_ref()
                .is_some_and(|topology| !topology.peers.is_empty())
        };
        let mut arrivals = Arrivals::new();
        while let Some(topology) = followed
            .wait_for(has_peers)
            .await
            .ok()
            .and_then(|topology| topology.clone())
        {
            // Spread the probes over the interval, because a burst would overflow the socket buffer.
            let pause = topology.probe_interval.div_f64(topology.peers.len() as f64);
            for peer in &topology.peers {
                self.send(&topology, peer);
                self.receive(&topology, &mut arrivals, Instant::now() + pause)
                    .await;
            }
            self.silent_from
                .retain(|id, _| topology.peers.iter().any(|peer| peer.id == *id));
            arrivals.retain(|_, at| at.elapsed() < topology.probe_interval * ROUNDS);
            network
                .views
                .report(|report| report.probes = largest(&arrivals));
        }
    }

    fn send(&self, topology: &Topology, peer: &Peer) {
        for (transport, size) in round(topology, peer) {
            let (socket, to) = match transport {
                Transport::Routes => (&self.routes, peer.host.routes_probe),
                Transport::None | Transport::Vxlan | Transport::Wireguard => {
                    (&self.tunnel, peer.host.tunnel_probe)
                }
            };
            let zeros = vec![0; (size as usize).saturating_sub(HEADERS)];
            if let Err(error) = socket.try_send_to(&zeros, (to, PORT).into()) {
                // The peer's report will show that the probe is missing.
                debug!(%error, %to, size, "a probe was not sent");
            }
        }
    }

    async fn receive(&mut self, topology: &Topology, arrivals: &mut Arrivals, until: Instant) {
        let (mut one, mut other) = (vec![0; 1 << 16], vec![0; 1 << 16]);
        while Instant::now() < until {
            let wake = self
                .publish_silent_peers()
                .map_or(until, |next| next.min(until));
            let (length, from) = tokio::select! {
                () = sleep_until(wake) => continue,
                Ok(received) = self.routes.recv_from(&mut one) => received,
                Ok(received) = self.tunnel.recv_from(&mut other) => received,
            };
            if let Some(probe) = identify(topology, from, length) {
                self.silent_from.insert(
                    probe.0.clone(),
                    Instant::now() + topology.probe_interval.mul_f32(SILENT_ROUNDS),
                );
                arrivals.insert(probe, Instant::now());
            }
        }
    }

    /// Publishes the set of silent peers, and returns when the next peer would become silent.
    fn publish_silent_peers(&self) -> Option<Instant> {
        let now = Instant::now();
        let silent = self
            .silent_from
            .iter()
            .filter(|(_, from)| **from <= now)
            .map(|(id, _)| id);
        if !silent.clone().eq(self.silent.borrow().iter()) {
            self.silent.send_replace(silent.cloned().collect());
        }
        self.silent_from
            .values()
            .copied()
            .filter(|from| *from > now)
            .min()
    }
}

/// Returns the probes of one round. Direct routes must carry full-size packets, while the tunnel can adapt to a smaller
/// path MTU.
fn round(topology: &Topology, peer: &Peer) -> impl Iterator<Item = (Transport, u32)> {
    let full = peer.interface_mtu;
    let mtus = COMMON_MTUS
        .into_iter()
        .filter(move |mtu| *mtu < full)
        .chain([full]);
    let tunnelled = mtus.map(|mtu| (topology.tunnel, mtu.saturating_sub(topology.overhead())));
    topology
        .probes_routes
        .then_some((Transport::Routes, full))
        .into_iter()
        .chain(tunnelled)
}

fn identify(
    topology: &Topology,
    from: SocketAddr,
    length: usize,
) -> Option<(String, Transport, u32)> {
    let IpAddr::V4(from) = from.ip() else {
        return None;
    };
    let peer = topology
        .peers
        .iter()
        .find(|peer| [peer.host.routes_probe, peer.host.tunnel_probe].contains(&from))?;
    let transport = if from == peer.host.routes_probe {
        Transport::Routes
    } else {
        topology.tunnel
    };
    let (_, size) = round(topology, peer)
        .find(|(by, size)| *by == transport && *size as usize == length + HEADERS)?;
    Some((peer.id.clone(), transport, size))
}

fn largest(arrivals: &Arrivals) -> Vec<ReceivedProbe> {
    // Keys are sorted by size, so the largest wins.
    let largest: BTreeMap<_, _> = arrivals
        .keys()
        .map(|(id, transport, size)| ((id, *transport), *size))
        .collect();
    let probe = |((id, transport), size): ((&String, Transport), u32)| ReceivedProbe {
        container_instance_id: id.clone(),
        transport: transport.into(),
        size,
    };
    largest.into_iter().map(probe).collect()
}
