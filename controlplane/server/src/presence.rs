//! What lives in the leader's memory only: who is connected, and what was reported last.
//!
//! A new leader begins with nothing and fills up from the sessions, which open with a complete
//! report. Only a changed verdict becomes a command.

mod answers;
mod clock;
mod queue;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::deployment::analysis::Comparison;
use roadstead_core::id::{ContainerInstanceId, DeploymentId, NodeId};
use roadstead_core::state::service::{Counts, Deployment, TrafficAnalysis};
use roadstead_core::verdict::{NodeView, TargetView};
use roadstead_proto::agent::AgentInstruction;
use roadstead_proto::lb::NodeReport;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

use answers::Windows;
use clock::Clock;
use queue::Queue;

/// A host without power tells nobody: an agent that had its session there notices after its keepalive, and may then try
/// a server or two that cannot be reached.
const TO_FIND_THE_LEADER: Duration = Duration::from_secs(15);

/// So many sessions of agents write at once. Requests and the leader's loops wait behind no more of them, and no session's write
/// runs out of time behind thousands.
const WRITERS: usize = 256;

/// The presence of everyone, for the length of one leadership.
#[derive(Debug)]
pub(crate) struct Presence {
    inner: Mutex<Inner>,
    pub(crate) turn_asked: Notify,
    writers: Semaphore,
}

#[derive(Debug, Default)]
struct Inner {
    clock: Clock,
    agents: BTreeMap<ContainerInstanceId, Agent>,
    nodes: BTreeMap<NodeId, Node>,
    node_sessions: BTreeMap<NodeId, NodeSession>,
    to_tell: Queue,
    /// For how many things the sessions of each agent wait.
    waiting: BTreeMap<ContainerInstanceId, usize>,
    windows: Windows,
    /// How many sessions load balancers have opened.
    opened: u64,
    /// One channel for each loop: the receivers of a shared one are woken in random order, and a simulation could not be
    /// repeated.
    watchers: Vec<watch::Sender<()>>,
}

#[derive(Debug)]
struct Agent {
    heard: Duration,
    /// Its host is being shut down: it counts as silent until its next session, whatever it says.
    leaving: bool,
    session: Option<AgentSession>,
}

#[derive(Debug)]
struct AgentSession {
    instructions: mpsc::Sender<AgentInstruction>,
    /// Cancelled when the same agent opens another session: this one is a connection that broke.
    superseded: CancellationToken,
    changed: Arc<Notify>,
}

/// See [`Presence::keep_waiting`].
#[derive(Debug)]
pub(crate) struct Waiting<'a>(&'a Presence, &'a ContainerInstanceId);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let Self(presence, id) = *self;
        presence.agent_heard(id);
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
    /// Cancelled when the same load balancer opens another session: what is still on its way here is old.
    pub(crate) superseded: CancellationToken,
}

#[derive(Debug)]
struct Node {
    heard: Duration,
    view: Arc<NodeView>,
    /// As it came.
    report: Arc<NodeReport>,
    /// Counted by earlier incarnations of the node.
    before: BTreeMap<DeploymentId, Counts>,
    counts: BTreeMap<DeploymentId, Counts>,
}

impl Presence {
    pub(crate) fn new() -> Self {
        Self {
            inner: Mutex::default(),
            turn_asked: Notify::new(),
            writers: Semaphore::new(WRITERS),
        }
    }

    /// Keeps the clock of silence right for as long as it is polled, which must be on the thread of the sessions.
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

    /// An agent has opened its session; instructions to it go through `instructions`. Returns the
    /// token that is cancelled when a newer session takes its place, and what wakes the session in its turn.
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

