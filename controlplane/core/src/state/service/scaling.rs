//! Automatic changes to a service's desired count, each recorded with its cause.
//!
//! Scaling does not make tasks more likely to start, so it resets neither the failure count nor the backoff. Cooldowns
//! are derived from these activities, so they survive a leader change.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

pub use super::MAX_TASKS;
use super::{Service, ServiceStatus};
use crate::Timestamp;
use crate::id::{ClusterName, ServiceId, ServiceName};
use crate::state::ClusterState;

/// The activities of one service, newest first.
pub type ScalingActivities = VecDeque<ScalingActivity>;

/// A new desired count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingChange {
    pub from: u32,
    pub to: u32,
    /// The count that the policy based its calculation on. `None` if the minimum or maximum forced the change.
    pub base: Option<u32>,
    pub cause: String,
    pub at: Timestamp,
}

/// How an activity has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivityEnd {
    Successful,
    /// The desired count changed again before the service had reached this one.
    Overridden,
}

/// A scaling change and its outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScalingActivity {
    pub id: u64,
    pub change: ScalingChange,
    pub end: Option<(ActivityEnd, Timestamp)>,
}

/// Parses an Application Auto Scaling resource ID, `service/CLUSTER/SERVICE`.
#[must_use]
pub fn service_of(resource: &str) -> Option<ServiceId> {
    let (cluster, service) = resource.strip_prefix("service/")?.split_once('/')?;
    Some(ServiceId {
        cluster: ClusterName::new(cluster),
        service: ServiceName::new(service),
    })
}

impl Service {
    /// Returns whether scaling may set its desired count.
    #[must_use]
    pub fn is_scalable(&self) -> bool {
        self.status == ServiceStatus::Active
            && !self.spec.settings.is_daemon()
            && self.dormancy.sleeping == 0
    }
}

impl ClusterState {
    /// Returns the last scaling activity of a service.
    #[must_use]
    pub fn last_scaling(&self, service: &ServiceId) -> Option<&ScalingActivity> {
        self.scaling_activities.get(service)?.front()
    }

    /// Returns the outcome of the in-progress activity, if it has now finished.
    pub(crate) fn scaling_end(&self, id: &ServiceId) -> Option<ActivityEnd> {
        let change = &self
            .last_scaling(id)
            .filter(|activity| activity.end.is_none())?
            .change;
        if self
            .services
            .get(id)
            .is_none_or(|service| service.spec.desired_count != change.to)
        {
            return Some(ActivityEnd::Overridden);
        }
        let tasks = self.live_tasks_of(id);
        let reached = if change.to > change.from {
            tasks.filter(|task| task.is_running()).count() >= change.to as usize
        } else {
            tasks.count() <= change.to as usize
        };
        reached.then_some(ActivityEnd::Successful)
    }
}
