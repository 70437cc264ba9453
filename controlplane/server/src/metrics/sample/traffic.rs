//! Request metrics for each listener, target group and deployment, summed over all load balancers.

use std::collections::BTreeMap;

use roadstead_core::id::TargetGroupName;
use roadstead_core::state::service::Service;
use roadstead_core::state::task::{DesiredStatus, TargetHealth};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::counters::{Counters, Entries};
use roadstead_proto::lb::{NodeReport, Traffic};

use super::{INTERVAL, Labels, Round};

const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];
const UNBOUNDED: u64 = u64::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Listener,
    TargetGroup,
    Deployment,
}

/// Names an entry of a load balancer's report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    kind: Kind,
    arn: String,
    name: String,
}

/// One process of a load balancer.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// The last round that had its report.
    pub(super) seen: u64,
    /// Whether that round knew its increases.
    pub(super) is_counted: bool,
    counters: Counters,
}

type Nodes = BTreeMap<String, Node>;

/// Request counts for one round.
#[derive(Debug, Default)]
pub(super) struct Counted {
    by_target: [f64; 5],
    by_load_balancer: [f64; 5],
    failed: f64,
    /// Response counts by latency upper bound, in microseconds.
    buckets: BTreeMap<u64, f64>,
}

impl Kind {
    fn entries(self, counters: &Counters) -> &Entries<Traffic> {
        match self {
            Self::Listener => &counters.listeners,
            Self::TargetGroup => &counters.target_groups,
            Self::Deployment => &counters.deployments,
        }
    }
}

/// Returns the increases since the last round, summed over all load balancers, and remembers the new totals.
pub(super) fn count(nodes: &mut Nodes, reports: &[NodeReport], at: u64) -> BTreeMap<Key, Counted> {
    let (nothing, mut all) = (Traffic::default(), BTreeMap::<_, Counted>::new());
    for report in reports {
        // Count from zero only for a new process: a previous leader may already have recorded an older one's counts.
        let is_counted = nodes.contains_key(&report.incarnation)
            || report.uptime_milliseconds <= (INTERVAL + 2) * 1000;
        let node = nodes.entry(report.incarnation.clone()).or_default();

        for (kind, list) in [
            (Kind::Listener, &report.listeners),
            (Kind::TargetGroup, &report.target_groups),
            (Kind::Deployment, &report.deployments),
        ] {
            for now in list.iter().filter(|_| is_counted) {
                let before = kind.entries(&node.counters).get(now).unwrap_or(&nothing);
                let key = Key {
                    kind,
                    arn: now.arn.clone(),
                    name: now.name.clone(),
                };
                all.entry(key)
                    .or_default()
                    .add(before, now, &report.bucket_bounds);
            }
        }
        (node.seen, node.is_counted) = (at, is_counted);
        node.counters.update(report);
    }
    all
}

/// Returns the keys of a service's deployments.
pub(super) fn keys_of(state: &ClusterState, service: &Service) -> impl Iterator<Item = Key> {
    service.spec.target_groups().flat_map(|group| {
        let arn = state.arns().target_group(group);
        service.deployments.iter().map(move |deployment| Key {
            kind: Kind::Deployment,
            arn: arn.clone(),
            name: deployment.id.to_string(),
        })
    })
}

pub(super) fn sample(
    round: &mut Round<'_>,
    state: &ClusterState,
    key: &Key,
    increases: &BTreeMap<Key, Counted>,
    nodes: &Nodes,
) {
    let Key { kind, arn, name } = key;
    let reporting = nodes
        .values()
        .filter(|node| node.seen == round.at && node.is_counted);
    let mut entries = reporting.flat_map(|node| kind.entries(&node.counters).named(name));
    if !increases.contains_key(key) && !entries.any(|entry| entry.arn == *arn) {
        return;
    }

    let nothing = Counted::default();
    let counted = increases.get(key).unwrap_or(&nothing);
    match kind {
        Kind::Listener => {
            let labels = [("load_balancer", part(arn, 2)), ("port", name)];
            counted.record(round, "listener", &labels, counted.requests());
        }
        Kind::TargetGroup => target_group(round, state, part(arn, 1), counted),
        Kind::Deployment => deployment(round, state, part(arn, 1), name, counted),
    }
}

