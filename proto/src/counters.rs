//! All counters of one load balancer process, kept up to date from reports that may have only changes.
//!
//! The load balancer uses them to find what it has not sent yet, and the leader to find what it has not sampled yet.

use std::collections::{BTreeMap, BTreeSet};

use crate::lb::{DeploymentCounts, NodeReport, Traffic};

/// The name of an entry, and its ARN if it has one.
type Key = (String, String);

#[derive(Debug, Default)]
pub struct Counters {
    pub counts: Entries<DeploymentCounts>,
    pub listeners: Entries<Traffic>,
    pub target_groups: Entries<Traffic>,
    pub deployments: Entries<Traffic>,
    /// False until changes were first taken, and after a removal, which changes cannot express.
    are_changes_enough: bool,
}

#[derive(Debug, Default)]
pub struct Entries<T> {
    all: BTreeMap<Key, T>,
    changed: BTreeSet<Key>,
}

impl Counters {
    pub fn update(&mut self, report: &NodeReport) {
        let is_complete = !report.has_only_changes;
        let has_removed = [
            self.counts.update(&report.counts, is_complete, |counts| {
                (counts.deployment.clone(), String::new())
            }),
            self.listeners.update(&report.listeners, is_complete, key),
            self.target_groups
                .update(&report.target_groups, is_complete, key),
            self.deployments
                .update(&report.deployments, is_complete, key),
        ];
        self.are_changes_enough &= !has_removed.contains(&true);
    }

    /// Replaces a report's counters with those that changed since the last call, or with all if it `needs_all` or one was removed.
    pub fn take_changes(&mut self, report: &mut NodeReport, needs_all: bool) {
        let is_complete = needs_all || !self.are_changes_enough;
        self.are_changes_enough = true;

        report.has_only_changes = !is_complete;
        report.counts = self.counts.take_changes(is_complete);
        report.listeners = self.listeners.take_changes(is_complete);
        report.target_groups = self.target_groups.take_changes(is_complete);
        report.deployments = self.deployments.take_changes(is_complete);
    }

    /// Returns `report` with all counters.
    pub fn complete(&self, report: &NodeReport) -> NodeReport {
        NodeReport {
            has_only_changes: false,
            counts: self.counts.values().cloned().collect(),
            listeners: self.listeners.values().cloned().collect(),
            target_groups: self.target_groups.values().cloned().collect(),
            deployments: self.deployments.values().cloned().collect(),
            ..report.clone()
        }
    }
}

fn key(traffic: &Traffic) -> Key {
    (traffic.name.clone(), traffic.arn.clone())
}

impl<T: Clone + PartialEq> Entries<T> {
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.all.values()
    }

    /// Returns the entries of a port, a target group or a deployment.
    pub fn named<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a T> {
        let entries = self.all.range((name.to_owned(), String::new())..);
        entries
            .take_while(move |((own, _), _)| own == name)
            .map(|(_, entry)| entry)
    }

    /// Returns whether an entry was removed.
    fn update(&mut self, entries: &[T], is_complete: bool, key: fn(&T) -> Key) -> bool {
        for entry in entries {
            let key = key(entry);
            if self.all.get(&key) != Some(entry) {
                self.all.insert(key.clone(), entry.clone());
                self.changed.insert(key);
            }
        }

        let has_others = is_complete && self.all.len() > entries.len();
        if has_others {
            let listed = BTreeSet::from_iter(entries.iter().map(key));
            self.all.retain(|key, _| listed.contains(key));
        }
        has_others
    }

    fn take_changes(&mut self, is_complete: bool) -> Vec<T> {
        let changed = std::mem::take(&mut self.changed);
        if is_complete {
            return self.values().cloned().collect();
        }
        changed
            .iter()
            .filter_map(|key| self.all.get(key))
            .cloned()
            .collect()
    }
}

impl Entries<Traffic> {
    /// Returns the stored version of an entry.
    pub fn get(&self, traffic: &Traffic) -> Option<&Traffic> {
        self.all.get(&key(traffic))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(has_only_changes: bool, groups: &[(&str, u64)]) -> NodeReport {
        let traffic = |(name, failed): &(&str, u64)| Traffic {
            name: name.to_string(),
            failed: *failed,
            ..Traffic::default()
        };
        NodeReport {
            has_only_changes,
            target_groups: groups.iter().map(traffic).collect(),
            ..NodeReport::default()
        }
    }

    #[test]
    fn only_changes_are_passed_on_until_an_entry_is_removed() {
        let mut counters = Counters::default();
        for (received, passed_on) in [
            (
                report(false, &[("a", 1), ("b", 1)]),
                report(false, &[("a", 1), ("b", 1)]),
            ),
            (
                report(true, &[("a", 1), ("b", 2)]),
                report(true, &[("b", 2)]),
            ),
            (
                report(false, &[("a", 1), ("b", 2), ("c", 0)]),
                report(true, &[("c", 0)]),
            ),
            (
                report(false, &[("a", 1), ("d", 0), ("c", 0)]),
                report(false, &[("a", 1), ("c", 0), ("d", 0)]),
            ),
            (report(true, &[]), report(true, &[])),
        ] {
            counters.update(&received);
            let mut taken = NodeReport::default();
            counters.take_changes(&mut taken, false);
            assert_eq!(taken, passed_on);
        }
    }
}
