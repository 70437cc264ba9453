//! Converts the counters that agents and load balancers report into one round of points. Performs no I/O.
//!
//! An increase needs two reports, so a new leader has none in its first round. Its running totals start at zero, which
//! Prometheus treats as a counter reset.
//!
//! A service, target group or listener whose samples are all zero is *quiet*. Its points are marked as repeating, and it is not sampled
//! again until it changes or the next hour begins. Readers see the same points as if it were.

mod counts;
mod traffic;
mod usage;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use roadstead_core::ClusterState;
use roadstead_core::id::{ContainerInstanceId, ServiceId, TargetGroupName};
use roadstead_proto::console::InstanceUsage;
use roadstead_proto::lb::NodeReport;
use roadstead_store::metrics::{Point, Series, Tier};

use super::INTERVAL;

/// Seconds to retain a report or total that is not updated.
const MEMORY: u64 = 60;

type Labels<'a> = [(&'a str, &'a str)];

/// Something that has series of its own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Service(ServiceId),
    Targets(TargetGroupName),
    Traffic(traffic::Key),
}

/// State that a leader carries between rounds. Each entry has the time of its round.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    hosts: BTreeMap<ContainerInstanceId, (u64, InstanceUsage)>,
    /// By the incarnation of the load balancer.
    nodes: BTreeMap<String, traffic::Node>,
    totals: HashMap<Series, (u64, f64)>,
    /// The services and target groups of the last round.
    last: Option<(u64, Box<ClusterState>)>,
    /// The subjects that were not quiet in the last round.
    awake: BTreeSet<Subject>,
    /// The repeating points of the others.
    quiet: BTreeMap<Subject, Vec<(Series, Point)>>,
}

impl Sampler {
    /// Returns whether the round at this time needs more than the changed counters of a load balancer process.
    pub(super) fn needs_all_counters(&self, incarnation: &str, at: u64) -> bool {
        let node = self.nodes.get(incarnation);
        self.begins_hour(at)
            || node.is_none_or(|node| !node.is_counted || at.abs_diff(node.seen) > MEMORY)
    }

    /// No point repeats beyond its hour, so such a round samples every subject.
    fn begins_hour(&self, at: u64) -> bool {
        self.last
            .as_ref()
            .is_none_or(|(last, _)| !is_same_hour(*last, at))
    }

    pub(super) fn sample(
        &mut self,
        at: u64,
        state: &ClusterState,
        hosts: BTreeMap<ContainerInstanceId, InstanceUsage>,
        reports: &[NodeReport],
    ) -> Vec<(Series, Point)> {
        let is_fresh = |seen: u64| at.abs_diff(seen) <= MEMORY;
        self.hosts.retain(|_, (seen, _)| is_fresh(*seen));
        self.nodes.retain(|_, node| is_fresh(node.seen));
        self.totals.retain(|_, (seen, _)| is_fresh(*seen));

        let counted = traffic::count(&mut self.nodes, reports, at);
        let mut subjects = self.due_subjects(at, state);
        subjects.extend(counted.keys().cloned().map(Subject::Traffic));
        if reports.iter().any(|report| !report.has_only_changes) {
            // A complete report may lack a listener or a target group that was deleted.
            subjects.extend(
                self.quiet
                    .keys()
                    .filter(|subject| matches!(subject, Subject::Traffic(_)))
                    .cloned(),
            );
        }

        let mut round = Round {
            at,
            totals: &mut self.totals,
            points: Vec::new(),
        };
        usage::sample(&mut round, state, &self.hosts, &hosts);
        counts::clusters(&mut round, state);
        for subject in subjects {
            let repeated = self.quiet.remove(&subject).unwrap_or_default();
            let repeating = round.of_subject(repeated, |round| match &subject {
                Subject::Service(id) => counts::service(round, state, id),
                Subject::Targets(group) => traffic::targets(round, state, group),
                Subject::Traffic(key) => traffic::sample(round, state, key, &counted, &self.nodes),
            });
            match repeating {
                None => drop(self.awake.insert(subject)),
                Some(points) if points.is_empty() => {}
                Some(points) => drop(self.quiet.insert(subject, points)),
            }
        }

        self.hosts
            .extend(hosts.into_iter().map(|(id, usage)| (id, (at, usage))));
        let mut last = Box::<ClusterState>::default();
        (last.services, last.target_groups) = (state.services.clone(), state.target_groups.clone());
        self.last = Some((at, last));
        round.points
    }

    /// Returns the subjects that may not be quiet, apart from those with new requests.
    fn due_subjects(&mut self, at: u64, state: &ClusterState) -> BTreeSet<Subject> {
        let mut subjects = std::mem::take(&mut self.awake);
        let nothing = ClusterState::default();
        let earlier = match &self.last {
            Some((_, earlier)) if !self.begins_hour(at) => earlier.as_ref(),
            Some(_) | None => {
                subjects.extend(self.quiet.keys().cloned());
                &nothing
            }
        };

        let changed = state.services.changes_since(&earlier.services);
        let changed = changed.flat_map(|(old, new)| old.into_iter().chain(new));
        for service in changed.chain(state.services_with_tasks()) {
            subjects.insert(Subject::Service(service.id.clone()));
            subjects.extend(service.spec.target_groups().cloned().map(Subject::Targets));
            subjects.extend(traffic::keys_of(state, service).map(Subject::Traffic));
        }

        if !earlier.target_groups.ptr_eq(&state.target_groups) {
            let groups = earlier
                .target_groups
                .keys()
                .chain(state.target_groups.keys());
            let is_changed = |name: &&TargetGroupName| {
                earlier.target_groups.contains_key(*name) != state.target_groups.contains_key(*name)
            };
            subjects.extend(groups.filter(is_changed).cloned().map(Subject::Targets));
        }
        subjects
    }
}

