//! Scheduled changes to a scalable target's minimum and maximum.

use serde::{Deserialize, Serialize};

use crate::Timestamp;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ScalableTargetAction {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_capacity: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_capacity: Option<i32>,
}

/// A stored scheduled action.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScheduledAction {
    pub name: String,
    pub resource: String,
    pub schedule: String,
    pub timezone: Option<String>,
    pub start: Option<f64>,
    pub end: Option<f64>,
    pub action: ScalableTargetAction,
    pub created_at: Timestamp,
    #[serde(default)]
    pub changed_at: Option<Timestamp>,
}
