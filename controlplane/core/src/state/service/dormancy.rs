//! Tasks that a service does not run at the moment, because they have finished or the service is idle.
//!
//! They are subtracted from the desired count, so rollouts and the AWS API need no special case. A new deployment restores them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{RolloutState, Service, ServiceSpec, ServiceStatus};
use crate::ClusterState;
use crate::state::keys::ServiceKey;
use crate::state::task_definition::extensions::TaskExtensions;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Dormancy {
    pub sleeping: u32,
    pub completed: u32,
    pub failed: u32,
    /// Failed tasks that were replaced.
    pub(crate) restarts: u32,
}

impl Dormancy {
    #[must_use]
    pub fn tasks(&self) -> u32 {
        self.sleeping + self.completed + self.failed
    }

    #[must_use]
    pub fn reason(&self) -> Option<&'static str> {
        let counts = [
            (self.failed, "failed"),
            (self.sleeping, "sleeping"),
            (self.completed, "completed"),
        ];
        counts
            .into_iter()
            .find_map(|(count, reason)| (count > 0).then_some(reason))
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl ClusterState {
    pub(crate) fn extensions_of(&self, spec: &ServiceSpec) -> Option<&TaskExtensions> {
        self.task_definitions
            .get(&spec.task_definition)?
            .content
            .extensions
            .as_deref()
    }

    /// Returns how long a service may be without requests before it scales to zero.
    #[must_use]
    pub fn idle_timeout(&self, service: &Service) -> Option<Duration> {
        let seconds = self.extensions_of(&service.spec)?.idle_timeout_seconds?;
        (service.status == ServiceStatus::Active).then(|| Duration::from_secs(seconds.into()))
    }
}

impl Service {
    pub(crate) fn may_sleep(&self) -> bool {
        self.spec.desired_count > 0
            && self.dormancy.sleeping == 0
            && self.deployment_in_progress().is_none()
            && self.deployments.len() == 1
    }
}

impl Service {
    /// Returns whether it is being deleted or is not steady, or has an unfinished deployment, a problem or a backoff.
    #[must_use]
    pub fn is_unsettled(&self) -> bool {
        let mut states = self
            .deployments
            .iter()
            .map(|deployment| deployment.rollout_state);
        !self.steady
            || self.deployments.len() > 1
            || states.any(|state| state == RolloutState::InProgress)
            || self.status == ServiceStatus::Draining
            || self.problem.is_some()
            || self.retry_at.is_some()
    }
}

impl ClusterState {
    /// Returns the services that are not [dormant](Self::is_dormant), by ID.
    #[must_use]
    pub fn live_services(&self) -> Vec<&Arc<Service>> {
        let keys = [
            ServiceKey::WantsTasks,
            ServiceKey::Unsettled,
            ServiceKey::Daemon,
        ];
        let indexed = keys.into_iter().flat_map(|key| self.services.find(key));
        let all = indexed.chain(self.services_with_tasks());
        let by_id = BTreeMap::from_iter(all.map(|service| (&service.id, service)));
        by_id.into_values().collect()
    }

    /// Returns whether a service neither has nor wants a task. Nothing happens to it until a command changes it.
    #[must_use]
    pub fn is_dormant(&self, service: &Service) -> bool {
        service.spec.desired_count == 0
            && !service.is_unsettled()
            && !service.spec.settings.is_daemon()
            && self.live_tasks_of(&service.id).next().is_none()
    }
}
