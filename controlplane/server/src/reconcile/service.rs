//! Maintains each service's desired count, advances its rollouts, and starts the standalone tasks that wait for room.
//!
//! A pass only examines services that changed since the previous pass, and those waiting for a timer or capacity.
//! Changes are found by diffing two snapshots that share unchanged data, so a report does not cause a scan of 50,000
//! idle tasks.

use roadstead_core::deployment::evidence::Evidence;
use roadstead_core::deployment::{self, PassInputs, Queue, Rest, Resting, Turns};
use roadstead_core::host_scaling::{self, Policy};
use roadstead_core::id::{DeploymentId, TaskId};
use roadstead_core::scheduler::Scratch;
use roadstead_core::state::service::comparison::Comparison;
use roadstead_core::state::service::{Counts, Deployment, TrafficAnalysis};
use roadstead_core::verdict::{self, BalancerReports};
use roadstead_core::{ClusterState, Command, Timestamp};

use super::TICK;
use crate::leader::LeaderTerm;
use crate::{clock, id};

/// The task IDs of a larger deployment share their first byte. Its tasks are then neighbours in the state, so that placing them
/// copies few nodes of the tree, and reading them rarely misses the CPU cache.
const MIN_TASKS_FOR_PREFIX: u32 = 1000;

/// State kept between passes during one leader term.
#[derive(Debug, Default)]
pub(super) struct Passes {
    resting: Resting,
    turns: Turns,
}

impl Passes {
    pub(super) fn decide(
        &mut self,
        state: &ClusterState,
        leader_term: &LeaderTerm,
    ) -> Vec<Command> {
        let now = clock::now();
        self.resting.wake(state, now);
        self.resting.sweep(now);
        let mut scratch = Scratch::new(state);
        let mut commands = Vec::new();
        let mut queue = Queue::new(state, now);
        for service in self.turns.choose(state, self.resting.awake(state)) {
            commands.extend(queue.advance(&mut scratch, Some(service)));
            if let Some(prefetch) = deployment::prefetch::begin(state, service, now) {
                commands.push(prefetch);
                continue;
            }
            let mut outside = Edge::new(leader_term);
            if service.spec.desired_count >= MIN_TASKS_FOR_PREFIX {
                outside.id_prefix = Some(service.primary().id.0.to_le_bytes()[0]);
            }
            let step = deployment::advance(state, &mut scratch, service, now, &mut outside);
            commands.extend(step.commands);
            self.resting.note(&service.id, at_a_tick(step.rest, now));
        }
        commands.extend(queue.advance(&mut scratch, None));
        commands
    }
}

/// Checks every deployment against its alarms and the load balancers' reports.
pub(super) fn monitor(state: &ClusterState, leader_term: &LeaderTerm) -> Vec<Command> {
    let now = clock::now();
    let services = verdict::monitored(state, now);
    leader_term.presence.observe(state, &services, now);

    services
        .into_iter()
        .flat_map(|service| verdict::monitor(state, service, now, &mut Edge::new(leader_term)))
        .collect()
}

/// Updates the services' tasks that wait for a host, and retires the capacity providers that have lost their driver.
pub(super) fn provisioning(
    state: &ClusterState,
    leader_term: &LeaderTerm,
    policies: &[Policy],
) -> Vec<Command> {
    let now = clock::now();
    let mut commands = deployment::provisioning::reconcile(state, now, &mut Edge::new(leader_term));
    commands.extend(host_scaling::retire_groups(state, policies, now));
    commands
}

/// Delays a wake-up by at least one tick, to coalesce task timers that expire close together.
fn at_a_tick(rest: Rest, now: Timestamp) -> Rest {
    match rest {
        Rest::Until(until) => Rest::Until(until.max(now.after(TICK))),
        Rest::No | Rest::UntilChange => rest,
    }
}

struct Edge<'a> {
    leader_term: &'a LeaderTerm,
    id_prefix: Option<u8>,
}

impl<'a> Edge<'a> {
    fn new(leader_term: &'a LeaderTerm) -> Self {
        Self {
            leader_term,
            id_prefix: None,
        }
    }
}

impl PassInputs for Edge<'_> {
    fn task_id(&mut self) -> TaskId {
        self.id_prefix.map_or_else(id::task, id::task_with_prefix)
    }

    fn deployment_id(&mut self) -> DeploymentId {
        id::deployment()
    }

    fn counts(&self, deployment: DeploymentId) -> Counts {
        self.leader_term.presence.counts(deployment)
    }

    fn evidence(&self, deployment: &Deployment) -> Evidence {
        self.leader_term.presence.evidence(deployment)
    }
}

impl BalancerReports for Edge<'_> {
    fn compare(&self, deployment: &Deployment, analysis: TrafficAnalysis) -> Option<Comparison> {
        self.leader_term.presence.compare(deployment, analysis)
    }

    fn is_routed(&self, routing_version: u64) -> bool {
        let reports = self.leader_term.presence.reports();
        !reports.is_empty()
            && reports
                .iter()
                .all(|report| report.table_revision >= routing_version)
    }
}
