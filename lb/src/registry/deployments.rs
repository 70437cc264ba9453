//! Response counts and latencies of each deployment's own targets, used to evaluate a rollout.
//!
//! In contrast, `counts` attributes all of a target group's requests to the primary deployment, to measure the
//! rollout's impact.

use std::collections::BTreeMap;
use std::sync::Arc;

use roadstead_proto::lb;

use crate::counts::MAX_RETIRED;
use crate::traffic::Traffic;

/// The traffic of each deployment, by the ARN of the target group and the id of the deployment.
#[derive(Debug, Default)]
pub(super) struct Deployments(BTreeMap<(String, String), DeploymentTraffic>);

#[derive(Debug)]
struct DeploymentTraffic {
    traffic: Arc<Traffic>,
    /// The number of the last table in which it has a target or is the primary deployment.
    table: u64,
}

impl Deployments {
    /// Returns a deployment's counters and records the number of the table that uses them.
    pub(super) fn of(
        &mut self,
        group: &str,
        deployment: &str,
        table: u64,
        workers: usize,
    ) -> Arc<Traffic> {
        let kept = self.0.entry((group.to_owned(), deployment.to_owned()));
        let kept = kept.or_insert_with(|| DeploymentTraffic {
            traffic: Arc::new(Traffic::new(workers)),
            table,
        });
        kept.table = table;
        Arc::clone(&kept.traffic)
    }

    /// Forgets the deployments that the table with this number does not name, except the last `MAX_RETIRED`.
    pub(super) fn retire(&mut self, table: u64) {
        let retired = self.0.iter().filter(|(_, kept)| kept.table != table);
        let mut retired: Vec<_> = retired
            .map(|(key, kept)| (kept.table, key.clone()))
            .collect();
        retired.sort_unstable();
        for (_, key) in retired.iter().rev().skip(MAX_RETIRED) {
            self.0.remove(key);
        }
    }

    pub(super) fn report(&self) -> Vec<lb::Traffic> {
        let all = self.0.iter();
        all.map(|((group, deployment), kept)| kept.traffic.report(group, deployment))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_retired_deployments_are_forgotten_and_none_that_has_a_target() {
        let mut deployments = Deployments::default();
        for table in 0..300 {
            deployments.of("web", "lasting", table, 1).failed(0);
            deployments.of("web", &format!("{table:03}"), table, 1);
            deployments.retire(table);
        }
        let report = deployments.report();
        assert_eq!(report.len(), MAX_RETIRED + 2);
        assert_eq!(report[0].name, "043");
        assert_eq!(report.last().unwrap().failed, 300);
    }
}
