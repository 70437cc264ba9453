//! A load balancer's control loop and workers, modeled as one queue of scheduled events.

mod requests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_proto::lb::{
    DeploymentCounts, HealthCheck, NodeReport, Table, Target as TableTarget, TargetReport,
};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use super::health::{Answer, Health, State};
use super::node_id;
use crate::host::Image;
use crate::network::Peer;
use crate::planted::Plant;
use crate::random::Random;
use crate::world::World;
use requests::Request;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The time that aborted requests get to notice the abort.
const CUT_GRACE: Duration = Duration::from_millis(500);

/// A target group and the target's ID within it.
type Key = (String, String);

#[derive(Debug)]
enum ScheduledEvent {
    /// A client sends a request to a group.
    Ask(String),
    /// A request reaches its target, or fails to connect.
    Arrive(u64),
    /// A request is answered.
    Answer(u64),
    /// A target is probed, unless its prober has been restarted since.
    Probe(Key, u64),
    /// A probe is answered.
    Probed(Key, u64, Answer),
    Report,
    Deadline,
    Save(Box<Table>),
}

#[derive(Debug)]
struct Target {
    address: String,
    port: u32,
    health: Health,
    check: HealthCheck,
    suspect: bool,
    draining: bool,
    cut: bool,
    deadline: Option<Instant>,
    /// The first table revision that marked the target as draining.
    draining_since: u64,
    /// The generation of the current prober.
    prober: u64,
}

/// One incarnation of a load balancer.
pub(super) struct Process {
    world: Arc<World>,
    number: usize,
    incarnation: String,
    random: Random,
    table: Option<Table>,
    /// The revision on disk.
    saved: u64,
    targets: BTreeMap<Key, Target>,
    requests: BTreeMap<u64, Request>,
    counts: BTreeMap<String, DeploymentCounts>,
    due: BTreeMap<(Instant, u64), ScheduledEvent>,
    next: u64,
    turn: usize,
    changed: bool,
    reports: watch::Sender<NodeReport>,
}

impl Process {
    pub(super) fn new(
        world: &Arc<World>,
        number: usize,
        incarnation: String,
        saved: Option<Table>,
        reports: watch::Sender<NodeReport>,
    ) -> Self {
        let random = Random::new(world.seed, &format!("balancer {incarnation}"));
        let mut process = Self {
            world: Arc::clone(world),
            number,
            incarnation,
            random,
            table: None,
            saved: saved.as_ref().map_or(0, |table| table.revision),
            targets: BTreeMap::new(),
            requests: BTreeMap::new(),
            counts: BTreeMap::new(),
            due: BTreeMap::new(),
            next: 0,
            turn: 0,
            changed: false,
            reports,
        };
        if let Some(table) = saved {
            process.receive(table);
        }
        process.plan(Duration::ZERO, ScheduledEvent::Report);
        process.report();
        process
    }

    fn plan(&mut self, after: Duration, what: ScheduledEvent) {
        self.next += 1;
        self.due.insert((Instant::now() + after, self.next), what);
    }

    pub(super) async fn run(&mut self, mut tables: mpsc::Receiver<Table>) {
        loop {
            let next = self.due.first_key_value().map(|((at, _), _)| *at);
            let next = next.expect("a report is always due");
            tokio::select! {
                biased;
                Some(table) = tables.recv() => self.receive(table),
                () = sleep_until(next) => {
                    while let Some(first) = self.due.first_entry().filter(|entry| entry.key().0 <= Instant::now()) {
                        let what = first.remove();
                        self.happen(what);
                    }
                }
            }
            if std::mem::take(&mut self.changed) {
                self.report();
            }
        }
    }

