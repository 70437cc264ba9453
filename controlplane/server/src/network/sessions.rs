//! The leader's in-memory task network state for each agent: the last view sent and the last report received.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::network::links::Report;
use roadstead_core::network::names::TTL;
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::agent::{NetworkReport, NetworkView};
use tokio::sync::watch;

use super::report;
use crate::clock;

/// The newest view for one session.
pub(crate) type ViewReceiver = watch::Receiver<Option<NetworkView>>;

/// Sends views to one session.
#[derive(Debug, Clone)]
pub(crate) struct ViewSender(watch::Sender<Option<NetworkView>>);

impl ViewSender {
    pub(crate) fn is_awaited(&self) -> bool {
        self.0.borrow().is_none()
    }

    /// Sends a view if it differs from the previous one.
    pub(crate) fn issue(&self, mut view: NetworkView, now: Timestamp) {
        view.issued_at = self.issued_at().unwrap_or_default();
        if self.0.borrow().as_ref() != Some(&view) {
            view.issued_at = now.0;
            self.0.send_replace(Some(view));
        }
    }

    fn issued_at(&self) -> Option<i64> {
        self.0.borrow().as_ref().map(|view| view.issued_at)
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

    /// Returns the time up to which changes are reflected in every DNS response that clients may still have cached.
    pub(crate) fn in_force(&self) -> Timestamp {
        self.0.lock().in_force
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
