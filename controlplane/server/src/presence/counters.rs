//! The request counters of the load balancers. A report may have only those that changed.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::id::{DeploymentId, TargetGroupName};
use roadstead_core::scaling::idle::Activity;
use roadstead_core::state::service::Counts;
use roadstead_proto::counters::Counters;
use roadstead_proto::lb::NodeReport;

use super::{Inner, Node, Presence};

#[derive(Debug, Default)]
pub(super) struct NodeCounters {
    /// Those of the node's current process.
    pub(super) all: Counters,
    /// The sums of its earlier processes, by deployment.
    earlier: BTreeMap<String, Counts>,
    /// The names of the target groups in which requests wait.
    queues: BTreeSet<String>,
}

impl NodeCounters {
    /// Moves the counters out of a report.
    pub(super) fn take_from(&mut self, report: &mut NodeReport) {
        self.all.update(report);
        if !report.has_only_changes {
            self.queues.clear();
        }
        for group in std::mem::take(&mut report.target_groups) {
            if group.waiting > 0 {
                self.queues.insert(group.name);
            } else {
                self.queues.remove(&group.name);
            }
        }
        (report.counts, report.listeners, report.deployments) = Default::default();
    }

    /// Returns the counters for the node's next process.
    pub(super) fn restarted(self) -> Self {
        let current = self.all.counts.values().map(|counts| &counts.deployment);
        let names = current.chain(self.earlier.keys());
        Self {
            earlier: names
                .map(|name| (name.clone(), self.add_to(Counts::default(), name)))
                .collect(),
            ..Self::default()
        }
    }

    fn add_to(&self, mut sum: Counts, deployment: &str) -> Counts {
        let server_errors = self
            .all
            .deployments
            .named(deployment)
            .filter_map(|traffic| traffic.by_target.last());
        let server_errors = server_errors.sum();
        let current = self.all.counts.named(deployment).map(|counts| Counts {
            served: counts.served,
            retried: counts.retried,
            failed: counts.failed,
            cut: counts.cut,
            server_errors,
        });

        for more in current.chain(self.earlier.get(deployment).copied()) {
            sum.served += more.served;
            sum.retried += more.retried;
            sum.failed += more.failed;
            sum.cut += more.cut;
            sum.server_errors += more.server_errors;
        }
        sum
    }
}

impl Inner {
    pub(super) fn connected_nodes(&self) -> impl Iterator<Item = &Node> {
        self.node_sessions
            .keys()
            .filter_map(|id| self.nodes.get(id))
    }
}

impl Presence {
    /// Returns a deployment's request counts, summed over all load balancers.
    pub(crate) fn counts(&self, deployment: DeploymentId) -> Counts {
        let (inner, name) = (self.inner.lock(), deployment.to_string());
        inner.nodes.values().fold(Counts::default(), |sum, node| {
            node.counters.add_to(sum, &name)
        })
    }

    /// Returns the latest report of each connected load balancer, with all its counters.
    pub(crate) fn complete_reports(&self) -> Vec<NodeReport> {
        let inner = self.inner.lock();
        inner
            .connected_nodes()
            .map(|node| node.counters.all.complete(&node.report))
            .collect()
    }

    /// Returns the same reports with the counters that changed since the last call, unless `needs_all` returns true for a node's
    /// incarnation. Only the metrics may call it.
    pub(crate) fn take_unsampled_reports(
        &self,
        needs_all: &dyn Fn(&str) -> bool,
    ) -> Vec<NodeReport> {
        let Inner {
            nodes,
            node_sessions,
            ..
        } = &mut *self.inner.lock();
        let connected = nodes
            .iter_mut()
            .filter(|(id, _)| node_sessions.contains_key(id));
        Vec::from_iter(connected.map(|(_, node)| {
            let mut report = NodeReport::clone(&node.report);
            node.counters
                .all
                .take_changes(&mut report, needs_all(&node.report.incarnation));
            report
        }))
    }

    /// Returns the target groups in which requests wait.
    pub(crate) fn queues(&self) -> Vec<TargetGroupName> {
        let inner = self.inner.lock();
        let names = inner
            .connected_nodes()
            .flat_map(|node| &node.counters.queues);
        names.map(TargetGroupName::new).collect()
    }

    /// Adds a target group's responses and waiting requests.
    pub(crate) fn add_activity(&self, group: &TargetGroupName, sum: &mut Activity) {
        let inner = self.inner.lock();
        for traffic in inner
            .connected_nodes()
            .flat_map(|node| node.counters.all.target_groups.named(group.as_str()))
        {
            sum.responses += traffic
                .by_target
                .iter()
                .chain(&traffic.by_load_balancer)
                .sum::<u64>();
            sum.waiting += u64::from(traffic.waiting);
        }
    }
}
