//! The routing table that workers read, and its construction from the control plane's message.
//!
//! `Draft` is the validated, typed message. `registry` turns it into a `RoutingTable`, in which existing targets keep
//! their health, requests and connections.

pub(crate) mod disk;
mod error;
pub(crate) mod file;
mod group;
mod listener;
pub(crate) mod received;
mod rule;
mod shared_port;
mod udp_listener;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, UNIX_EPOCH};

use roadstead_proto::lb;
use sha2::{Digest, Sha256};

use crate::addresses::Meter;
use crate::balance::Algorithm;
use crate::counts::Counts;
use crate::routing::{Forward, Rule};
use crate::target::Target;
use crate::tls::Keyring;
use crate::traffic::Traffic;
use crate::waiting::WaitQueue;
use crate::web_acl::{IpSets, WebAcl};
pub use error::TableError;
pub(crate) use group::{GroupDraft, ProtocolVersion, Rollout, TargetDraft};
pub(crate) use listener::{Access, ClientProtocol, ListenerDraft, Restrictions, TcpMatchMode};
pub(crate) use shared_port::{Claims, SharedPort};
pub(crate) use udp_listener::UdpListener;

/// One immutable version of everything that decides where a request goes.
#[derive(Debug, Default, Clone)]
pub(crate) struct RoutingTable {
    pub(crate) revision: u64,
    /// By port. Listeners that share a port are in the order of the control plane.
    pub(crate) listeners: Arc<[Arc<Listener>]>,
    /// Omits a port whose only listener has no addresses.
    pub(crate) shared_ports: BTreeMap<u16, Arc<SharedPort>>,
    pub(crate) udp_listeners: Arc<[UdpListener]>,
    /// The rate limits of all listeners and web ACLs.
    pub(crate) meters: Arc<[Arc<Meter>]>,
    /// Rules refer to them by position. A change moves none of them, so a table shares its other listeners with the one before.
    pub(crate) groups: Vec<Arc<TargetGroup>>,
    /// The positions in `groups`, in the order of their ARNs.
    pub(crate) groups_by_arn: Vec<usize>,
}

/// A rule's forward action, with the groups of one table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shares<'t> {
    pub(crate) forward: &'t Forward<usize>,
    pub(crate) table: &'t RoutingTable,
}

impl<'t> Shares<'t> {
    /// Returns each group with its weight.
    pub(crate) fn groups(self) -> impl Iterator<Item = (&'t Arc<TargetGroup>, u32)> + Clone {
        let choices = self.forward.groups.iter();
        choices.map(|choice| (&self.table.groups[choice.group], choice.weight))
    }

    pub(crate) fn choose(self, draw: u32) -> Option<&'t Arc<TargetGroup>> {
        Some(&self.table.groups[*self.forward.choose(draw)?])
    }
}

#[derive(Debug)]
pub(crate) struct Listener {
    pub(crate) port: u16,
    pub(crate) speaks: ClientProtocol,
    /// Connections begin with a header of the PROXY protocol.
    pub(crate) proxy_protocol: bool,
    pub(crate) access: Access,
    /// 0 keeps the node's timeouts.
    pub(crate) idle_timeout_seconds: u32,
    /// `None` without a limit.
    pub(crate) meter: Option<Arc<Meter>>,
    pub(crate) web_acl: Option<WebAcl>,
    pub(crate) identity: Arc<ListenerIdentity>,
    pub(crate) rules: Vec<Rule<usize>>,
    /// Whether clients need a certificate.
    pub(crate) verifies_clients: bool,
    pub(crate) restrictions: Option<Box<Restrictions>>,
    pub(crate) claims: Claims,
}

/// Identifies a listener. Every table that contains the listener shares one instance.
#[derive(Debug)]
pub(crate) struct ListenerIdentity {
    pub(crate) arn: String,
    /// Its position in the newest table. It only saves a search.
    pub(crate) position: AtomicUsize,
    pub(crate) traffic: Traffic,
}

#[derive(Debug)]
pub(crate) struct TargetGroup {
    pub(crate) arn: String,
    /// The group's opaque ID in cookies, identical on every load balancer.
    pub(crate) mark: String,
    pub(crate) protocol_version: ProtocolVersion,
    pub(crate) targets: Vec<Arc<Target>>,
    /// The UDP port of each of `targets`.
    pub(crate) udp_ports: Vec<u16>,
    pub(crate) counts: Option<Arc<Counts>>,
    pub(crate) rounds: Arc<Rounds>,
    pub(crate) algorithm: Algorithm,
    /// How long a newly healthy target takes to reach full weight.
    pub(crate) slow_start: Option<Duration>,
    pub(crate) stickiness: Option<Stickiness>,
    /// Targets in the load balancer's own zone come first.
    pub(crate) prefers_own_zone: bool,
    /// Its targets are the load balancers of another region.
    pub(crate) remote: bool,
    /// The ARN of the group that takes its requests while none of its targets is healthy.
    pub(crate) failover: Option<String>,
    pub(crate) waiting: QueuePolicy,
    /// Where requests wait for a target.
    pub(crate) room: Arc<WaitQueue>,
    pub(crate) traffic: Arc<Traffic>,
    /// The counters of its service's primary deployment, for requests that reach no target.
    pub(crate) deployment_traffic: Option<Arc<Traffic>>,
    pub(crate) rollout: Option<Box<Rollout>>,
}

