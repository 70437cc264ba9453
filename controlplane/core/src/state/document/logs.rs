//! Log processing settings: metric filters, archiving and forwarding.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::state::sealed::Sealed;

/// Stored as `GROUP:NAME`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MetricFilter {
    pub group: String,
    pub name: String,
    pub pattern: String,
    pub transformation: MetricTransformation,
    pub created_at: Timestamp,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricTransformation {
    pub metric_namespace: String,
    pub metric_name: String,
    /// A number or a selector.
    pub metric_value: String,
    /// The value for each event that does not match.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_value: Option<f64>,
    /// A selector for each dimension.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub dimensions: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LogArchive {
    pub bucket: ArchiveBucket,
    /// The age at which blocks move to the bucket.
    pub after: Duration,
}

/// Also stored beside each archived segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchiveBucket {
    pub url: String,
    pub region: String,
    /// The name of a secret, or empty for the servers' AWS credentials.
    pub secret: String,
}

impl LogArchive {
    /// There is one archive.
    pub const NAME: &str = "log-archive";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LogDestination {
    pub name: String,
    /// The part of the URL that is not secret.
    pub target: String,
    /// The URL and the headers, as a JSON array.
    pub secret: Sealed,
    pub groups: Vec<String>,
    pub created_at: Timestamp,
}

/// A saved Insights query, stored under its ID.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct QueryDefinition {
    pub query_definition_id: String,
    pub name: String,
    pub query_string: String,
    pub log_group_names: Vec<String>,
    #[serde(skip_serializing)]
    pub client_token: Option<String>,
}

/// Stored as `GROUP:NAME`. It delivers nothing.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionFilter {
    pub log_group_name: String,
    pub filter_name: String,
    pub filter_pattern: String,
    pub destination_arn: String,
    pub role_arn: Option<String>,
    pub distribution: Option<String>,
    pub apply_on_transformed_logs: bool,
    pub field_selection_criteria: Option<String>,
    pub emit_system_fields: Vec<String>,
}

/// A resource policy. AWS needs one before EventBridge can write to a log group.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogPolicy {
    pub policy_name: String,
    pub policy_document: String,
}
