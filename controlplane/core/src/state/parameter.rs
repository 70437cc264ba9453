//! Parameters, modelled on Systems Manager Parameter Store.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::id::ParameterName;
use crate::{Exception, Rejection, Timestamp};

/// A parameter's declared type. Values of every type are encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterKind {
    String,
    StringList,
    SecureString,
}

/// Settings as the client wrote them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredParameterSettings {
    pub tier: Option<String>,
    pub key_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_type: Option<String>,
}

/// The contents of a PutParameter request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewParameter {
    /// The name as the user wrote it, which may begin with a slash.
    pub written: String,
    /// Defaults to the existing type, or to SecureString for a new parameter.
    pub kind: Option<ParameterKind>,
    /// An empty string clears the description.
    pub description: Option<String>,
    pub value: Sealed,
    #[serde(default)]
    pub declared: DeclaredParameterSettings,
    /// False only in old logs, which must replay without a history.
    #[serde(default)]
    pub keeps_history: bool,
    /// The caller's ARN. `None` in logs from before format 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_by: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// The name as the user wrote it, which may begin with a slash.
    pub written: String,
    pub kind: ParameterKind,
    pub description: Option<String>,
    pub value: Sealed,
    /// Incremented for each new value.
    pub version: u32,
    pub changed_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_by: Option<String>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
    #[serde(default)]
    pub declared: DeclaredParameterSettings,
    /// Earlier versions, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<ParameterVersion>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParameterVersion {
    pub version: u32,
    pub kind: ParameterKind,
    pub value: Sealed,
    pub changed_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_by: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

impl Parameter {
    #[must_use]
    pub fn earlier(&self, selector: &str) -> Option<&ParameterVersion> {
        self.history
            .iter()
            .find(|earlier| selector.parse() == Ok(earlier.version))
    }

    /// Returns the parameter as it was at an earlier version, without its tags and history.
    #[must_use]
    pub fn as_of(&self, selector: &str) -> Option<Self> {
        let earlier = self.earlier(selector)?.clone();
        Some(Self {
            written: self.written.clone(),
            kind: earlier.kind,
            description: earlier.description,
            declared: DeclaredParameterSettings {
                key_id: earlier.value.kms_key.clone(),
                ..self.declared.clone()
            },
            value: earlier.value,
            version: earlier.version,
            changed_at: earlier.changed_at,
            changed_by: earlier.changed_by,
            tags: Vec::new(),
            history: Vec::new(),
        })
    }

    /// Returns the value of the selected version, or the latest value if there is no selector.
    #[must_use]
    pub fn value_at(&self, selector: Option<&str>) -> Option<&Sealed> {
        match selector.filter(|selector| selector.parse() != Ok(self.version)) {
            Some(selector) => Some(&self.earlier(selector)?.value),
            None => Some(&self.value),
        }
    }

    /// Describes the stored versions, such as `3 to 7`.
    #[must_use]
    pub fn version_range(&self) -> String {
        match self.history.first() {
            Some(oldest) => format!("{} to {}", oldest.version, self.version),
            None => format!("only {}", self.version),
        }
    }
}

impl ClusterState {
    /// Returns the parameter.
    ///
    /// # Errors
    /// `ParameterNotFound`.
    pub fn parameter(&self, name: &ParameterName) -> Result<&Arc<Parameter>, Rejection> {
        self.parameters.get(name).ok_or_else(|| {
            Rejection::new(
                Exception::ParameterNotFound,
                format!("There is no parameter {name}."),
            )
        })
    }
}
