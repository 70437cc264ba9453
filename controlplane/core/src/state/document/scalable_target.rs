//! Services whose task count auto scaling may change.

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::state::service::scaling::MAX_TASKS;

pub const NAMESPACE: &str = "ecs";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SuspendedState {
    pub dynamic_scaling_in_suspended: bool,
    pub dynamic_scaling_out_suspended: bool,
    pub scheduled_scaling_suspended: bool,
}

/// A stored scalable target.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScalableTarget {
    /// `service/CLUSTER/SERVICE`
    pub resource: String,
    pub least: i32,
    pub most: i32,
    pub role: Option<String>,
    pub suspended: SuspendedState,
    pub created_at: Timestamp,
    pub tags: Vec<(String, String)>,
    /// Scheduled actions have been processed up to this time.
    #[serde(default)]
    pub scheduled_until: Timestamp,
}

pub fn check_bounds(least: i32, most: i32) -> Result<(), String> {
    if least < 0 || most < least {
        return Err(
            "Minimum capacity cannot be greater than maximum capacity, nor less than 0".to_owned(),
        );
    }
    if least.unsigned_abs() > MAX_TASKS {
        return Err(format!("Minimum capacity may be at most {MAX_TASKS}"));
    }
    Ok(())
}
