//! State that outlives a routing table: targets, probers, drain deadlines, round-robin positions and counters.
//!
//! A target that is in the old and the new table keeps its requests, health and connections. Only the
//! control loop uses the registry. Workers see the `RoutingTable` that `update` returns.

mod activity;
mod deployments;
mod entry;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Instant;

use roadstead_proto::lb::TargetReport;
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;

use crate::addresses::Meter;
use crate::balance::FULL_WEIGHT;
use crate::counts::Ledger;
use crate::handover::TargetName;
use crate::health::{Health, HealthCheck};
use crate::probe::{keep_probing, watch};
use crate::routing::{Action, Forward, Rule, Weighted};
use crate::table::{
    Draft, GroupDraft, Listener, ListenerDraft, ListenerIdentity, Rounds, RoutingTable, SharedPort,
    TargetDraft, TargetGroup, instant_of, mark,
};
use crate::target::{GroupContext, Start, Target};
use crate::traffic::{Subject, Traffic};
use crate::waiting::WaitQueue;
use crate::web_acl::RateCounts;
use activity::Activity;
use deployments::{Deployments, keys_of};
use entry::{CUT_GRACE, Entry, has_same_endpoint};

/// All targets of the newest table.
#[derive(Debug)]
pub(crate) struct Registry {
    /// The load balancer's zone, or empty if unknown.
    zone: String,
    workers: usize,
    pool_size: usize,
    changed: Arc<Notify>,
    targets: BTreeMap<TargetName, Entry>,
    groups: BTreeMap<String, RetainedGroup>,
    /// The groups that have a failover group.
    failing_over: Vec<String>,
    /// By port and ARN.
    listeners: BTreeMap<(u16, String), RetainedListener>,
    rate_counts: RateCounts,
    ledger: Ledger,
    deployments: Deployments,
    activity: Activity,
}

/// The parts of a target group that outlive a table.
#[derive(Debug)]
struct RetainedGroup {
    rounds: Arc<Rounds>,
    room: Arc<WaitQueue>,
    traffic: Arc<Traffic>,
    /// The primary deployment of its service; empty without one.
    deployment: String,
    /// Runs the extra health checks of a watched group.
    watcher: Option<AbortOnDropHandle<()>>,
}

/// The parts of a listener that outlive a table.
#[derive(Debug)]
struct RetainedListener {
    identity: Arc<ListenerIdentity>,
    meter: Option<Arc<Meter>>,
}

/// A new table, and the targets that must begin to drain once it is in place.
#[derive(Debug)]
pub(crate) struct Update {
    pub(crate) table: RoutingTable,
    pub(crate) leaving: Vec<Arc<Target>>,
}

impl Registry {
    /// Returns an empty registry of a load balancer in that zone; `changed` is notified when there is something to report.
    pub(crate) fn new(
        workers: usize,
        pool_size: usize,
        zone: String,
        changed: Arc<Notify>,
    ) -> Self {
        Self {
            zone,
            workers,
            pool_size,
            changed,
            targets: BTreeMap::new(),
            groups: BTreeMap::new(),
            failing_over: Vec::new(),
            listeners: BTreeMap::new(),
            rate_counts: RateCounts::default(),
            ledger: Ledger::new(workers),
            deployments: Deployments::default(),
            activity: Activity::default(),
        }
    }