/// A target group's queueing policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueuePolicy {
    /// The maximum queue length.
    pub(crate) max: usize,
    /// The queue timeout. If `None`, a request without a target is rejected immediately.
    pub(crate) max_wait: Option<Duration>,
    /// Until then every request waits, even if there are targets.
    pub(crate) paused_until: Option<Instant>,
}

/// The kind and lifetime of the cookie that pins a client to a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stickiness {
    LoadBalancer(Duration),
    /// Applies only while the client sends the application cookie `name`.
    Application {
        name: String,
        duration: Duration,
    },
}

impl RoutingTable {
    /// Returns the first listener on `port`.
    pub(crate) fn listener(&self, port: u16) -> Option<&Listener> {
        let start = self
            .listeners
            .partition_point(|listener| listener.port < port);
        self.listeners
            .get(start)
            .map(Arc::as_ref)
            .filter(|listener| listener.port == port)
    }

    /// Returns a listener's current version, unless it was deleted or has left `port`.
    pub(crate) fn find(&self, port: u16, identity: &Arc<ListenerIdentity>) -> Option<&Listener> {
        let is_it = |listener: &&Arc<Listener>| {
            listener.port == port && Arc::ptr_eq(&listener.identity, identity)
        };
        let expected = self
            .listeners
            .get(identity.position.load(Relaxed))
            .filter(is_it);
        expected
            .or_else(|| self.listeners_on(port).iter().find(is_it))
            .map(Arc::as_ref)
    }

    /// Returns whether a draft of changes can be added. If not, only a check of the whole table can tell whether it is valid.
    pub(crate) fn can_add(&self, changes: &Draft) -> bool {
        let fits = |port: u16, draft: &ListenerDraft| {
            self.listeners_on(port).iter().all(|other| {
                draft.claims.can_join(&other.claims) || draft.arn == other.identity.arn
            })
        };
        let mut ports = changes.listeners.iter();
        changes.udp_listeners.is_empty()
            && ports.all(|(port, drafts)| drafts.iter().all(|draft| fits(*port, draft)))
    }

    /// Adds a group, or replaces the one with its ARN.
    pub(crate) fn put_group(&mut self, group: Arc<TargetGroup>) {
        match self.search_group(&group.arn) {
            Ok(index) => self.groups[self.groups_by_arn[index]] = group,
            Err(index) => {
                self.groups_by_arn.insert(index, self.groups.len());
                self.groups.push(group);
            }
        }
    }

    fn search_group(&self, arn: &str) -> Result<usize, usize> {
        self.groups_by_arn
            .binary_search_by(|position| self.groups[*position].arn.as_str().cmp(arn))
    }

    pub(crate) fn position_of_group(&self, arn: &str) -> Option<usize> {
        Some(self.groups_by_arn[self.search_group(arn).ok()?])
    }

    pub(crate) fn group(&self, arn: &str) -> Option<&Arc<TargetGroup>> {
        Some(&self.groups[self.position_of_group(arn)?])
    }

    /// Returns the listeners on `port`, at the positions that its [`SharedPort`] uses.
    pub(crate) fn listeners_on(&self, port: u16) -> &[Arc<Listener>] {
        let start = self
            .listeners
            .partition_point(|listener| listener.port < port);
        let end = self
            .listeners
            .partition_point(|listener| listener.port <= port);
        &self.listeners[start..end]
    }

    /// Forgets clients that have not made a request for a while.
    pub(crate) fn forget_idle(&self, now: Instant) {
        self.meters.iter().for_each(|meter| meter.forget_idle(now));
    }
}

impl Listener {
    pub(crate) fn meters(&self) -> impl Iterator<Item = &Arc<Meter>> {
        self.meter
            .iter()
            .chain(self.web_acl.iter().flat_map(WebAcl::meters))
    }
}

/// Returns the opaque cookie value for `name`.
pub(crate) fn mark(name: &str) -> String {
    let digest = Sha256::digest(name.as_bytes());
    let first = digest.first_chunk().expect("a digest has 32 bytes");
    format!("{:016x}", u64::from_be_bytes(*first))
}

