//! Request metrics for each listener, target group and deployment, summed over all load balancers.

use std::collections::BTreeMap;
use std::sync::Arc;

use roadstead_core::state::task::{DesiredStatus, TargetHealth};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::lb::{NodeReport, Traffic};

use super::{INTERVAL, Labels, Round};

const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];
const UNBOUNDED: u64 = u64::MAX;

/// A load balancer's report of an earlier round, and its newest.
type Pair<'a> = (&'a NodeReport, &'a NodeReport);

/// Request counts for one round.
#[derive(Debug, Default)]
struct Counted {
    by_target: [f64; 5],
    by_load_balancer: [f64; 5],
    failed: f64,
    /// Response counts by latency upper bound, in microseconds.
    buckets: BTreeMap<u64, f64>,
}

pub(super) fn sample(
    round: &mut Round<'_>,
    state: &ClusterState,
    earlier: &BTreeMap<String, (u64, Arc<NodeReport>)>,
    reports: &[Arc<NodeReport>],
) {
    let nothing = NodeReport::default();
    let pairs = reports.iter().filter_map(|now| {
        let before = earlier.get(&now.incarnation).map(|(_, before)| &**before);
        // Count from zero only for a new process: a previous leader may already have recorded an older one's counts.
        let is_new = now.uptime_milliseconds <= (INTERVAL + 2) * 1000;
        Some((before.or(is_new.then_some(&nothing))?, &**now))
    });
    let pairs: Vec<Pair<'_>> = pairs.collect();
    for ((listener, port), counted) in count(&pairs, |report| &report.listeners) {
        let labels = [("load_balancer", part(listener, 2)), ("port", port)];
        counted.record(round, "listener", &labels, counted.requests());
    }
    target_groups(round, state, &pairs);
    deployments(round, state, &pairs);
}

fn target_groups(round: &mut Round<'_>, state: &ClusterState, pairs: &[Pair<'_>]) {
    let mut targets: BTreeMap<_, _> = state
        .target_groups
        .keys()
        .map(|name| (name.as_str(), (0.0_f64, 0.0)))
        .collect();
    let serving = state
        .tasks
        .values()
        .filter(|task| task.desired_status == DesiredStatus::Running && !task.stopped());
    for (group, health) in serving.flat_map(|task| &task.target_health) {
        let (healthy, unhealthy) = targets.entry(group.as_str()).or_default();
        match health {
            TargetHealth::Healthy => *healthy += 1.0,
            TargetHealth::Unhealthy { .. } => *unhealthy += 1.0,
            TargetHealth::Initial { .. } => {}
        }
    }
    for ((group, _), counted) in count(pairs, |report| &report.target_groups) {
        let name = part(group, 1);
        let labels = [("target_group", name)];
        // These are AWS's RequestCount and RequestCountPerTarget, which omit requests that reached no target.
        let requests: f64 = counted.by_target.iter().sum();
        counted.record(round, "target_group", &labels, requests);
        let healthy = targets
            .get(name)
            .map_or(1.0, |(healthy, _)| healthy.max(1.0));
        round.counter(
            "target_group_requests_per_target_total",
            &labels,
            requests / healthy,
            1,
        );
    }
    for (name, (healthy, unhealthy)) in targets {
        let labels = [("target_group", name)];
        round.gauge("target_group_healthy_targets", &labels, healthy);
        round.gauge("target_group_unhealthy_targets", &labels, unhealthy);
    }
}

fn deployments(round: &mut Round<'_>, state: &ClusterState, pairs: &[Pair<'_>]) {
    let mut known = BTreeMap::new();
    for service in state.services.values() {
        known.extend(service.deployments.iter().map(|deployment| {
            (
                deployment.id.to_string(),
                (&service.id, &deployment.task_definition),
            )
        }));
    }
    for ((group, deployment), counted) in count(pairs, |report| &report.deployments) {
        let Some((id, revision)) = known.get(deployment) else {
            continue;
        };
        let revision = revision.to_string();
        let labels = [
            ("cluster", id.cluster.as_str()),
            ("service", id.service.as_str()),
            ("revision", &revision),
            ("deployment", deployment),
            ("target_group", part(group, 1)),
        ];
        counted.record(round, "deployment", &labels, counted.requests());
    }
}

/// Returns a part of `listener/app/NAME/…` or `targetgroup/NAME/…`.
fn part(arn: &str, index: usize) -> &str {
    arn::resource(arn)
        .and_then(|parts| parts.get(index).copied())
        .unwrap_or(arn)
}

/// Sums the counter increases in `list` across all reports, by ARN and name.
fn count<'a>(
    pairs: &[Pair<'a>],
    list: fn(&NodeReport) -> &Vec<Traffic>,
) -> BTreeMap<(&'a str, &'a str), Counted> {
    let key = |traffic: &'a Traffic| (traffic.arn.as_str(), traffic.name.as_str());
    let (nothing, mut all) = (Traffic::default(), BTreeMap::<_, Counted>::new());
    for (earlier, report) in pairs {
        let earlier: BTreeMap<_, _> = list(earlier)
            .iter()
            .map(|traffic| (key(traffic), traffic))
            .collect();
        for now in list(report) {
            let before = earlier.get(&key(now)).copied().unwrap_or(&nothing);
            all.entry(key(now))
                .or_default()
                .add(before, now, &report.bucket_bounds);
        }
    }
    all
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
        let (name, answers) = (
            format!("{of}_answer_seconds_count"),
            self.buckets.values().sum(),
        );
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
            Arc::new(NodeReport {
                incarnation: incarnation.to_owned(),
                uptime_milliseconds: age * 1000,
                target_groups: vec![web],
                ..NodeReport::default()
            })
        };
        let mut sampler = Sampler::default();
        let mut round = |at, reports: &[_]| {
            let points = sampler.sample(
                at,
                &ClusterState::default(),
                BTreeMap::new(),
                reports.iter().map(report).collect(),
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
        let reports = vec![Arc::new(NodeReport {
            target_groups: vec![web],
            ..NodeReport::default()
        })];
        let points =
            Sampler::default().sample(10, &ClusterState::default(), BTreeMap::new(), reports);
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