    fn happen(&mut self, what: ScheduledEvent) {
        match what {
            ScheduledEvent::Ask(group) => self.ask(group),
            ScheduledEvent::Arrive(request) => self.arrive(request),
            ScheduledEvent::Answer(request) => self.answer(request),
            ScheduledEvent::Probe(key, prober) => self.probe(key, prober),
            ScheduledEvent::Probed(key, prober, answer) => self.probed(key, prober, answer),
            ScheduledEvent::Report => {
                self.changed = true;
                self.plan(REPORT_INTERVAL, ScheduledEvent::Report);
            }
            ScheduledEvent::Deadline => self.cut_overdue(),
            ScheduledEvent::Save(table) => {
                self.saved = self.saved.max(table.revision);
                self.world.balancers.save(self.number, *table);
                self.changed = true;
            }
        }
    }

    fn receive(&mut self, mut table: Table) {
        if table.base_revision != 0 {
            let mut whole = self
                .table
                .clone()
                .expect("a session begins with a whole table");
            // The process has refused the base as too old.
            if whole.revision != table.base_revision {
                assert!(whole.revision > table.base_revision, "changes skip a table");
                return;
            }
            for group in &mut whole.target_groups {
                let mut changed = table.target_groups.iter();
                if let Some(new) =
                    changed.find(|new| new.target_group_arn == group.target_group_arn)
                {
                    group.clone_from(new);
                }
            }
            table = Table {
                revision: table.revision,
                ..whole
            };
        }

        let known = self.table.as_ref().map_or(0, |current| current.revision);
        if self.table.is_some() && table.revision <= known {
            return;
        }
        self.world.note(format_args!(
            "load balancer {} follows table {}",
            self.number, table.revision
        ));
        let mut before = std::mem::take(&mut self.targets);
        for group in &table.target_groups {
            let arn = &group.target_group_arn;
            let known = |table: &Table| {
                table
                    .target_groups
                    .iter()
                    .any(|candidate| candidate.target_group_arn == *arn)
            };
            if !self.table.as_ref().is_some_and(known) {
                self.plan(Duration::from_millis(10), ScheduledEvent::Ask(arn.clone()));
            }
            for target in &group.targets {
                let key = (arn.clone(), target.target_id.clone());
                let check = group.health_check.clone().unwrap_or_default();
                let taken = self.take(&key, before.remove(&key), target, check, table.revision);
                self.targets.insert(key, taken);
            }
        }
        // Requests to a target that has left the table are allowed to finish.
        // Saving is sometimes slow, as on a busy disk, and reports do not wait for it.
        let slow = if self.random.chance(10) { 2_000 } else { 100 };
        let later = self.random.milliseconds(1, slow);
        self.plan(later, ScheduledEvent::Save(Box::new(table.clone())));
        self.table = Some(table);
        self.changed = true;
    }

    fn take(
        &mut self,
        key: &Key,
        before: Option<Target>,
        wanted: &TableTarget,
        check: HealthCheck,
        revision: u64,
    ) -> Target {
        let begins = before.is_none();
        let mut target = before.unwrap_or_else(|| Target {
            address: wanted.address.clone(),
            port: wanted.port,
            health: Health::new(),
            check: check.clone(),
            suspect: wanted.suspect,
            draining: false,
            cut: false,
            deadline: None,
            draining_since: 0,
            prober: 0,
        });
        // Restart probing immediately.
        if begins || target.suspect != wanted.suspect || target.check != check {
            target.prober += 1;
            self.plan(
                Duration::ZERO,
                ScheduledEvent::Probe(key.clone(), target.prober),
            );
        }
        target.suspect = wanted.suspect;
        target.check = check;
        if wanted.draining && !target.draining {
            let left = wanted.drain_deadline - self.world.now().0;
            let left = Duration::from_millis(u64::try_from(left).unwrap_or(0));
            target.draining = true;
            target.draining_since = revision;
            target.deadline = Some(Instant::now() + left);
            self.plan(left, ScheduledEvent::Deadline);
            self.plan(left + CUT_GRACE, ScheduledEvent::Deadline);
        }
        target
    }

