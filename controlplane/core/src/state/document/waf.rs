//! WAFv2 IP sets and web ACLs. Each is stored under its ID.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::TagPairs;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct WafResource<T> {
    pub id: String,
    pub name: String,
    pub description: String,
    /// Changes with every update, and a request must present the current one.
    pub lock_token: String,
    pub tags: TagPairs,
    pub content: T,
}

pub type IpSet = WafResource<Addresses>;
pub type WebAcl = WafResource<Rules>;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Addresses {
    pub is_ipv6: bool,
    pub ranges: Vec<String>,
}

/// In the JSON of AWS's API, which clients must read back unchanged.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Rules {
    pub default_action: Value,
    pub rules: Vec<Value>,
    pub visibility: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub logging: Option<LoggingConfiguration>,
}

/// Stored without effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LoggingConfiguration {
    pub resource_arn: String,
    pub log_destination_configs: Vec<String>,
    pub redacted_fields: Vec<Value>,
    pub logging_filter: Value,
    pub log_type: Option<String>,
    pub log_scope: Option<String>,
}

impl Rules {
    /// Returns the name of the first managed rule group.
    #[must_use]
    pub fn managed_group(&self) -> Option<&Value> {
        let groups = self
            .rules
            .iter()
            .filter_map(|rule| rule["Statement"].get("ManagedRuleGroupStatement"));
        groups.map(|group| &group["Name"]).next()
    }

    /// Returns whether the ACL asks for metrics, sampled requests or `Count` actions.
    #[must_use]
    pub fn observes_requests(&self) -> bool {
        let is_on = |config: &Value| {
            config["CloudWatchMetricsEnabled"] == true || config["SampledRequestsEnabled"] == true
        };
        is_on(&self.visibility)
            || self
                .rules
                .iter()
                .any(|rule| is_on(&rule["VisibilityConfig"]) || rule["Action"]["Count"].is_object())
    }
}
