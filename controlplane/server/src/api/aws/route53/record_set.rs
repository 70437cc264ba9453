//! Record sets. A zone stores single records, and a set is the records with one name, type and set identifier.

mod change;
mod list;

use roadstead_core::state::document::zone::Record;
use serde::{Deserialize, Serialize};

use super::text;
pub(super) use change::change;
pub(super) use list::{all, list};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RecordSet {
    name: String,
    r#type: String,
    #[serde(rename = "TTL")]
    ttl: Option<u32>,
    set_identifier: Option<String>,
    weight: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    resource_records: Vec<ResourceRecord>,
    alias_target: Option<AliasTarget>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ResourceRecord {
    value: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AliasTarget {
    hosted_zone_id: String,
    #[serde(rename = "DNSName")]
    dns_name: String,
    evaluate_target_health: bool,
}

fn usual_form(record: &Record) -> String {
    if record.r#type == "TXT" {
        text::quote(&record.value)
    } else {
        record.value.clone()
    }
}