    /// Builds the routing table for `draft`, with sequence number `number`. Must be called within a runtime, because it
    /// spawns the probers.
    pub(crate) fn update(&mut self, draft: Draft, number: u64) -> Update {
        let mut before = std::mem::take(&mut self.targets);
        let mut leaving = Vec::new();
        let mut groups = BTreeMap::new();
        for group in draft.groups {
            let arn = group.arn.clone();
            groups.insert(
                arn,
                self.take_group(group, number, &mut before, &mut leaving),
            );
        }
        remove_targets(before, &mut leaving);
        self.groups.retain(|arn, _| groups.contains_key(arn));
        self.deployments.retire(None, number);
        let in_use =
            BTreeSet::from_iter(self.groups.values().map(|group| group.deployment.as_str()));
        self.ledger
            .retire_all_but(|deployment| in_use.contains(deployment));

        let mut table = RoutingTable {
            revision: draft.revision,
            udp_listeners: draft.udp_listeners.into(),
            groups_by_arn: (0..groups.len()).collect(),
            groups: groups.into_values().collect(),
            ..RoutingTable::default()
        };
        self.note_failovers(&table);
        self.put_listeners(&mut table, draft.listeners);
        self.listeners
            .retain(|(port, _), kept| table.find(*port, &kept.identity).is_some());
        Update { table, leaving }
    }

    /// Builds a table that differs from `table`, the newest one, only in the groups and listeners of `changes`.
    pub(crate) fn update_part(
        &mut self,
        mut table: RoutingTable,
        changes: Draft,
        number: u64,
    ) -> Update {
        table.revision = changes.revision;
        let mut leaving = Vec::new();
        for draft in changes.groups {
            let arn = draft.arn.clone();
            let earlier = self.groups.get(&arn).map(|kept| kept.deployment.clone());
            if let Some(earlier) =
                earlier.filter(|earlier| !earlier.is_empty() && *earlier != draft.deployment)
            {
                self.ledger.retire(earlier);
            }

            let mut before = self
                .targets
                .extract_if(keys_of(Some(&arn)), |_, _| true)
                .collect();
            table.put_group(self.take_group(draft, number, &mut before, &mut leaving));
            remove_targets(before, &mut leaving);
            self.deployments.retire(Some(&arn), number);
            self.activity
                .recent
                .insert(Subject::Group(arn), Instant::now());
        }
        self.note_failovers(&table);

        for (port, drafts) in &changes.listeners {
            for draft in drafts {
                let subject = Subject::Listener(*port, draft.arn.clone());
                self.activity.recent.insert(subject, Instant::now());
            }
        }
        if !changes.listeners.is_empty() {
            self.put_listeners(&mut table, changes.listeners);
        }
        Update { table, leaving }
    }

    fn note_failovers(&mut self, table: &RoutingTable) {
        let failing_over = table.groups.iter().filter(|group| group.failover.is_some());
        self.failing_over = failing_over.map(|group| group.arn.clone()).collect();
    }

    /// Replaces the listeners that `table` has, and adds each other one as the last on its port.
    fn put_listeners(
        &mut self,
        table: &mut RoutingTable,
        drafts: BTreeMap<u16, Vec<ListenerDraft>>,
    ) {
        let ports = Vec::from_iter(drafts.keys().copied());
        let mut listeners = table.listeners.to_vec();
        for (port, on_port) in drafts {
            for draft in on_port {
                let listener = Arc::new(self.take_listener(port, draft, table));
                match listeners.get_mut(listener.identity.position.load(Relaxed)) {
                    Some(known) if Arc::ptr_eq(&known.identity, &listener.identity) => {
                        *known = listener;
                    }
                    _ => listeners.push(listener),
                }
            }
        }

        // The sort is stable, so the listeners of a port stay in their order.
        listeners.sort_by_key(|listener| listener.port);
        for (position, listener) in listeners.iter().enumerate() {
            listener.identity.position.store(position, Relaxed);
        }
        let meters = listeners.iter().flat_map(|listener| listener.meters());
        table.meters = meters.cloned().collect();
        table.listeners = listeners.into();

        for port in ports {
            let on_port = table.listeners_on(port).iter();
            let claims = Vec::from_iter(on_port.map(|listener| &listener.claims));
            match SharedPort::new(&claims) {
                Some(shared) => table.shared_ports.insert(port, Arc::new(shared)),
                None => table.shared_ports.remove(&port),
            };
        }
    }

