//! Tracks connected agents and load balancers and their latest reports, in the leader's memory only.
//!
//! A new leader starts empty and rebuilds this state from sessions, each of which opens with a full report. A command
//! is written to the log only when the derived status changes.

mod answers;
mod clock;
mod counters;
mod queue;
mod trials;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::state::service::comparison::Comparison;
use roadstead_core::state::service::{Deployment, TrafficAnalysis};
use roadstead_core::target_reports::{NodeView, TargetView};
use roadstead_proto::agent::AgentInstruction;
use roadstead_proto::lb::NodeReport;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

use answers::Windows;
use clock::Clock;
use counters::NodeCounters;
use queue::Queue;

/// Grace period for finding a new leader. If the old one loses power, an agent only notices after its keepalive times
/// out, and may then try one or two unreachable servers.
const LEADER_DISCOVERY_GRACE: Duration = Duration::from_secs(15);

/// Maximum number of concurrent writes from agent sessions. Bounds the queue ahead of API requests and leader loops,
/// and keeps a session's write from timing out behind thousands of others.
const WRITERS: usize = 256;

/// The liveness of all agents and load balancers during one leader term.
#[derive(Debug)]
pub(crate) struct Presence {
    inner: Mutex<Inner>,
    pub(crate) turn_requests: Notify,
    writers: Semaphore,
}

#[derive(Debug, Default)]
struct Inner {
    clock: Clock,
    agents: BTreeMap<ContainerInstanceId, Agent>,
    nodes: BTreeMap<NodeId, Node>,
    node_sessions: BTreeMap<NodeId, NodeSession>,
    /// Agents that get no time to find this leader, because their hosts do not answer.
    on_lost_hosts: BTreeSet<ContainerInstanceId>,
    to_tell: Queue,
    /// The number of active `Waiting` guards for each agent.
    waiting: BTreeMap<ContainerInstanceId, usize>,
    windows: Windows,
    trials: trials::Trials,
    /// How many sessions load balancers have opened.
    opened: u64,
    /// One channel per loop. A shared channel wakes its receivers in random order, which would make simulations
    /// nondeterministic.
    watchers: Vec<watch::Sender<()>>,
}

#[derive(Debug)]
struct Agent {
    heard: Duration,
    /// The host is shutting down. The agent counts as silent until its next session, even if it sends messages.
    leaving: bool,
    session: Option<AgentSession>,
}

#[derive(Debug)]
struct AgentSession {
    instructions: mpsc::Sender<AgentInstruction>,
    /// Cancelled when the same agent opens another session, which means that this connection is dead.
    superseded: CancellationToken,
    changed: Arc<Notify>,
}

/// See [`Presence::keep_waiting`].
#[derive(Debug)]
pub(crate) struct Waiting<'a>(&'a Presence, &'a ContainerInstanceId);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let Self(presence, id) = *self;
        presence.record_agent_message(id);
        let waiting = &mut presence.inner.lock().waiting;
        if let Some(others @ 1..) = waiting.remove(id).map(|all| all - 1) {
            waiting.insert(id.clone(), others);
        }
    }
}

/// A load balancer's session.
#[derive(Debug, Clone)]
pub(crate) struct NodeSession {
    number: u64,
    /// Cancelled when the same load balancer opens another session. Messages still in flight on this one are stale.
    pub(crate) superseded: CancellationToken,
}

#[derive(Debug)]
struct Node {
    heard: Duration,
    view: Arc<NodeView>,
    /// The last report, without its counters.
    report: Arc<NodeReport>,
    counters: NodeCounters,
}

impl Presence {
    pub(crate) fn new() -> Self {
        Self {
            inner: Mutex::default(),
            turn_requests: Notify::new(),
            writers: Semaphore::new(WRITERS),
        }
    }

    /// Drives the clock that measures silence. Must be polled on the same thread as the sessions.
    pub(crate) async fn keep_time(&self) {
        loop {
            let next = self.inner.lock().clock.tick();
            sleep_until(next).await;
        }
    }

