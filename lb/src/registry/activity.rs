//! Reports only the counters that can have changed, so that a site without requests costs nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use roadstead_proto::lb::NodeReport;

use super::Registry;
use crate::table::RoutingTable;
use crate::traffic::{ActivityList, Subject};

/// How long a subject is reported after its last change was seen. It spans several reports.
const LINGER: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Activity {
    pub(super) list: ActivityList,
    /// When each subject was last seen to change.
    pub(super) recent: BTreeMap<Subject, Instant>,
}

impl Registry {
    /// Adds all counters to a report.
    pub(crate) fn add_all_counters(&self, report: &mut NodeReport, table: &RoutingTable) {
        report.has_only_changes = false;
        report.counts = self.ledger.report();
        report.deployments = self.deployments.report(None).collect();
        report.target_groups = table.groups.iter().map(|group| group.report()).collect();
        report.listeners = Vec::from_iter(
            self.listeners
                .iter()
                .map(|((port, arn), kept)| kept.identity.traffic.report(arn, &port.to_string())),
        );
    }

    /// Adds the counters of the listeners and groups with recent requests, and of the groups with targets.
    pub(crate) fn add_active_counters(
        &mut self,
        report: &mut NodeReport,
        table: &RoutingTable,
        now: Instant,
    ) {
        let Activity { list, recent } = &mut self.activity;
        recent.extend(list.lock().drain(..).map(|subject| (subject, now)));
        report.has_only_changes = true;

        let mut groups = BTreeSet::from_iter(self.targets.keys().map(|(group, _)| group.as_str()));
        for (subject, changed_at) in recent.iter_mut() {
            match subject {
                Subject::Listener(port, arn) => {
                    let Some(kept) = self.listeners.get(&(*port, arn.clone())) else {
                        continue;
                    };
                    kept.identity.traffic.unlist();
                    report
                        .listeners
                        .push(kept.identity.traffic.report(arn, &port.to_string()));
                }
                Subject::Group(arn) => {
                    let Some(kept) = self.groups.get(arn) else {
                        continue;
                    };
                    kept.traffic.unlist();
                    if !kept.room.is_empty() {
                        *changed_at = now;
                    }
                    groups.insert(arn);
                }
            }
        }

        for group in groups.into_iter().filter_map(|arn| table.group(arn)) {
            report.target_groups.push(group.report());
            report
                .deployments
                .extend(self.deployments.report(Some(&group.arn)));
        }
        let deployments =
            BTreeSet::from_iter(report.deployments.iter().map(|traffic| &traffic.name));
        report.counts = deployments
            .into_iter()
            .filter_map(|name| self.ledger.report_one(name))
            .collect();

        recent.retain(|_, changed_at| now.duration_since(*changed_at) < LINGER);
    }
}