pub(super) fn targets(round: &mut Round<'_>, state: &ClusterState, group: &TargetGroupName) {
    if state.target_groups.contains_key(group) {
        let ((healthy, unhealthy), labels) = (
            count_targets(state, group),
            [("target_group", group.as_str())],
        );
        round.gauge("target_group_healthy_targets", &labels, healthy);
        round.gauge("target_group_unhealthy_targets", &labels, unhealthy);
    }
}

/// Counts a group's healthy and unhealthy targets.
fn count_targets(state: &ClusterState, group: &TargetGroupName) -> (f64, f64) {
    let tasks = state
        .services_of_group(group)
        .flat_map(|service| state.live_tasks_of(&service.id));
    let serving = tasks.filter(|task| task.desired_status == DesiredStatus::Running);

    let (mut healthy, mut unhealthy) = (0.0, 0.0);
    for health in serving.filter_map(|task| task.target_health.get(group)) {
        match health {
            TargetHealth::Healthy => healthy += 1.0,
            TargetHealth::Unhealthy { .. } => unhealthy += 1.0,
            TargetHealth::Initial { .. } => {}
        }
    }
    (healthy, unhealthy)
}

fn target_group(round: &mut Round<'_>, state: &ClusterState, name: &str, counted: &Counted) {
    let labels = [("target_group", name)];
    // These are AWS's RequestCount and RequestCountPerTarget, which omit requests that reached no target.
    let requests: f64 = counted.by_target.iter().sum();
    counted.record(round, "target_group", &labels, requests);

    let (healthy, _) = count_targets(state, &TargetGroupName::new(name));
    round.counter(
        "target_group_requests_per_target_total",
        &labels,
        requests / healthy.max(1.0),
        1,
    );
}

fn deployment(
    round: &mut Round<'_>,
    state: &ClusterState,
    group: &str,
    id: &str,
    counted: &Counted,
) {
    for service in state.services_of_group(&TargetGroupName::new(group)) {
        if let Some(deployment) = service
            .deployments
            .iter()
            .find(|deployment| deployment.id.to_string() == id)
        {
            let revision = deployment.task_definition.to_string();
            let labels = [
                ("cluster", service.id.cluster.as_str()),
                ("service", service.id.service.as_str()),
                ("revision", &revision),
                ("deployment", id),
                ("target_group", group),
            ];
            counted.record(round, "deployment", &labels, counted.requests());
        }
    }
}

/// Returns a part of `listener/app/NAME/…` or `targetgroup/NAME/…`.
fn part(arn: &str, index: usize) -> &str {
    arn::resource(arn)
        .and_then(|parts| parts.get(index).copied())
        .unwrap_or(arn)
}

/// Returns a counter's increase, treating a decrease as a reset to zero.
fn grown(before: &[u64], now: &[u64], index: usize) -> f64 {
    let [before, now] = [before, now].map(|counts| counts.get(index).copied().unwrap_or(0));
    now.checked_sub(before).unwrap_or(now) as f64
}

impl Counted {
    fn add(&mut self, before: &Traffic, now: &Traffic, bounds: &[u64]) {
        for class in 0..CLASSES.len() {
            self.by_target[class] += grown(&before.by_target, &now.by_target, class);
            self.by_load_balancer[class] +=
                grown(&before.by_load_balancer, &now.by_load_balancer, class);
        }
        self.failed += grown(&[before.failed], &[now.failed], 0);
        for (index, bound) in bounds.iter().chain(&[UNBOUNDED]).enumerate() {
            *self.buckets.entry(*bound).or_default() += grown(&before.buckets, &now.buckets, index);
        }
    }

    fn requests(&self) -> f64 {
        self.by_target.iter().chain(&self.by_load_balancer).sum()
    }