fn is_same_hour(one: u64, other: u64) -> bool {
    one / Tier::HOURS.step == other / Tier::HOURS.step
}

/// The points of one round. Names are given without `roadstead_`.
struct Round<'a> {
    at: u64,
    totals: &'a mut HashMap<Series, (u64, f64)>,
    points: Vec<(Series, Point)>,
}

impl Round<'_> {
    /// Lets `record` add the points of one subject, and returns its repeating points if it is quiet. `repeated` are the earlier ones.
    fn of_subject(
        &mut self,
        repeated: Vec<(Series, Point)>,
        record: impl FnOnce(&mut Self),
    ) -> Option<Vec<(Series, Point)>> {
        let (at, start) = (self.at, self.points.len());
        self.totals.extend(
            repeated
                .iter()
                .map(|(series, point)| (series.clone(), (at, point.value))),
        );
        record(self);

        let own = &mut self.points[start..];
        let is_quiet = own.iter().all(|(_, point)| point.maximum == 0.0);
        let mut repeating = Vec::new();
        for (series, point) in own
            .iter_mut()
            .filter(|(_, point)| is_quiet && point.at == at)
        {
            self.totals.remove(series);
            repeating.push((series.clone(), *point));
            *point = point.repeating();
        }

        let continues = |(old, new): (&(Series, Point), &(Series, Point))| {
            old.0 == new.0 && is_same_hour(old.1.at, at)
        };
        if is_quiet
            && repeated.len() == repeating.len()
            && repeated.iter().zip(&repeating).all(continues)
        {
            self.points.truncate(start);
            return Some(repeated);
        }

        // An ordinary point ends the repetition of a series that no longer exists.
        for (series, point) in repeated
            .into_iter()
            .filter(|(_, point)| is_same_hour(point.at, at))
        {
            if self.points[start..]
                .iter()
                .all(|(other, _)| *other != series)
            {
                self.points.push((series, Point { at, ..point }));
            }
        }
        is_quiet.then_some(repeating)
    }

    fn gauge(&mut self, name: &str, labels: &Labels<'_>, value: f64) {
        self.point(name, labels, Point::from_value(self.at, value));
    }

    /// Rounds to three decimals, which halves the storage size.
    fn point(&mut self, name: &str, labels: &Labels<'_>, mut point: Point) {
        for number in [
            &mut point.sum,
            &mut point.minimum,
            &mut point.maximum,
            &mut point.value,
        ] {
            *number = (*number * 1e3).round() / 1e3;
        }
        point.at = self.at;
        self.points.push((series(name, labels), point));
    }

    /// Records a counter's increase over `rounds` rounds.
    fn counter(&mut self, name: &str, labels: &Labels<'_>, increase: f64, rounds: u64) {
        let (series, at, count) = (series(name, labels), self.at, rounds as f64);
        let before = self.totals.get(&series).map(|(_, total)| *total);
        if before.is_none() {
            // Without an initial zero, a rate would miss the first increase.
            let zero = Point {
                at: at.saturating_sub(rounds * INTERVAL),
                ..Point::default()
            };
            self.points.push((series.clone(), zero));
        }
        let value = before.unwrap_or(0.0) + increase;
        self.totals.insert(series.clone(), (at, value));
        self.points.push((
            series,
            Point {
                count,
                sum: increase,
                value,
                ..Point::from_value(at, increase / count)
            },
        ));
    }

    fn has_counter(&self, name: &str, labels: &Labels<'_>) -> bool {
        self.totals.contains_key(&series(name, labels))
    }
}

fn series(name: &str, labels: &Labels<'_>) -> Series {
    Series::new(&format!("roadstead_{name}"), labels)
}

#[cfg(test)]
mod tests {
    use roadstead_proto::lb::Traffic;

    use super::*;

    #[test]
    fn a_listener_without_requests_has_points_only_when_it_changes_and_once_an_hour() {
        let mut sampler = Sampler::default();
        let mut round = |at, has_only_changes, requests: Option<u64>| {
            let listener = requests.map(|count| Traffic {
                arn: "web".to_owned(),
                by_target: vec![0, count],
                ..Traffic::default()
            });
            let report = NodeReport {
                has_only_changes,
                listeners: Vec::from_iter(listener),
                ..NodeReport::default()
            };
            let points = sampler.sample(at, &ClusterState::default(), BTreeMap::new(), &[report]);

            let requests = points
                .iter()
                .rfind(|(series, _)| series.name() == "roadstead_listener_requests_total");
            requests.map(|(_, point)| (point.at, point.sum, point.value))
        };

        assert_eq!(round(3550, false, Some(5)), Some((3550, 5.0, 5.0)));
        assert_eq!(round(3560, true, None), Some((3561, 0.0, 5.0)));
        assert_eq!(round(3570, true, None), None);
        assert_eq!(round(3580, false, Some(5)), None);
        assert_eq!(round(3600, false, Some(5)), Some((3601, 0.0, 5.0)));
        assert_eq!(round(3610, true, Some(7)), Some((3610, 2.0, 7.0)));
        assert_eq!(round(3620, true, None), Some((3621, 0.0, 7.0)));

        // The listener is deleted.
        assert_eq!(round(3630, false, None), Some((3630, 0.0, 7.0)));
        assert_eq!(round(3640, false, None), None);
    }
}
