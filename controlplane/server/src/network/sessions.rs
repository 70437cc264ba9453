//! The leader's in-memory task network state for each agent: the last view sent and the last report received.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::network::forwards;
use roadstead_core::network::links::Report;
use roadstead_core::network::names::TTL;
use roadstead_core::state::network::Subnet;
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::agent::{NetworkReport, NetworkView};
use tokio::sync::watch;

use super::report;
use crate::clock;

/// A view whose peers and fixed names are listed only when it is sent.
#[derive(Debug, Clone)]
pub(crate) struct IssuedView {
    pub(crate) view: NetworkView,
    pub(crate) peer_digest: u64,
    /// Changes whenever the fixed names do.
    pub(crate) names_version: u64,
    pub(crate) state: Arc<ClusterState>,
}

/// What an agent can take from the previous view of its session.
#[derive(Debug, Default)]
pub(crate) struct SentView {
    peer_digest: Option<u64>,
    names: Option<(u64, Subnet)>,
}

impl SentView {
    pub(crate) fn exists(&self) -> bool {
        self.peer_digest.is_some()
    }
}

impl IssuedView {
    pub(crate) fn into_message(
        self,
        host: &ContainerInstanceId,
        sent: &mut SentView,
    ) -> NetworkView {
        let (mut view, state) = (self.view, &self.state);
        let known_peers = sent.peer_digest.replace(self.peer_digest);
        view.keeps_peers = known_peers == Some(self.peer_digest);
        if !view.keeps_peers {
            view.peers = super::view::peers(state, host);
        }

        let Some(member) = state.member(host) else {
            return view;
        };
        let names = (self.names_version, member.subnet);
        if sent.names.replace(names) == Some(names) {
            view.keeps_fixed_names = true;
        } else {
            view.fixed_names = super::names::fixed(state, &member);
        }
        view
    }
}

/// The newest view for one session.
pub(crate) type ViewReceiver = watch::Receiver<Option<IssuedView>>;

/// Sends views to one session.
#[derive(Debug, Clone)]
pub(crate) struct ViewSender(watch::Sender<Option<IssuedView>>);

impl ViewSender {
    pub(crate) fn is_awaited(&self) -> bool {
        self.0.borrow().is_none()
    }

    /// Stores a view, and returns whether it differs from the previous one. If so, call [`Self::wake_session`].
    pub(crate) fn issue(&self, mut new: IssuedView, now: Timestamp) -> bool {
        new.view.issued_at = self.issued_at().unwrap_or_default();
        let differs = self.0.borrow().as_ref().is_none_or(|last| {
            (last.peer_digest, last.names_version, &last.view)
                != (new.peer_digest, new.names_version, &new.view)
        });
        if differs {
            new.view.issued_at = now.0;
        }
        // An equal view is replaced too, which frees its older snapshot.
        self.0.send_if_modified(|last| {
            *last = Some(new);
            false
        });
        differs
    }

    pub(crate) fn wake_session(&self) {
        self.0.send_modify(|_| ());
    }

    fn issued_at(&self) -> Option<i64> {
        self.0.borrow().as_ref().map(|issued| issued.view.issued_at)
    }
}

/// The agents with an open session in the current leader term.
#[derive(Debug, Default)]
pub(crate) struct Sessions(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    agents: BTreeMap<ContainerInstanceId, Agent>,
    /// For each pass within the last TTL: when it ended, and the time up to which all hosts had applied every change.
    recent: VecDeque<(Timestamp, Timestamp)>,
    in_force: Timestamp,
}

#[derive(Debug)]
struct Agent {
    view: ViewSender,
    probes: Report,
    in_force: i64,
}

impl Sessions {
    /// Registers an agent until the receiver is dropped.
    pub(crate) fn join(&self, id: &ContainerInstanceId) -> ViewReceiver {
        let (sender, receiver) = watch::channel(None);
        let agent = Agent {
            view: ViewSender(sender),
            probes: Report::default(),
            in_force: 0,
        };
        self.0.lock().agents.insert(id.clone(), agent);
        receiver
    }

    /// Call it for every heartbeat. `report` is `None` if it has not changed.
    pub(crate) fn note_report(&self, id: &ContainerInstanceId, report: Option<&NetworkReport>) {
        if let Some(agent) = self.0.lock().agents.get_mut(id) {
            agent
                .probes
                .update(report.map(report::received), clock::now());
            agent.in_force = report.map_or(agent.in_force, |report| report.issued_at);
        }
    }

    pub(crate) fn agents(&self) -> Vec<(ContainerInstanceId, ViewSender)> {
        let agents = &mut self.0.lock().agents;
        agents.retain(|_, agent| !agent.view.0.is_closed());
        agents
            .iter()
            .map(|(id, agent)| (id.clone(), agent.view.clone()))
            .collect()
    }

    pub(crate) fn probes(&self) -> BTreeMap<ContainerInstanceId, Report> {
        let agents = &self.0.lock().agents;
        agents
            .iter()
            .map(|(id, agent)| (id.clone(), agent.probes.clone()))
            .collect()
    }

    /// Returns the time up to which changes have reached every client, including those with a cached DNS response.
    pub(crate) fn in_force(&self, state: &ClusterState) -> Timestamp {
        let are_caches_harmless = forwards::cover_all_clients(state);
        let inner = self.0.lock();
        let applied = inner.recent.back().filter(|_| are_caches_harmless);
        applied.map_or(inner.in_force, |(_, applied)| *applied)
    }

    /// Records that the views include every change up to `issued`.
    pub(crate) fn note_issued(&self, state: &ClusterState, issued: Timestamp, now: Timestamp) {
        let mut inner = self.0.lock();
        let hosts = state.members().filter(|host| host.instance.agent_connected);
        let times = hosts.map(|host| match inner.agents.get(&host.instance.id) {
            Some(agent) if agent.view.issued_at() == Some(agent.in_force) => issued,
            Some(agent) => Timestamp(agent.in_force),
            None => Timestamp::default(),
        });
        let carried_out = times.min().unwrap_or(issued);
        inner.recent.push_back((now, carried_out));
        while let Some((_, in_force)) = inner
            .recent
            .pop_front_if(|(at, _)| now.distance(*at) >= TTL)
        {
            inner.in_force = in_force;
        }
    }
}