    fn take_group(
        &mut self,
        group: GroupDraft,
        number: u64,
        before: &mut BTreeMap<TargetName, Entry>,
        leaving: &mut Vec<Arc<Target>>,
    ) -> Arc<TargetGroup> {
        let mut targets = Vec::with_capacity(group.targets.len());
        let udp_ports = group
            .targets
            .iter()
            .map(|target| target.udp_port.unwrap_or(target.address.port()))
            .collect();
        let workers = self.workers;
        let kept = self.groups.entry(group.arn.clone());
        let kept = kept.or_insert_with(|| RetainedGroup {
            rounds: Arc::new(Rounds::new(workers)),
            room: Arc::new(WaitQueue::new(Arc::clone(&self.changed))),
            traffic: Arc::new(Traffic::listed(
                workers,
                Subject::Group(group.arn.clone()),
                &self.activity.list,
            )),
            deployment: String::new(),
            watcher: None,
        });
        if group.rollout.is_some() && kept.deployment != group.deployment {
            self.ledger
                .pass_on_open_pages(&kept.deployment, &group.deployment, Instant::now());
        }
        kept.deployment.clone_from(&group.deployment);
        let (rounds, room) = (Arc::clone(&kept.rounds), Arc::clone(&kept.room));
        let traffic = Arc::clone(&kept.traffic);
        let group_context = GroupContext {
            group: Arc::from(group.arn.as_str()),
            protocol: group.protocol_version.protocol(),
            transport: group.transport,
            proxy_protocol: group.proxy_protocol,
            changed: Arc::clone(&self.changed),
            room: Arc::clone(&room),
            traffic: Arc::clone(&traffic),
            pool_size: self.pool_size,
        };
        // A new target uses slow start only if another in its group is already at full weight.
        let start = if has_full_weight_target(before, &group) {
            Start::Slow
        } else {
            Start::Full
        };
        let counts = (!group.deployment.is_empty()).then(|| self.ledger.of(&group.deployment));
        for draft in group.targets {
            let key = (group.arn.clone(), draft.id.clone());
            let check = draft.health_check.as_ref().or(group.health_check.as_ref());
            let known = before.remove(&key);
            let mut entry = self.take_target(known, &draft, check, &group_context, start);
            entry.target.set_most_requests(group.requests_per_target);
            if !draft.deployment.is_empty() {
                let traffic = self
                    .deployments
                    .of(&group.arn, &draft.deployment, number, workers);
                entry.target.set_deployment(traffic);
            }
            entry
                .target
                .set_near(self.zone.is_empty() || draft.zone == self.zone);
            targets.push(Arc::clone(&entry.target));
            leaving.extend(entry.former.iter().map(Arc::clone));
            if draft.draining_until.is_some() {
                entry.draining_since.get_or_insert((number, Instant::now()));
                entry.target.set_drain_counts(counts.clone());
                leaving.push(Arc::clone(&entry.target));
            }
            self.targets.insert(key, entry);
        }
        let watched = counts
            .clone()
            .zip(group.health_check.filter(|_| group.is_watched));
        let watcher =
            watched.map(|(counts, check)| tokio::spawn(watch(targets.clone(), check, counts)));
        if let Some(kept) = self.groups.get_mut(&group.arn) {
            kept.watcher = watcher.map(AbortOnDropHandle::new);
        }
        let mark = mark(&group.arn);
        let deployment_traffic = (!group.deployment.is_empty()).then(|| {
            self.deployments
                .of(&group.arn, &group.deployment, number, workers)
        });
        Arc::new(TargetGroup {
            arn: group.arn,
            mark,
            protocol_version: group.protocol_version,
            udp_ports,
            targets,
            counts,
            rounds,
            algorithm: group.algorithm,
            slow_start: group.slow_start,
            stickiness: group.stickiness,
            prefers_own_zone: group.prefers_own_zone,
            remote: group.remote,
            failover: group.failover,
            waiting: group.waiting,
            room,
            traffic,
            deployment_traffic,
            rollout: group.rollout,
        })
    }

