//! Recent response statistics for each deployment. Load balancers report cumulative totals, and this module stores the
//! deltas.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::deployment::analysis::{self, ResponseStats, Window};
use roadstead_core::id::DeploymentId;
use roadstead_core::state::service::comparison::Comparison;
use roadstead_core::state::service::{Deployment, TrafficAnalysis};
use roadstead_proto::counters::Counters;
use roadstead_proto::lb::{NodeReport, Traffic};

/// A deployment is forgotten when no load balancer has reported it for this long.
const WINDOW_RETENTION: Duration = Duration::from_secs(600);
/// The index of 5xx among the status classes.
const SERVER_ERRORS: usize = 4;

/// Windows by deployment name, each with the time of its last report.
#[derive(Debug, Default)]
pub(super) struct Windows(BTreeMap<String, (Timestamp, Window)>);

impl Windows {
    /// Adds a load balancer's counts since its previous report.
    pub(super) fn add(&mut self, known: &Counters, report: &NodeReport, now: Timestamp) {
        let nothing = Traffic::default();
        for traffic in &report.deployments {
            let before = known.deployments.get(traffic).unwrap_or(&nothing);
            let (reported, window) = self.0.entry(traffic.name.clone()).or_default();
            *reported = now;
            window.add(&growth(before, traffic, &report.bucket_bounds), now);
        }
        if !report.has_only_changes {
            self.0
                .retain(|_, (reported, _)| now.since(*reported) < WINDOW_RETENTION);
        }
    }

    pub(super) fn get(&self, id: DeploymentId) -> Option<&Window> {
        self.0.get(&id.to_string()).map(|(_, window)| window)
    }

    pub(super) fn compare(
        &self,
        deployment: &Deployment,
        analysis: TrafficAnalysis,
    ) -> Option<Comparison> {
        let nothing = Window::default();
        analysis::compare(
            self.get(deployment.id)?,
            self.get(deployment.source?).unwrap_or(&nothing),
            analysis,
        )
    }
}

fn growth(before: &Traffic, after: &Traffic, bounds: &[u64]) -> ResponseStats {
    let grown = |before: &[u64], after: &[u64]| -> Vec<u64> {
        let before = before.iter().chain(std::iter::repeat(&0));
        after
            .iter()
            .zip(before)
            .map(|(after, before)| after.saturating_sub(*before))
            .collect()
    };
    let answered = grown(&before.by_target, &after.by_target);
    let failed = after.failed.saturating_sub(before.failed);
    // The last bucket has no upper bound, so use its lower bound.
    let starts = [&0].into_iter().chain(bounds);
    let ends = bounds.iter().chain(bounds.last());
    let buckets = starts.zip(ends).map(|(from, to)| (*from, *to.max(from)));
    let latencies = buckets.zip(grown(&before.buckets, &after.buckets));
    ResponseStats {
        requests: answered.iter().sum::<u64>() + failed,
        errors: answered.get(SERVER_ERRORS).unwrap_or(&0) + failed,
        latencies: latencies.filter(|(_, count)| *count > 0).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_5xx_and_requests_without_an_answer_since_the_last_report() {
        let traffic = |by_target: [u64; 5], failed, buckets: [u64; 3]| Traffic {
            by_target: by_target.to_vec(),
            failed,
            buckets: buckets.to_vec(),
            ..Traffic::default()
        };
        let before = traffic([0, 10, 0, 0, 1], 1, [11, 0, 0]);
        let after = traffic([0, 15, 0, 4, 3], 2, [11, 10, 1]);
        let expected = ResponseStats {
            requests: 12,
            errors: 3,
            latencies: [((100, 200), 10), ((200, 200), 1)].into(),
        };
        assert_eq!(growth(&before, &after, &[100, 200]), expected);
    }
}
