//! Response counts and latencies of each deployment's own targets, used to evaluate a rollout.
//!
//! In contrast, `counts` attributes all of a target group's requests to the primary deployment, to measure the
//! rollout's impact.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use roadstead_proto::lb;

use crate::counts::MAX_RETIRED;
use crate::traffic::Traffic;

/// The ARN of a target group, and the ID of a deployment.
type Key = (String, String);

#[derive(Debug, Default)]
pub(super) struct Deployments {
    all: BTreeMap<Key, DeploymentTraffic>,
    /// Those that the table no longer names, oldest first.
    retired: VecDeque<Key>,
}

#[derive(Debug)]
struct DeploymentTraffic {
    traffic: Arc<Traffic>,
    /// The number of the last table in which it has a target or is the primary deployment. `None` once it is retired.
    table: Option<u64>,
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
        let key = (group.to_owned(), deployment.to_owned());
        let kept = self
            .all
            .entry(key.clone())
            .or_insert_with(|| DeploymentTraffic {
                traffic: Arc::new(Traffic::new(workers)),
                table: Some(table),
            });
        if kept.table.replace(table).is_none() {
            self.retired.retain(|retired| *retired != key);
        }
        Arc::clone(&kept.traffic)
    }

    /// Retires the deployments of one group or of all that the table with this number does not name. The last `MAX_RETIRED` are kept.
    pub(super) fn retire(&mut self, group: Option<&str>, table: u64) {
        for (key, kept) in self.all.range_mut(keys_of(group)) {
            if kept.table.take_if(|last| *last != table).is_some() {
                self.retired.push_back(key.clone());
            }
        }
        for key in self
            .retired
            .drain(..self.retired.len().saturating_sub(MAX_RETIRED))
        {
            self.all.remove(&key);
        }
    }

    /// Returns the counters of one group or of all.
    pub(super) fn report(&self, group: Option<&str>) -> impl Iterator<Item = lb::Traffic> {
        let all = self.all.range(keys_of(group));
        all.map(|((group, deployment), kept)| kept.traffic.report(group, deployment))
    }
}

/// Returns the range of the keys that begin with a group's ARN, or of all keys.
pub(super) fn keys_of(group: Option<&str>) -> (Bound<Key>, Bound<Key>) {
    group.map_or((Bound::Unbounded, Bound::Unbounded), |arn| {
        (
            Bound::Included((arn.to_owned(), String::new())),
            Bound::Excluded((format!("{arn}\0"), String::new())),
        )
    })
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
            deployments.retire(Some("web"), table);
        }
        let report = Vec::from_iter(deployments.report(None));
        assert_eq!(report.len(), MAX_RETIRED + 2);
        assert_eq!(report[0].name, "043");
        assert_eq!(report.last().unwrap().failed, 300);
    }
}
