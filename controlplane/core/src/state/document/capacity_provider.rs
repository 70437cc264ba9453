//! Capacity providers: named groups of hosts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Rejection;
use crate::id::ClusterName;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ManagedScaling {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_capacity: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub minimum_scaling_step_size: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maximum_scaling_step_size: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance_warmup_period: Option<i32>,
}

/// Older versions stored any value, so the accessors ignore values that `check` rejects.
impl ManagedScaling {
    /// Checks the ranges that ECS documents.
    ///
    /// # Errors
    /// Names the first invalid field.
    pub fn check(&self) -> Result<(), Rejection> {
        if !matches!(self.status.as_deref(), None | Some("ENABLED" | "DISABLED")) {
            return Err(Rejection::invalid(
                "managedScaling.status must be ENABLED or DISABLED.",
            ));
        }
        let min_step = self.minimum_scaling_step_size;
        for (field, value, min, max) in [
            ("targetCapacity", self.target_capacity, 1, 100),
            ("minimumScalingStepSize", min_step, 1, 10_000),
            (
                "maximumScalingStepSize",
                self.maximum_scaling_step_size,
                min_step.unwrap_or(1),
                10_000,
            ),
            (
                "instanceWarmupPeriod",
                self.instance_warmup_period,
                0,
                10_000,
            ),
        ] {
            if value.is_some_and(|value| !(min..=max).contains(&value)) {
                return Err(Rejection::invalid(format!(
                    "managedScaling.{field} must be {min} to {max}."
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.status.as_deref() != Some("DISABLED")
    }

    pub(crate) fn target_percent(&self) -> usize {
        positive(self.target_capacity).unwrap_or(100).min(100)
    }

    /// Returns how many hosts to request at once when `missing` are needed.
    pub(crate) fn step(&self, missing: usize) -> usize {
        let min = positive(self.minimum_scaling_step_size).unwrap_or(1);
        missing
            .max(min)
            .min(positive(self.maximum_scaling_step_size).unwrap_or(usize::MAX))
    }

    pub(crate) fn warmup(&self) -> Duration {
        Duration::from_secs(positive(self.instance_warmup_period).unwrap_or(0) as u64)
    }
}

fn positive(value: Option<i32>) -> Option<usize> {
    usize::try_from(value?).ok().filter(|value| *value > 0)
}

/// ECS's settings for the group's machines. `managed_scaling` applies if the servers have a driver for the provider.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AutoScalingGroupProvider {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auto_scaling_group_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub managed_scaling: Option<ManagedScaling>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub managed_termination_protection: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub managed_draining: Option<String>,
}

impl AutoScalingGroupProvider {
    #[must_use]
    pub fn has_termination_protection(&self) -> bool {
        self.managed_termination_protection.as_deref() == Some("ENABLED")
    }
}

/// A stored capacity provider.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct CapacityProvider {
    pub name: String,
    pub group: AutoScalingGroupProvider,
    pub tags: Vec<(String, String)>,
    /// The only cluster that a Managed Instances provider serves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterName>,
    /// ECS's `managedInstancesProvider`, which is only stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_instances: Option<serde_json::Value>,
}
