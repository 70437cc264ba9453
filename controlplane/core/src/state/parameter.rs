//! Parameters, modelled on Systems Manager Parameter Store.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use super::secret::{check, check_description};
use crate::id::ParameterName;
use crate::{Event, Exception, Rejection, Timestamp};

const MOST_PARAMETERS: usize = 10_000;
const LONGEST_NAME: usize = 1011;
const LONGEST_DESCRIPTION: usize = 1024;
/// With the current one, this makes AWS's 100 versions.
const MAX_EARLIER_VERSIONS: usize = 99;
/// Limit on the total history of all parameters. Above it, updating a parameter drops its oldest versions.
const MAX_HISTORY_BYTES: usize = 8 << 20;

/// A parameter's declared type. Values of every type are encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterKind {
    String,
    StringList,
    SecureString,
}

/// Settings as the client wrote them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Declared {
    pub tier: Option<String>,
    pub key_id: Option<String>,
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
    pub declared: Declared,
    /// False while a server of version 0.2.0 is a member, because it stores only the newest value.
    #[serde(default)]
    pub keeps_history: bool,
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
    #[serde(default)]
    pub tags: Vec<(String, String)>,
    #[serde(default)]
    pub declared: Declared,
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
}

impl Parameter {
    #[must_use]
    pub fn earlier(&self, selector: &str) -> Option<&ParameterVersion> {
        self.history
            .iter()
            .find(|earlier| selector.parse() == Ok(earlier.version))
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
    /// Returns the history of the version that follows `current`.
    fn history_after(&self, current: &Parameter) -> Vec<ParameterVersion> {
        let stored = self
            .parameters
            .values()
            .flat_map(|parameter| &parameter.history);
        let mut bytes = stored
            .map(|earlier| earlier.value.bytes.len())
            .sum::<usize>()
            + current.value.bytes.len();
        let mut history = current.history.clone();
        history.push(ParameterVersion {
            version: current.version,
            kind: current.kind,
            value: current.value.clone(),
            changed_at: current.changed_at,
        });
        while history.len() > MAX_EARLIER_VERSIONS
            || (bytes > MAX_HISTORY_BYTES && !history.is_empty())
        {
            bytes -= history.remove(0).value.bytes.len();
        }
        history
    }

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

    pub(super) fn put_parameter(
        &mut self,
        name: ParameterName,
        new: NewParameter,
        overwrite: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check(
            "Name",
            name.as_str(),
            1..=LONGEST_NAME,
            "letters, digits and /_.-",
            |byte| byte.is_ascii_alphanumeric() || b"/_.-".contains(&byte),
        )?;
        check_description(new.description.as_deref(), LONGEST_DESCRIPTION)?;
        let before = self.parameters.get(&name);
        self.check_room_for(&new.value, before.map(|before| &before.value))?;
        if before.is_some() && !overwrite {
            return Err(Rejection::new(
                Exception::ParameterAlreadyExists,
                format!("There is a parameter {name} already; Overwrite gives it a new value."),
            ));
        }
        if before.is_none() && self.parameters.len() >= MOST_PARAMETERS {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!("There are {MOST_PARAMETERS} parameters, which is the most; delete some."),
            ));
        }
        let kind = new.kind.or(before.map(|before| before.kind));
        let known = before.map_or_else(Declared::default, |before| before.declared.clone());
        let description = new
            .description
            .or_else(|| before.and_then(|before| before.description.clone()));
        let parameter = Parameter {
            written: new.written,
            kind: kind.unwrap_or(ParameterKind::SecureString),
            description: description.filter(|text| !text.is_empty()),
            value: new.value,
            version: before.map_or(1, |before| before.version.saturating_add(1)),
            changed_at: at,
            history: before
                .filter(|_| new.keeps_history)
                .map_or_else(Vec::new, |before| self.history_after(before)),
            tags: before.map_or_else(Vec::new, |before| before.tags.clone()),
            declared: Declared {
                tier: new.declared.tier.or(known.tier),
                key_id: new.declared.key_id.or(known.key_id),
            },
        };
        self.parameters.insert(name.clone(), Arc::new(parameter));
        Ok(vec![Event::ParameterChanged(name)])
    }

    pub(super) fn delete_parameter(
        &mut self,
        name: ParameterName,
    ) -> Result<Vec<Event>, Rejection> {
        self.parameter(&name)?;
        self.parameters.remove(&name);
        Ok(vec![Event::ParameterChanged(name)])
    }
}