    fn probe(&mut self, key: Key, prober: u64) {
        let Some(target) = self.targets.get(&key) else {
            return;
        };
        if target.prober != prober || target.draining {
            return;
        }
        let (answer, after) = match self.look(&target.address, target.port, &key.1) {
            ConnectResult::Container(Image::Sick) => (Answer::Bad, self.random.milliseconds(2, 40)),
            ConnectResult::Container(_) => (Answer::Good, self.random.milliseconds(2, 40)),
            ConnectResult::Nobody => (Answer::Unreachable, self.random.milliseconds(1, 5)),
            ConnectResult::Silence if target.suspect => {
                (Answer::Unreachable, Duration::from_millis(500))
            }
            ConnectResult::Silence => {
                let timeout = u64::from(target.check.timeout_seconds);
                (Answer::Bad, Duration::from_secs(timeout))
            }
        };
        self.plan(after, ScheduledEvent::Probed(key, prober, answer));
    }

    fn probed(&mut self, key: Key, prober: u64, answer: Answer) {
        let Some(target) = self.targets.get_mut(&key) else {
            return;
        };
        if target.prober != prober || target.draining {
            return;
        }
        if target.health.observe(answer, &target.check, target.suspect) {
            self.changed = true;
        }
        let pause = target.health.pause(&target.check, target.suspect);
        self.plan(pause, ScheduledEvent::Probe(key, prober));
    }

    /// Returns the result of connecting to an address now.
    fn look(&self, address: &str, port: u32, task: &str) -> ConnectResult {
        let Some(host) = self
            .world
            .hosts
            .iter()
            .find(|host| host.machine().address == address)
        else {
            return ConnectResult::Silence;
        };
        let peer = Peer::Host(host.number());
        if !self
            .world
            .network
            .connects(Peer::Balancer(self.number), peer)
        {
            return ConnectResult::Silence;
        }
        let machine = host.machine();
        let container = machine.containers.get(task);
        match container.filter(|container| u32::from(container.host_port) == port) {
            Some(container) => ConnectResult::Container(container.image),
            None => ConnectResult::Nobody,
        }
    }

    fn requests_at(&self, key: &Key) -> usize {
        self.requests
            .values()
            .filter(|request| request.target == *key)
            .count()
    }

    fn report(&self) {
        let now = Instant::now();
        let early = self.world.plan.plant == Plant::DrainedTooEarly;
        let targets = self.targets.iter().map(|(key, target)| {
            let given_up = target.cut && target.deadline.is_some_and(|at| at + CUT_GRACE <= now);
            let kept = target.draining_since <= self.saved;
            let (state, reason) = match target.health.state {
                _ if target.draining => ("draining", "Target.DeregistrationInProgress"),
                State::Initial => ("initial", "Elb.InitialHealthChecking"),
                State::Healthy => ("healthy", ""),
                State::Unhealthy => ("unhealthy", "Target.FailedHealthChecks"),
            };
            TargetReport {
                target_group_arn: key.0.clone(),
                target_id: key.1.clone(),
                state: state.to_owned(),
                reason: reason.to_owned(),
                description: String::new(),
                drained: target.draining
                    && (early || (kept && (given_up || self.requests_at(key) == 0))),
                // Simulated saves always finish before the load balancer would stop waiting for them.
                saving: target.draining && !kept,
                ..TargetReport::default()
            }
        });
        self.reports.send_replace(NodeReport {
            node_id: node_id(self.number),
            table_revision: self.table.as_ref().map_or(0, |table| table.revision),
            targets: targets.collect(),
            counts: self.counts.values().cloned().collect(),
            incarnation: self.incarnation.clone(),
            takes_changes: true,
            ..NodeReport::default()
        });
    }
}

/// The result of connecting to an address.
enum ConnectResult {
    Container(Image),
    /// The connection is refused.
    Nobody,
    /// The connection times out.
    Silence,
}