    fn take_listener(&mut self, port: u16, draft: ListenerDraft, table: &RoutingTable) -> Listener {
        let workers = self.workers;
        let kept = self.listeners.entry((port, draft.arn.clone()));
        let kept = kept.or_insert_with(|| RetainedListener {
            identity: Arc::new(ListenerIdentity {
                traffic: Traffic::listed(
                    workers,
                    Subject::Listener(port, draft.arn.clone()),
                    &self.activity.list,
                ),
                arn: draft.arn,
                position: AtomicUsize::default(),
            }),
            meter: None,
        });
        // Kept if the limit is the same: a new table does not give clients a new allowance.
        if kept.meter.as_ref().map(|meter| meter.limit()) != draft.rate_limit {
            kept.meter = draft.rate_limit.map(|limit| Arc::new(Meter::new(limit)));
        }
        let rules = draft.rules.into_iter();
        Listener {
            port,
            speaks: draft.speaks,
            proxy_protocol: draft.proxy_protocol,
            access: draft.access,
            idle_timeout_seconds: draft.idle_timeout_seconds,
            meter: kept.meter.clone(),
            web_acl: draft.web_acl.map(|acl| self.rate_counts.carry_over(acl)),
            identity: Arc::clone(&kept.identity),
            verifies_clients: draft.verifies_clients,
            restrictions: draft.restrictions,
            claims: draft.claims,
            rules: rules.map(|rule| bind(rule, table)).collect(),
        }
    }

    fn take_target(
        &self,
        before: Option<Entry>,
        draft: &TargetDraft,
        check: Option<&HealthCheck>,
        group_context: &GroupContext,
        start: Start,
    ) -> Entry {
        let fresh = match check {
            Some(_) => Health::new(),
            None => Health::unchecked(),
        };
        // A task whose address changed keeps its health state.
        let moved = before.as_ref().filter(|entry| {
            entry.target.address() != draft.address && entry.check.is_some() == check.is_some()
        });
        let (fresh, start) = match moved {
            Some(entry) => (entry.target.health(), Start::Full),
            None => (fresh, start),
        };
        let (known, former) = match before {
            Some(mut entry) if has_same_endpoint(&entry.target, draft, group_context) => {
                entry.former.retain(|former| former.requests() > 0);
                (Some(entry), Vec::new())
            }
            Some(mut entry) => {
                entry.former.retain(|former| former.requests() > 0);
                entry.former.push(entry.target);
                (None, entry.former)
            }
            None => (None, Vec::new()),
        };
        let mut entry = known.unwrap_or_else(|| Entry {
            target: Arc::new(Target::new(
                draft.address,
                mark(&format!("{} {}", group_context.group, draft.id)),
                fresh.clone(),
                start,
                group_context.clone(),
            )),
            former,
            check: None,
            draining_since: None,
            deadline: None,
            prober: None,
        });
        if entry.check.is_some() != check.is_some() {
            entry.target.reset_health(fresh);
        }
        let draining = draft.draining_until.is_some();
        let check = check.map(|check| HealthCheck {
            suspect: draft.suspect,
            port: draft.health_check_port,
            ..check.clone()
        });
        // Restart the prober, so that a changed health check takes effect immediately.
        if draining || entry.check != check {
            entry.prober = None;
        }
        if let (None, false, Some(check)) = (&entry.prober, draining, &check) {
            let (target, check) = (Arc::clone(&entry.target), check.clone());
            let prober = tokio::spawn(async move { keep_probing(&target, &check).await });
            entry.prober = Some(AbortOnDropHandle::new(prober));
        }
        entry.check = check;
        entry.deadline = draft.draining_until.map(instant_of);
        entry
    }

