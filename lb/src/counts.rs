//! Counts per deployment, for the receipt of a rollout.
//!
//! Each worker writes to its own cache line; a report adds them up. A request whose client hung up is not counted: neither the service
//! nor the load balancer has failed.

pub(crate) mod trial;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use roadstead_proto::lb::DeploymentCounts;

use crate::counter::Counter;

/// How many deployments without a target group are retained. Older ones had their receipts written long ago.
pub(crate) const MAX_RETIRED: usize = 256;
/// How long a page counts as open after it has loaded a script. The control plane waits as long.
const OPEN_PAGE_TIME: Duration = Duration::from_secs(30);

/// How the requests of one deployment ended.
#[derive(Debug)]
pub(crate) struct Counts {
    shards: Box<[Shard]>,
    pub(crate) trial: trial::Trial,
    /// A browser has navigated to the service. Browsers never do that to an API whose pages come from elsewhere.
    pub(crate) serves_pages: AtomicBool,
    created_at: Instant,
}

#[derive(Debug, Default)]
#[repr(align(64))]
pub(crate) struct Shard {
    pub(crate) served: Counter,
    pub(crate) retried: Counter,
    pub(crate) failed: Counter,
    pub(crate) cut: Counter,
    /// In seconds since the counts were created.
    pages_open_until: Counter,
}

impl Counts {
    pub(crate) fn new(workers: usize) -> Self {
        Self {
            shards: (0..workers).map(|_| Shard::default()).collect(),
            trial: trial::Trial::default(),
            serves_pages: AtomicBool::new(false),
            created_at: Instant::now(),
        }
    }

    /// Records that a browser has requested a script.
    pub(crate) fn note_open_page(&self, worker: usize, now: Instant) {
        let until = now.duration_since(self.created_at) + OPEN_PAGE_TIME;
        self.shards[worker].pages_open_until.set(until.as_secs());
    }

    fn has_open_pages(&self, now: Instant) -> bool {
        let age = now.duration_since(self.created_at).as_secs();
        self.shards
            .iter()
            .any(|shard| age < shard.pages_open_until.get())
    }

    /// Returns the counters that `worker` alone writes.
    pub(crate) fn of(&self, worker: usize) -> &Shard {
        &self.shards[worker]
    }

    fn sum(&self, counter: impl Fn(&Shard) -> &Counter) -> u64 {
        let values = self.shards.iter().map(|shard| counter(shard).get());
        values.sum()
    }
}

/// The counts of every deployment, since the start.
#[derive(Debug)]
pub(crate) struct Ledger {
    workers: usize,
    deployments: BTreeMap<String, Arc<Counts>>,
    retired: VecDeque<String>,
}

impl Ledger {
    pub(crate) fn new(workers: usize) -> Self {
        Self {
            workers,
            deployments: BTreeMap::new(),
            retired: VecDeque::new(),
        }
    }

    /// Returns the counts of `deployment`, which begin at zero.
    pub(crate) fn of(&mut self, deployment: &str) -> Arc<Counts> {
        self.retired.retain(|retired| retired != deployment);
        let counts = self
            .deployments
            .entry(deployment.to_owned())
            .or_insert_with(|| Arc::new(Counts::new(self.workers)));
        Arc::clone(counts)
    }

    /// Tells a rollout about the pages that were opened just before it. It could otherwise end before any of them loads another script.
    pub(crate) fn pass_on_open_pages(&mut self, old: &str, new: &str, now: Instant) {
        let Some(old) = self.deployments.get(old).cloned() else {
            return;
        };

        let new = self.of(new);
        new.serves_pages
            .fetch_or(old.serves_pages.load(Relaxed), Relaxed);
        if old.has_open_pages(now) {
            new.trial.count_old_script();
        }
    }

    /// Retires the deployments that are not `in_use`. Beyond `MAX_RETIRED`, those that were retired first are forgotten.
    pub(crate) fn retire_all_but(&mut self, in_use: impl Fn(&str) -> bool) {
        let unused = self
            .deployments
            .keys()
            .filter(|deployment| !in_use(deployment));
        for deployment in Vec::from_iter(unused.cloned()) {
            self.retire(deployment);
        }
    }

    pub(crate) fn retire(&mut self, deployment: String) {
        if !self.retired.contains(&deployment) {
            self.retired.push_back(deployment);
        }
        while self.retired.len() > MAX_RETIRED {
            if let Some(forgotten) = self.retired.pop_front() {
                self.deployments.remove(&forgotten);
            }
        }
    }

    /// Returns the sums, deployment by deployment.
    pub(crate) fn report(&self) -> Vec<DeploymentCounts> {
        self.deployments
            .keys()
            .filter_map(|deployment| self.report_one(deployment))
            .collect()
    }

    pub(crate) fn report_one(&self, deployment: &str) -> Option<DeploymentCounts> {
        let counts = self.deployments.get(deployment)?;
        Some(DeploymentCounts {
            deployment: deployment.to_owned(),
            served: counts.sum(|shard| &shard.served),
            retried: counts.sum(|shard| &shard.retried),
            failed: counts.sum(|shard| &shard.failed),
            cut: counts.sum(|shard| &shard.cut),
            trial: counts.trial.report(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workers_counts_are_added_up() {
        let mut ledger = Ledger::new(2);
        let counts = ledger.of("d1");
        counts.of(0).served.add(1);
        counts.of(1).served.add(1);
        ledger.of("d1").of(1).failed.add(1);
        let report = ledger.report();
        assert_eq!((report[0].served, report[0].failed), (2, 1));
    }

    #[test]
    fn a_page_is_open_for_half_a_minute_after_its_last_script() {
        let counts = Counts::new(2);
        let at = |seconds| counts.created_at + Duration::from_secs(seconds);
        assert!(!counts.has_open_pages(at(0)));

        counts.note_open_page(1, at(100));
        assert!(counts.has_open_pages(at(129)));
        assert!(!counts.has_open_pages(at(130)));
    }

    #[test]
    fn only_the_longest_retired_deployments_are_forgotten() {
        let mut ledger = Ledger::new(1);
        for number in 0..=MAX_RETIRED {
            ledger.of(&format!("{number:04}"));
            ledger.retire_all_but(|_| false);
        }
        ledger.of("0001");
        ledger.retire_all_but(|deployment| deployment == "0001");
        let names: Vec<_> = ledger.report().into_iter().map(|c| c.deployment).collect();
        assert!(!names.contains(&"0000".to_owned()));
        assert!(names.contains(&"0001".to_owned()));
        assert_eq!(names.len(), MAX_RETIRED);
    }
}
