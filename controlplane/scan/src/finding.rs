//! The result of a scan.

use serde::{Deserialize, Serialize};

/// One vulnerability of one installed package.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    /// The id of the OSV record.
    pub id: String,
    /// The CVE if the record is about exactly one, else the id.
    pub name: String,
    pub summary: String,
    pub severity: Severity,
    /// The package as the record names it: the source package, except where it names a binary RPM.
    pub package: String,
    pub version: String,
    pub fixed_in: Option<String>,
}

/// The severities of ECR, from the lowest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Severity {
    Undefined,
    Informational,
    Low,
    Medium,
    High,
    Critical,
}

impl Severity {
    /// Spells the severity as ECR does.
    pub fn name(self) -> &'static str {
        match self {
            Self::Undefined => "UNDEFINED",
            Self::Informational => "INFORMATIONAL",
            Self::Low => "LOW",
            Self::Medium => "MEDIUM",
            Self::High => "HIGH",
            Self::Critical => "CRITICAL",
        }
    }
}
