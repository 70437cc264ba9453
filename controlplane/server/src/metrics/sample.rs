//! Converts the counters that agents and load balancers report into one round of points. Performs no I/O.
//!
//! An increase needs two reports, so a new leader has none in its first round. Its running totals start at zero, which
//! Prometheus treats as a counter reset.

mod counts;
mod traffic;
mod usage;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::id::ContainerInstanceId;
use roadstead_proto::console::InstanceUsage;
use roadstead_proto::lb::NodeReport;
use roadstead_store::metrics::{Point, Series};

use super::INTERVAL;

/// Seconds to retain a report or total that is not updated.
const MEMORY: u64 = 60;

type Labels<'a> = [(&'a str, &'a str)];

/// State that a leader carries between rounds. Each entry has the time of its round.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    hosts: BTreeMap<ContainerInstanceId, (u64, InstanceUsage)>,
    /// By the incarnation of the load balancer.
    reports: BTreeMap<String, (u64, Arc<NodeReport>)>,
    totals: HashMap<Series, (u64, f64)>,
}

impl Sampler {
    pub(super) fn sample(
        &mut self,
        at: u64,
        state: &ClusterState,
        hosts: BTreeMap<ContainerInstanceId, InstanceUsage>,
        reports: Vec<Arc<NodeReport>>,
    ) -> Vec<(Series, Point)> {
        let is_fresh = |seen: u64| at.abs_diff(seen) <= MEMORY;
        self.hosts.retain(|_, (seen, _)| is_fresh(*seen));
        self.reports.retain(|_, (seen, _)| is_fresh(*seen));
        self.totals.retain(|_, (seen, _)| is_fresh(*seen));

        let mut round = Round {
            at,
            totals: &mut self.totals,
            points: Vec::new(),
        };
        usage::sample(&mut round, state, &self.hosts, &hosts);
        counts::sample(&mut round, state);
        traffic::sample(&mut round, state, &self.reports, &reports);

        self.hosts
            .extend(hosts.into_iter().map(|(id, usage)| (id, (at, usage))));
        self.reports.extend(
            reports
                .into_iter()
                .map(|report| (report.incarnation.clone(), (at, report))),
        );
        round.points
    }
}

/// The points of one round. Names are given without `roadstead_`.
struct Round<'a> {
    at: u64,
    totals: &'a mut HashMap<Series, (u64, f64)>,
    points: Vec<(Series, Point)>,
}

impl Round<'_> {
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