impl TargetGroup {
    /// Returns its counts since the start of the process.
    pub(crate) fn report(&self) -> lb::Traffic {
        lb::Traffic {
            waiting: u32::try_from(self.room.waiting()).unwrap_or(u32::MAX),
            ..self.traffic.report(&self.arn, self.name())
        }
    }

    /// Counts the load balancer's error response to a request that reached no target.
    pub(crate) fn count_gateway_error(&self, worker: usize) {
        self.traffic.gateway_error(worker);
        if let Some(deployment) = &self.deployment_traffic {
            deployment.gateway_error(worker);
        }
    }

    /// Returns the name in the group's ARN, or the whole string if it is not an ARN.
    pub(crate) fn name(&self) -> &str {
        let mut parts = self.arn.split('/');
        parts.nth(1).unwrap_or(&self.arn)
    }

    /// Returns and advances the round-robin counter of `worker`.
    pub(crate) fn round(&self, worker: usize) -> usize {
        self.rounds.0[worker].0.fetch_add(1, Relaxed)
    }
}

/// A group's round-robin counters, one per worker, each on its own cache line.
#[derive(Debug)]
pub(crate) struct Rounds(Box<[Round]>);

#[derive(Debug)]
#[repr(align(64))]
struct Round(AtomicUsize);

impl Rounds {
    /// Workers begin at different targets, so that they do not march in step.
    pub(crate) fn new(workers: usize) -> Self {
        Self(
            (0..workers)
                .map(|worker| Round(AtomicUsize::new(worker)))
                .collect(),
        )
    }
}

/// A validated table that has not been applied yet.
#[derive(Debug)]
pub(crate) struct Draft {
    pub(crate) revision: u64,
    /// By port.
    pub(crate) listeners: BTreeMap<u16, Vec<ListenerDraft>>,
    pub(crate) udp_listeners: Vec<UdpListener>,
    pub(crate) groups: Vec<GroupDraft>,
}

impl Draft {
    /// Validates a table or changes to one, and loads its certificates into the keyring.
    pub(crate) fn read(table: &lb::Table, keyring: &mut Keyring) -> Result<Self, TableError> {
        let groups = table.target_groups.iter().map(group::read);
        let groups = groups.collect::<Result<Vec<_>, _>>()?;
        let mut transports = BTreeMap::new();
        for group in &groups {
            let before = transports.insert(group.arn.as_str(), group.transport);
            if before.is_some() {
                let group = group.arn.clone();
                return Err(TableError::TargetGroupTwice { group });
            }
        }
        keyring.take(table)?;
        let mut listeners = BTreeMap::<u16, Vec<ListenerDraft>>::new();
        let (mut udp_listeners, ip_sets) = (Vec::new(), IpSets::new(&table.ip_sets));
        let (mut names, mut uniform_ports) = (BTreeSet::new(), BTreeMap::new());
        for listener in &table.listeners {
            if listener.protocol == "UDP" {
                udp_listeners.push(UdpListener::read(listener, &transports)?);
                continue;
            }
            let (port, draft) = listener::read(listener, &transports, &ip_sets, keyring)?;
            let earlier = listeners.entry(port).or_default();
            // Comparing each of thousands of sites with all others would be slow.
            let is_uniform = uniform_ports.entry(port).or_insert(true);
            *is_uniform &= earlier
                .first()
                .is_none_or(|first| draft.claims.can_share_with(&first.claims));
            if !names.insert((port, &listener.listener_arn))
                || !(*is_uniform
                    || earlier
                        .iter()
                        .all(|other| draft.claims.can_join(&other.claims)))
            {
                return Err(TableError::PortTwice { port });
            }
            earlier.push(draft);
        }
        if table.base_revision == 0 {
            keyring.forget_all_but(table);
        }
        Ok(Self {
            revision: table.revision,
            udp_listeners,
            listeners,
            groups,
        })
    }
}

/// Converts milliseconds since the epoch to an `Instant`, clamping past times to now.
pub(crate) fn instant_of(epoch_milliseconds: i64) -> Instant {
    let milliseconds = u64::try_from(epoch_milliseconds).unwrap_or(0);
    let moment = UNIX_EPOCH + Duration::from_millis(milliseconds);
    let left = moment.duration_since(roadstead_client::faults::system_time());
    // An error means that it has passed.
    Instant::now() + left.unwrap_or(Duration::ZERO)
}

fn port(port: u32) -> Option<u16> {
    u16::try_from(port).ok().filter(|port| *port != 0)
}

#[cfg(test)]
mod tests;
