//! The result of the latest drill of each fault.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Receipt {
    pub fault: String,
    pub target: Option<String>,
    pub at: crate::Timestamp,
    pub seconds: Option<f64>,
    pub requests: Option<u64>,
    pub failed_requests: Option<u64>,
    /// `None` if the cluster survived the fault.
    pub trouble: Option<String>,
}
