//! The lifecycle of client requests: target selection, sending, response and abort.

use std::time::Duration;

use roadstead_proto::lb::DeploymentCounts;
use tokio::time::Instant;

use super::{ConnectResult, Key, Process, ScheduledEvent, State};
use crate::balancer::node_id;
use crate::invariants::drained_means_no_new_request::fails;

/// As in the real load balancer, a request that cannot have been processed is retried on another target.
const MAX_ATTEMPTS: usize = 3;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A request that has been assigned to a target.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) target: Key,
    deployment: String,
    flight: u64,
    tried: Vec<Key>,
}

impl Process {
    /// Sends a client request and schedules the next one.
    pub(super) fn ask(&mut self, group: String) {
        let pause = self.random.milliseconds(40, 160);
        let mut table = self.table.iter().flat_map(|table| &table.target_groups);
        let found = table.find(|candidate| candidate.target_group_arn == group);
        let Some(deployment) = found.map(|group| group.deployment.clone()) else {
            return;
        };
        if let Some(chosen) = self.route(&group) {
            self.send(&chosen, deployment, Vec::new());
        }
        self.plan(pause, ScheduledEvent::Ask(group));
    }

    /// Draws a target group by the weights of the rule that names `group`, if one does.
    fn route(&mut self, group: &str) -> Option<String> {
        let listeners = self.table.iter().flat_map(|table| &table.listeners);
        let mut forwards = listeners
            .flat_map(|listener| &listener.rules)
            .map(|rule| &rule.forward);
        let forward = forwards.find(|forward| {
            forward
                .iter()
                .any(|weighted| weighted.target_group_arn == group)
        })?;
        let lots: Vec<_> = forward
            .iter()
            .flat_map(|weighted| std::iter::repeat_n(weighted, weighted.weight as usize))
            .collect();
        Some(self.random.pick(&lots).target_group_arn.clone())
    }

    fn send(&mut self, group: &str, deployment: String, tried: Vec<Key>) {
        let able = |state: Option<State>| {
            let of_group = self.targets.range((group.to_owned(), String::new())..);
            let of_group = of_group.take_while(|(key, _)| key.0 == group);
            let fit = of_group.filter(|(key, target)| !target.draining && !tried.contains(key));
            let fit =
                fit.filter(|(_, target)| state.is_none_or(|state| target.health.state == state));
            fit.map(|(key, _)| key.clone()).collect::<Vec<_>>()
        };
        let mut fit = able(Some(State::Healthy));
        if fit.is_empty() {
            // Fail open when no target is healthy.
            fit = able(None);
        }
        if fit.is_empty() || tried.len() >= MAX_ATTEMPTS {
            // It is not a failure if the group has never served a request.
            if !tried.is_empty() || self.counts.contains_key(&deployment) {
                self.count(&deployment).failed += 1;
                fails(&self.world, &node_id(self.number), group, "no target");
            }
            return;
        }
        self.turn += 1;
        let target = fit[self.turn % fit.len()].clone();
        let flight = self
            .world
            .balancers
            .take_off(&self.world, &node_id(self.number), &target.1);
        self.next += 1;
        let number = self.next;
        let request = Request {
            target,
            deployment,
            flight,
            tried,
        };
        self.requests.insert(number, request);
        let after = self.random.milliseconds(1, 4);
        self.plan(after, ScheduledEvent::Arrive(number));
    }

    pub(super) fn arrive(&mut self, number: u64) {
        let Some(request) = self.requests.get(&number) else {
            return;
        };
        let target = self.targets.get(&request.target);
        let found = target.map(|target| self.look(&target.address, target.port, &request.target.1));
        match found {
            Some(ConnectResult::Container(_)) => {
                self.world.balancers.arrive(request.flight);
                let slow = match self.random.between(0, 99) {
                    0..=1 => (2_000, 9_000),
                    2..=20 => (100, 900),
                    _ => (2, 60),
                };
                let after = self.random.milliseconds(slow.0, slow.1);
                self.plan(after, ScheduledEvent::Answer(number));
            }
            Some(ConnectResult::Nobody) | None => self.pass_on(number),
            Some(ConnectResult::Silence) if request.tried.contains(&request.target) => {
                self.pass_on(number);
            }
            Some(ConnectResult::Silence) => {
                // Retry elsewhere after the connect timeout.
                let target = request.target.clone();
                if let Some(request) = self.requests.get_mut(&number) {
                    request.tried.push(target);
                }
                self.plan(CONNECT_TIMEOUT, ScheduledEvent::Arrive(number));
            }
        }
    }

    fn pass_on(&mut self, number: u64) {
        let Some(mut request) = self.requests.remove(&number) else {
            return;
        };
        self.world.balancers.land(request.flight);
        if !request.tried.contains(&request.target) {
            request.tried.push(request.target.clone());
        }
        self.count(&request.deployment).retried += 1;
        self.let_go(&request.target);
        self.send(&request.target.0, request.deployment, request.tried);
    }

    pub(super) fn answer(&mut self, number: u64) {
        let Some(request) = self.requests.remove(&number) else {
            return;
        };
        if self.world.balancers.land(request.flight) {
            self.count(&request.deployment).served += 1;
        } else {
            self.count(&request.deployment).failed += 1;
            let (node, group) = (node_id(self.number), &request.target.0);
            fails(&self.world, &node, group, "the target broke off");
        }
        self.let_go(&request.target);
    }

    /// Triggers a report when a request to a draining target ends, since it may have been the last.
    fn let_go(&mut self, key: &Key) {
        self.changed |= self.targets.get(key).is_some_and(|target| target.draining);
    }

    pub(super) fn cut_overdue(&mut self) {
        let now = Instant::now();
        let overdue = |target: &super::Target| target.deadline.is_some_and(|at| at <= now);
        let keys: Vec<Key> = self
            .targets
            .iter_mut()
            .filter(|(_, target)| overdue(target))
            .map(|(key, target)| {
                target.cut = true;
                key.clone()
            })
            .collect();
        let cut = |_: &u64, request: &mut Request| keys.contains(&request.target);
        for (_, request) in self.requests.extract_if(.., cut).collect::<Vec<_>>() {
            self.world.balancers.land(request.flight);
            self.count(&request.deployment).cut += 1;
        }
        self.changed = true;
    }

    fn count(&mut self, deployment: &str) -> &mut DeploymentCounts {
        let counts = self.counts.entry(deployment.to_owned());
        counts.or_insert_with(|| DeploymentCounts {
            deployment: deployment.to_owned(),
            ..DeploymentCounts::default()
        })
    }
}