    /// Status class and latency series start at their first response, so that an idle group has few series. The 5xx
    /// series always exist.
    fn record(&self, round: &mut Round<'_>, of: &str, labels: &Labels<'_>, requests: f64) {
        round.counter(&format!("{of}_requests_total"), labels, requests, 1);
        round.counter(
            &format!("{of}_failed_requests_total"),
            labels,
            self.failed,
            1,
        );
        let name = format!("{of}_answers_total");
        for (by, counts) in [
            ("target", self.by_target),
            ("load_balancer", self.by_load_balancer),
        ] {
            for (code, count) in CLASSES.into_iter().zip(counts) {
                let labels = [labels, &[("by", by), ("code", code)]].concat();
                if count > 0.0 || code == "5xx" || round.has_counter(&name, &labels) {
                    round.counter(&name, &labels, count, 1);
                }
            }
        }
        let name = format!("{of}_answer_seconds_count");
        let answers = self.buckets.values().sum();
        if answers > 0.0 || round.has_counter(&name, labels) {
            round.counter(&name, labels, answers, 1);
            let (name, mut below) = (format!("{of}_answer_seconds_bucket"), 0.0);
            for (bound, count) in &self.buckets {
                let bound = match *bound {
                    UNBOUNDED => "+Inf".to_owned(),
                    microseconds => (microseconds as f64 / 1e6).to_string(),
                };
                below += count;
                round.counter(&name, &[labels, &[("le", &bound)]].concat(), below, 1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Sampler;
    use super::*;

    #[test]
    fn no_request_counts_twice_through_restarts_and_absences_of_load_balancers() {
        let report = |&(incarnation, age, answers): &(&str, u64, u64)| {
            let web = Traffic {
                arn: "web".to_owned(),
                by_target: vec![0, answers],
                ..Traffic::default()
            };
            NodeReport {
                incarnation: incarnation.to_owned(),
                uptime_milliseconds: age * 1000,
                target_groups: vec![web],
                ..NodeReport::default()
            }
        };
        let mut sampler = Sampler::default();
        let mut round = |at, reports: &[_]| {
            let points = sampler.sample(
                at,
                &ClusterState::default(),
                BTreeMap::new(),
                &Vec::from_iter(reports.iter().map(report)),
            );
            let requests = points
                .iter()
                .rfind(|(series, _)| series.name() == "roadstead_target_group_requests_total");
            requests.map(|(_, point)| (point.sum, point.value))
        };
        assert_eq!(round(10, &[("a", 500, 9000), ("b", 500, 100)]), None);
        assert_eq!(
            round(20, &[("a", 510, 9005), ("b", 510, 102)]),
            Some((7.0, 7.0))
        );
        assert_eq!(round(30, &[("new a", 4, 3)]), Some((3.0, 10.0)));
        assert_eq!(
            round(40, &[("new a", 14, 4), ("b", 530, 110)]),
            Some((9.0, 19.0))
        );
    }

    #[test]
    fn the_load_balancers_errors_do_not_change_a_target_groups_request_count() {
        let web = Traffic {
            arn: "web".to_owned(),
            by_target: vec![0, 2],
            by_load_balancer: vec![0, 0, 0, 0, 7],
            ..Traffic::default()
        };
        let reports = [NodeReport {
            target_groups: vec![web],
            ..NodeReport::default()
        }];
        let points =
            Sampler::default().sample(10, &ClusterState::default(), BTreeMap::new(), &reports);
        let sum = |name: &str, by: &str| -> f64 {
            let name = format!("roadstead_target_group_{name}");
            points
                .iter()
                .filter(|(series, _)| series.name() == name && series.label("by") == by)
                .map(|(_, point)| point.sum)
                .sum()
        };
        assert_eq!(sum("answers_total", "load_balancer"), 7.0);
        assert_eq!(sum("requests_total", ""), 2.0);
        assert_eq!(sum("requests_per_target_total", ""), 2.0);
    }
}
