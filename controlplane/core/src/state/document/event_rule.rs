//! EventBridge rules and Scheduler schedules, as clients write them. A task that runs at set times is also a `Schedule` in the state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::TagPairs;
use crate::Timestamp;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct EventRule {
    pub name: String,
    pub description: Option<String>,
    pub pattern: Option<String>,
    pub schedule: Option<String>,
    pub is_enabled: bool,
    pub role_arn: Option<String>,
    pub targets: Vec<Target>,
    pub tags: TagPairs,
    /// Why the last event did not reach a target.
    pub failure: Option<String>,
    /// For each target with delayed events, the version of the state after which the oldest of them occurred.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub backlog: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Target {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    pub arn: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub input_transformer: Option<InputTransformer>,
    /// They are validated as part of a `RunTask` request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ecs_parameters: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_policy: Option<Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct InputTransformer {
    pub input_paths_map: BTreeMap<String, String>,
    pub input_template: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ScheduleDefinition {
    pub name: String,
    pub group_name: Option<String>,
    pub description: Option<String>,
    pub schedule_expression: String,
    pub schedule_expression_timezone: Option<String>,
    pub start_date: Option<f64>,
    pub end_date: Option<f64>,
    pub state: Option<String>,
    pub action_after_completion: Option<String>,
    /// A run starts at the beginning of its window.
    pub flexible_time_window: Option<Value>,
    pub target: Target,
    pub client_token: Option<String>,
}

/// Stored as `GROUP/NAME`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EventSchedule {
    pub definition: ScheduleDefinition,
    pub created_at: Timestamp,
    pub changed_at: Timestamp,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ScheduleGroup {
    pub name: String,
    pub tags: TagPairs,
    pub created_at: Timestamp,
}
