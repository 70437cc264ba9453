//! Daemon services, which run one task per instance. When a critical daemon fails, its instance is drained.
//!
//! ```text
//!          the task stops or is unhealthy
//! ACTIVE ─────────────────────────────────► DRAINING, by the daemon ──► DRAINING, by a user: not reverted
//!    ▲    the replacement task is healthy           │
//!    └──────────────────────────────────────────────┘
//! ```

use serde::{Deserialize, Serialize};

use super::{RolloutState, Service, ServiceStatus};
use crate::Rejection;

/// A service's scheduling strategy. The variant cannot change after creation.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Scheduling {
    /// Runs the desired number of tasks.
    #[default]
    Replica,
    /// Runs one task on each instance that meets the constraints.
    Daemon,
    /// Runs one task on each instance of its capacity providers. Created by `CreateDaemon`.
    Managed(ManagedDaemon),
}

impl Scheduling {
    /// Returns the start order on an instance. Tasks with a lower value start earlier and stop later.
    pub(crate) fn turn(&self) -> u8 {
        match self {
            Self::Managed(_) => 0,
            Self::Daemon => 1,
            Self::Replica => 2,
        }
    }
}

/// Settings specific to managed daemons.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ManagedDaemon {
    /// Whether an instance needs this daemon before it accepts other tasks, and drains if the daemon fails.
    pub critical: bool,
    /// If empty, the daemon covers every instance in the cluster.
    pub capacity_providers: Vec<String>,
    /// Whether the daemon also covers instances without a capacity provider. Set if a listed provider had no instances
    /// when it was specified. This is decided once, so the daemon does not spread across the cluster when its
    /// provider's last instance leaves.
    pub covers_ungrouped: bool,
    /// How long the new tasks of one step of a rollout run before the next step.
    pub bake_minutes: u32,
}

impl ManagedDaemon {
    /// Returns whether the daemon covers the instances of `provider`. `None` means instances without a provider.
    pub(crate) fn covers(&self, provider: Option<&str>) -> bool {
        let named = |name| {
            self.capacity_providers
                .iter()
                .any(|provider| provider == name)
        };
        self.capacity_providers.is_empty() || provider.map_or(self.covers_ungrouped, named)
    }
}

impl Service {
    /// Returns whether instances depend on this daemon. A daemon that failed without ever completing a deployment
    /// blocks nothing.
    pub(crate) fn is_critical(&self) -> bool {
        self.spec
            .settings
            .managed_daemon()
            .is_some_and(|daemon| daemon.critical)
            && self.status == ServiceStatus::Active
            && !(self.completed.is_empty() && self.primary().rollout_state == RolloutState::Failed)
    }
}

/// Validates a requested desired count against the scheduling strategy.
///
/// # Errors
/// Fails if a count is given for a daemon.
pub fn check_desired_count(scheduling: &Scheduling, count: Option<u32>) -> Result<(), Rejection> {
    if *scheduling == Scheduling::Replica || count.is_none() {
        return Ok(());
    }
    Err(Rejection::invalid(
        "The daemon scheduling strategy does not support a desired count for services. Remove desiredCount, or use schedulingStrategy REPLICA.",
    ))
}