    /// Returns a receiver that wakes when a load balancer has reported.
    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        let (sender, receiver) = watch::channel(());
        self.inner.lock().watchers.push(sender);
        receiver
    }

    /// Registers an agent's session. Returns a token that is cancelled when a newer session replaces it, and a `Notify`
    /// that wakes the session for its turn to send tasks.
    pub(crate) fn agent_joined(
        &self,
        id: &ContainerInstanceId,
        instructions: mpsc::Sender<AgentInstruction>,
    ) -> (CancellationToken, Arc<Notify>) {
        let (superseded, changed) = (CancellationToken::new(), Arc::default());
        let session = AgentSession {
            instructions,
            superseded: superseded.clone(),
            changed: Arc::clone(&changed),
        };
        let mut inner = self.inner.lock();
        let agent = Agent {
            heard: inner.clock.now(),
            leaving: false,
            session: Some(session),
        };
        let before = inner.agents.insert(id.clone(), agent);
        if let Some(session) = before.and_then(|before| before.session) {
            session.superseded.cancel();
        }
        (superseded, changed)
    }

    /// Queues an agent for a task update. Sessions are woken in FIFO order.
    pub(crate) fn queue_task_update(&self, id: &ContainerInstanceId) {
        self.inner.lock().to_tell.push(id);
        self.turn_requests.notify_one();
    }

    /// Returns the agent whose turn it is, and wakes its session if it has one.
    pub(crate) fn wake_next_agent(&self) -> Option<ContainerInstanceId> {
        let mut inner = self.inner.lock();
        let id = inner.to_tell.pop()?;
        let agent = inner.agents.get(&id);
        if let Some(session) = agent.and_then(|agent| agent.session.as_ref()) {
            session.changed.notify_one();
        }
        Some(id)
    }

    /// Records the end of a session. The agent still counts as present for a while, because it may reconnect.
    pub(crate) fn agent_left(
        &self,
        id: &ContainerInstanceId,
        instructions: &mpsc::Sender<AgentInstruction>,
    ) {
        let mut inner = self.inner.lock();
        let Some(agent) = inner.agents.get_mut(id) else {
            return;
        };
        let own = |session: &AgentSession| session.instructions.same_channel(instructions);
        if agent.session.as_ref().is_some_and(own) {
            agent.session = None;
        }
    }

    /// Records that a message arrived from an agent.
    pub(crate) fn record_agent_message(&self, id: &ContainerInstanceId) {
        let inner = &mut *self.inner.lock();
        if let Some(agent) = inner.agents.get_mut(id) {
            agent.heard = inner.clock.now();
        }
    }

    /// Treats the agent as live until the guard is dropped. A session reads no heartbeats while it waits for a write or
    /// for its first turn.
    pub(crate) fn keep_waiting<'a>(&'a self, id: &'a ContainerInstanceId) -> Waiting<'a> {
        *self.inner.lock().waiting.entry(id.clone()).or_default() += 1;
        Waiting(self, id)
    }

    /// Runs an agent session's write once a permit is available.
    pub(crate) async fn write<T>(
        &self,
        id: &ContainerInstanceId,
        write: impl Future<Output = T>,
    ) -> T {
        let _waiting = self.keep_waiting(id);
        // The semaphore is never closed.
        let _turn = self.writers.acquire().await;
        write.await
    }

    /// Records that an agent's host is shutting down.
    pub(crate) fn agent_leaves(&self, id: &ContainerInstanceId) {
        if let Some(agent) = self.inner.lock().agents.get_mut(id) {
            agent.leaving = true;
        }
    }

    /// Records that an agent's host does not answer. This has no effect once the agent has connected.
    pub(crate) fn host_is_lost(&self, id: &ContainerInstanceId) {
        self.inner.lock().on_lost_hosts.insert(id.clone());
    }

    /// Returns the instruction channel of an agent, if it has a session.
    pub(crate) fn agent(&self, id: &ContainerInstanceId) -> Option<mpsc::Sender<AgentInstruction>> {
        let inner = self.inner.lock();
        Some(inner.agents.get(id)?.session.as_ref()?.instructions.clone())
    }

    /// Returns how long an agent has been silent during this leader term. An agent that has not connected yet gets a
    /// grace period to find the new leader.
    pub(crate) fn agent_silence(&self, id: &ContainerInstanceId) -> Duration {
        let inner = self.inner.lock();
        match inner.agents.get(id) {
            Some(agent) if agent.leaving => Duration::MAX,
            Some(_) if inner.waiting.contains_key(id) => Duration::ZERO,
            Some(agent) => inner.clock.since(agent.heard),
            None if inner.on_lost_hosts.contains(id) => inner.clock.now(),
            None => inner.clock.since(LEADER_DISCOVERY_GRACE),
        }
    }

    /// Registers a load balancer's session and cancels its previous one.
    pub(crate) fn node_joined(&self, id: &NodeId) -> NodeSession {
        let mut inner = self.inner.lock();
        inner.opened += 1;
        let session = NodeSession {
            number: inner.opened,
            superseded: CancellationToken::new(),
        };
        if let Some(before) = inner.node_sessions.insert(id.clone(), session.clone()) {
            before.superseded.cancel();
        }
        inner.distrust(id);
        session
    }

    /// Records the end of a session. The load balancer may reconnect as a new process with an older table.
    pub(crate) fn node_left(&self, id: &NodeId, session: &NodeSession) {
        let mut inner = self.inner.lock();
        let current = inner.node_sessions.get(id);
        if current.is_some_and(|current| current.number == session.number) {
            inner.node_sessions.remove(id);
            inner.distrust(id);
        }
    }

    /// Records a report from a load balancer.
    pub(crate) fn node_reported(&self, id: NodeId, mut report: NodeReport, view: NodeView) {
        let inner = &mut *self.inner.lock();
        let mut counters = inner
            .nodes
            .remove(&id)
            .map_or_else(NodeCounters::default, |known| {
                if known.report.incarnation == report.incarnation {
                    known.counters
                } else {
                    known.counters.restarted()
                }
            });
        inner
            .windows
            .add(&counters.all, &report, crate::clock::now());
        inner.trials.add_node(&report);
        counters.take_from(&mut report);

        let node = Node {
            heard: inner.clock.now(),
            view: Arc::new(view),
            report: Arc::new(report),
            counters,
        };
        inner.nodes.insert(id, node);
        inner.wake_watchers();
    }

    /// Makes the loops that follow reports run now.
    pub(crate) fn wake_watchers(&self) {
        self.inner.lock().wake_watchers();
    }

    /// Returns for how long a load balancer has been silent.
    pub(crate) fn node_silence(&self, id: &NodeId) -> Duration {
        let inner = self.inner.lock();
        let heard = inner.nodes.get(id).map(|node| node.heard);
        inner.clock.since(heard.unwrap_or_default())
    }

    /// Returns the last report of each load balancer.
    pub(crate) fn views(&self) -> BTreeMap<NodeId, Arc<NodeView>> {
        self.inner
            .lock()
            .nodes
            .iter()
            .map(|(id, node)| (id.clone(), Arc::clone(&node.view)))
            .collect()
    }

    /// Returns the latest report of each connected load balancer, without its counters.
    pub(crate) fn reports(&self) -> Vec<Arc<NodeReport>> {
        let inner = self.inner.lock();
        inner
            .connected_nodes()
            .map(|node| Arc::clone(&node.report))
            .collect()
    }

    /// Compares a deployment's responses with those of its source.
    pub(crate) fn compare(
        &self,
        deployment: &Deployment,
        analysis: TrafficAnalysis,
    ) -> Option<Comparison> {
        self.inner.lock().windows.compare(deployment, analysis)
    }
}

impl Inner {
    fn wake_watchers(&self) {
        for watcher in &self.watchers {
            watcher.send_replace(());
        }
    }

    /// Forgets which targets a load balancer has released, because that claim only holds while its session lasts. Keeps
    /// the target health that it reported.
    fn distrust(&mut self, id: &NodeId) {
        if let Some(node) = self.nodes.get_mut(id) {
            Arc::make_mut(&mut node.view).retain(|_, view| matches!(view, TargetView::Serving(_)));
        }
    }
}

#[cfg(test)]
mod tests;
