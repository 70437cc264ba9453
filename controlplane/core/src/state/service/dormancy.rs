//! Tasks that a service does not run at the moment, because they have finished or the service is idle.
//!
//! They are subtracted from the desired count, so rollouts and the AWS API need no special case. A new deployment restores them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Service, ServiceSpec, ServiceStatus};
use crate::ClusterState;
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