    /// Wakes the requests that wait in these groups, or in a group that fails over.
    pub(crate) fn call_waiters(&self, changed: &BTreeSet<String>) {
        for group in changed
            .iter()
            .chain(&self.failing_over)
            .filter_map(|arn| self.groups.get(arn))
        {
            group.room.call_all();
        }
    }

    /// Aborts the requests of every target past its drain deadline. Returns whether there were any.
    pub(crate) fn cut_overdue(&self, now: Instant) -> bool {
        let mut any = false;
        for entry in self.targets.values() {
            if entry.deadline.is_some_and(|deadline| deadline <= now) {
                for target in entry.busy().filter(|target| !target.is_cut()) {
                    target.cut();
                    any = true;
                }
            }
        }
        any
    }

    /// Returns when `cut_overdue` or a report is due next because of a deadline.
    pub(crate) fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let draining = self
            .targets
            .values()
            .filter(|entry| entry.busy().next().is_some());
        let deadlines = draining.filter_map(|entry| {
            let deadline = entry.deadline?;
            let is_cut = entry.busy().all(|target| target.is_cut());
            Some(if is_cut {
                deadline + CUT_GRACE
            } else {
                deadline
            })
        });
        deadlines.filter(|moment| *moment > now).min()
    }

    /// Stops new requests from starting and returns the targets that are still busy. Returns `None` while requests are
    /// queued.
    pub(crate) fn close(&self) -> Option<BTreeSet<TargetName>> {
        if self.groups.values().any(|group| !group.room.is_empty()) {
            return None;
        }
        for entry in self.targets.values() {
            entry.target.drain();
        }
        let busy = self
            .targets
            .iter()
            .filter(|(_, entry)| entry.busy().next().is_some());
        Some(busy.map(|(name, _)| name.clone()).collect())
    }

    /// Reports the state of every target. `saved` is the number of the table on disk. `drains` returns true if no other
    /// process can have requests in flight to a target.
    pub(crate) fn report(
        &self,
        now: Instant,
        saved: u64,
        drains: impl Fn(&TargetName) -> bool,
    ) -> Vec<TargetReport> {
        let entries = self.targets.iter();
        entries
            .map(|(name, entry)| entry.report(name, now, saved, drains(name)))
            .collect()
    }
}

/// Removed targets get no new requests, but may finish their current ones.
fn remove_targets(removed: BTreeMap<TargetName, Entry>, leaving: &mut Vec<Arc<Target>>) {
    for entry in removed.into_values() {
        if entry.draining_since.is_some() {
            entry.target.release();
        }
        leaving.push(entry.target);
    }
}

/// Returns whether the group has a healthy target that has its full share.
fn has_full_weight_target(before: &BTreeMap<TargetName, Entry>, group: &GroupDraft) -> bool {
    let now = Instant::now();
    let slow_start = group.slow_start.unwrap_or_default();
    let mut own = group
        .targets
        .iter()
        .filter_map(|draft| before.get(&(group.arn.clone(), draft.id.clone())));
    own.any(|entry| {
        entry.target.is_healthy() && entry.target.weight(now, slow_start) == FULL_WEIGHT
    })
}

fn bind(rule: Rule<String>, table: &RoutingTable) -> Rule<usize> {
    let action = match rule.action {
        Action::Forward(forward) => {
            let bound = forward.groups.into_iter().filter_map(|choice| {
                let group = table.position_of_group(&choice.group)?;
                let weight = choice.weight;
                Some(Weighted { weight, group })
            });
            Action::Forward(Forward {
                groups: bound.collect(),
                stickiness: forward.stickiness,
            })
        }
        Action::Redirect(redirect) => Action::Redirect(redirect),
        Action::Fixed(response) => Action::Fixed(response),
    };
    Rule {
        priority: rule.priority,
        conditions: rule.conditions,
        filters: rule.filters,
        action,
    }
}

#[cfg(test)]
mod tests;
