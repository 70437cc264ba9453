//! A service's deployment history, with each deployment's revision and receipt (request counts).

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Deployment, RolloutState, Service, ServiceSpec};
use crate::ClusterState;
use crate::Timestamp;
use crate::id::DeploymentId;
use crate::state::keys::ServiceKey;

/// As in ECS.
const HISTORY_RETENTION: Duration = Duration::from_hours(90 * 24);
/// Per-service limit. Every server holds the history in memory.
const MAX_HISTORY_ENTRIES: usize = 1000;

/// Deadline for writing a receipt. Later counts would cover a different period.
const RECEIPT_WITHIN: Duration = Duration::from_secs(60);

/// A deployment's final state. IN_PROGRESS means that a newer deployment superseded it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastDeployment {
    pub deployment: Deployment,
    pub spec: ServiceSpec,
    /// The leader has not yet added the load balancers' request counts.
    pub(crate) awaits_receipt: bool,
}

impl Service {
    /// Returns the primary deployment and those of the last 90 days, newest first, each with the service's spec at the
    /// time.
    pub fn all_deployments(
        &self,
        now: Timestamp,
    ) -> impl Iterator<Item = (&Deployment, &ServiceSpec)> + Clone {
        let primary = self.primary();
        let current = (!self.is_archived()).then_some((primary, &self.spec));
        let past = (0..self.history.len()).map(|index| &self.history[index]);
        let kept =
            past.filter(move |entry| entry.deployment.id == primary.id || !entry.has_expired(now));
        current
            .into_iter()
            .chain(kept.map(|entry| (&entry.deployment, &entry.spec)))
    }

    #[must_use]
    pub fn find_deployment(&self, id: DeploymentId) -> Option<&Deployment> {
        let past = self.history.iter().map(|past| &past.deployment);
        self.deployments
            .iter()
            .chain(past)
            .find(|deployment| deployment.id == id)
    }

    /// Returns the deployments that have just ended, and have no receipt yet.
    pub fn awaiting_receipts(&self, now: Timestamp) -> impl Iterator<Item = &Arc<PastDeployment>> {
        let recent = self
            .history
            .iter()
            .take_while(move |past| now.since(past.deployment.updated_at) < RECEIPT_WITHIN);
        recent.filter(|past| past.awaits_receipt)
    }

    fn is_archived(&self) -> bool {
        self.history
            .front()
            .is_some_and(|newest| newest.deployment.id == self.primary().id)
    }

    /// Adds the primary deployment to the history, once it has ended or is about to be replaced.
    pub(crate) fn archive(&mut self, at: Timestamp) {
        if self.is_archived() {
            // Tasks may have failed since it completed, and a rollback must know that.
            let past = &mut Arc::make_mut(&mut self.history[0]).deployment;
            past.failed_tasks = self.deployments[0].failed_tasks;
            past.routing.clone_from(&self.deployments[0].routing);
            return;
        }
        let mut deployment = self.primary().clone();
        if deployment.rollout_state == RolloutState::InProgress {
            deployment.updated_at = at;
        }
        let mut spec = self.spec.clone();
        spec.settings.tags = Vec::new();
        while self.history.len() >= MAX_HISTORY_ENTRIES
            || self
                .history
                .back()
                .is_some_and(|oldest| oldest.has_expired(at))
        {
            self.history.pop_back();
        }
        self.history.push_front(Arc::new(PastDeployment {
            deployment,
            spec,
            awaits_receipt: true,
        }));
    }
}

impl PastDeployment {
    fn has_expired(&self, now: Timestamp) -> bool {
        now.since(self.deployment.updated_at) > HISTORY_RETENTION
    }
}

impl ClusterState {
    /// Returns the services with a past deployment that is recent enough to get a receipt.
    pub(crate) fn services_awaiting_receipts(
        &self,
        now: Timestamp,
    ) -> impl Iterator<Item = &Arc<Service>> {
        let [first, last] =
            [now.before(RECEIPT_WITHIN), Timestamp(i64::MAX)].map(ServiceKey::AwaitsReceipt);
        self.services.find_between(first, last)
    }
}