    /// An agent is to be told its tasks; its session is woken when the agents before it have been.
    pub(crate) fn ask_turn(&self, id: &ContainerInstanceId) {
        self.inner.lock().to_tell.push(id);
        self.turn_asked.notify_one();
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

    /// A session has ended. The agent counts as present for a while: it may be on its way back.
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

    /// An agent has said anything.
    pub(crate) fn agent_heard(&self, id: &ContainerInstanceId) {
        let inner = &mut *self.inner.lock();
        if let Some(agent) = inner.agents.get_mut(id) {
            agent.heard = inner.clock.now();
        }
    }

    /// A session reads no heartbeats while it waits for a write, or for its first turn. Until the guard is dropped, the silence is not the agent's.
    pub(crate) fn keep_waiting<'a>(&'a self, id: &'a ContainerInstanceId) -> Waiting<'a> {
        *self.inner.lock().waiting.entry(id.clone()).or_default() += 1;
        Waiting(self, id)
    }

    /// Carries out a write of an agent's session when it is its turn.
    pub(crate) async fn write<T>(
        &self,
        id: &ContainerInstanceId,
        write: impl Future<Output = T>,
    ) -> T {
        let _waiting = self.keep_waiting(id);
        // Nobody closes the semaphore.
        let _turn = self.writers.acquire().await;
        write.await
    }

    /// An agent has said that its host is being shut down.
    pub(crate) fn agent_leaves(&self, id: &ContainerInstanceId) {
        if let Some(agent) = self.inner.lock().agents.get_mut(id) {
            agent.leaving = true;
        }
    }

    /// Returns the way to an agent that has a session.
    pub(crate) fn agent(&self, id: &ContainerInstanceId) -> Option<mpsc::Sender<AgentInstruction>> {
        let inner = self.inner.lock();
        Some(inner.agents.get(id)?.session.as_ref()?.instructions.clone())
    }

    /// Returns for how long an agent has been silent, at most for as long as this leader leads. One that it has not heard
    /// of yet may be on its way from the leader before, and has time for that first.
    pub(crate) fn agent_silence(&self, id: &ContainerInstanceId) -> Duration {
        let inner = self.inner.lock();
        match inner.agents.get(id) {
            Some(agent) if agent.leaving => Duration::MAX,
            Some(_) if inner.waiting.contains_key(id) => Duration::ZERO,
            Some(agent) => inner.clock.since(agent.heard),
            None => inner.clock.since(TO_FIND_THE_LEADER),
        }
    }

    /// A load balancer has opened its session; an earlier one of it is over.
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

    /// A session has ended. The load balancer may be a new process when it is back, with an older table.
    pub(crate) fn node_left(&self, id: &NodeId, session: &NodeSession) {
        let mut inner = self.inner.lock();
        let current = inner.node_sessions.get(id);
        if current.is_some_and(|current| current.number == session.number) {
            inner.node_sessions.remove(id);
            inner.distrust(id);
        }
    }

    /// A load balancer has reported everything that it knows.
    pub(crate) fn node_reported(
        &self,
        id: NodeId,
        report: NodeReport,
        view: NodeView,
        counts: BTreeMap<DeploymentId, Counts>,
    ) {
        let mut inner = self.inner.lock();
        let mut before = BTreeMap::new();
        let known = inner.nodes.remove(&id);
        let last = known.as_ref().map(|known| &*known.report);
        inner.windows.add(last, &report, crate::clock::now());
        if let Some(known) = known {
            before = known.before;
            if known.report.incarnation != report.incarnation {
                for (deployment, counted) in known.counts {
                    add(before.entry(deployment).or_default(), counted);
                }
            }
        }
        let heard = inner.clock.now();
        inner.nodes.insert(
            id,
            Node {
                heard,
                view: Arc::new(view),
                report: Arc::new(report),
                before,
                counts,
            },
        );
        for watcher in &inner.watchers {
            watcher.send_replace(());
        }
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

    /// Returns what each load balancer that is connected has told last, as it came.
    pub(crate) fn reports(&self) -> Vec<Arc<NodeReport>> {
        let inner = self.inner.lock();
        let connected = inner.node_sessions.keys();
        let nodes = connected.filter_map(|id| inner.nodes.get(id));
        nodes.map(|node| Arc::clone(&node.report)).collect()
    }

    /// Compares the answers of a deployment with those of its source.
    pub(crate) fn compare(
        &self,
        deployment: &Deployment,
        analysis: TrafficAnalysis,
    ) -> Option<Comparison> {
        self.inner.lock().windows.compare(deployment, analysis)
    }

    /// Returns what all load balancers have counted for a deployment.
    pub(crate) fn counts(&self, deployment: DeploymentId) -> Counts {
        let inner = self.inner.lock();
        let counted = inner
            .nodes
            .values()
            .flat_map(|node| [&node.before, &node.counts]);
        counted.filter_map(|counts| counts.get(&deployment)).fold(
            Counts::default(),
            |mut sum, one| {
                add(&mut sum, *one);
                sum
            },
        )
    }
}

impl Inner {
    /// Forgets what a load balancer has let go of: only a session that goes on keeps that word. Of the health that it has
    /// seen nothing is taken back.
    fn distrust(&mut self, id: &NodeId) {
        if let Some(node) = self.nodes.get_mut(id) {
            Arc::make_mut(&mut node.view).retain(|_, view| matches!(view, TargetView::Serving(_)));
        }
    }
}

fn add(sum: &mut Counts, more: Counts) {
    sum.served += more.served;
    sum.retried += more.retried;
    sum.failed += more.failed;
    sum.cut += more.cut;
    sum.server_errors += more.server_errors;
}

#[cfg(test)]
mod tests;
