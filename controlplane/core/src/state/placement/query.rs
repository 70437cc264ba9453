//! The cluster query language: expressions that select container instances.
//!
//! Queries are stored as text and reparsed on load, so `query/parse.rs` must never become stricter.

mod parse;

use std::cmp::Ordering;
use std::sync::Arc;

use regex_lite::Regex;
use serde::{Deserialize, Serialize};

use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::task::DesiredStatus;
pub use parse::QueryError;

/// A parsed expression with its source text.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Query {
    text: Arc<str>,
    expression: Arc<Expression>,
}

#[derive(Debug)]
enum Expression {
    Any(Vec<Self>),
    All(Vec<Self>),
    Not(Box<Self>),
    /// The subject has a value that passes the test.
    Passes(Subject, Test),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Subject {
    AgentConnected,
    AgentVersion,
    Attribute(String),
    Ec2InstanceId,
    /// In whole seconds since the epoch. The parser converts dates to the same unit.
    RegisteredAt,
    RunningTasksCount,
    /// Has one value for each task on the instance.
    TaskGroup,
}

#[derive(Debug)]
enum Test {
    Exists,
    In(Vec<String>),
    Compares(fn(Ordering) -> bool, String),
    Matches(Regex),
}

impl Query {
    /// Returns the original source text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    #[must_use]
    pub fn matches(&self, state: &ClusterState, instance: &ContainerInstance) -> bool {
        self.matches_with(instance, &|| groups_on(state, instance))
    }

    /// Like `matches`, but gets the instance's task groups from a callback, which most queries never call.
    pub(crate) fn matches_with<'a>(
        &self,
        instance: &ContainerInstance,
        groups: &dyn Fn() -> Vec<&'a str>,
    ) -> bool {
        self.expression.holds(instance, groups)
    }
}

/// Returns the group of each task on `instance` whose desired status is RUNNING.
pub(crate) fn groups_on<'a>(
    state: &'a ClusterState,
    instance: &'a ContainerInstance,
) -> Vec<&'a str> {
    let tasks = state.live_tasks_on(&instance.id);
    let wanted = tasks.filter(|task| task.desired_status == DesiredStatus::Running);
    wanted.map(|task| task.group.as_str()).collect()
}

impl Expression {
    fn holds<'a>(&self, instance: &ContainerInstance, groups: &dyn Fn() -> Vec<&'a str>) -> bool {
        match self {
            Self::Any(parts) => parts.iter().any(|part| part.holds(instance, groups)),
            Self::All(parts) => parts.iter().all(|part| part.holds(instance, groups)),
            Self::Not(inner) => !inner.holds(instance, groups),
            Self::Passes(subject, test) => {
                let passes = |value: &str| test.passes(subject, value);
                match subject {
                    Subject::AgentConnected => passes(&instance.agent_connected.to_string()),
                    Subject::AgentVersion => passes(&instance.agent_version),
                    Subject::Attribute(name) => instance.attribute(name).is_some_and(passes),
                    Subject::Ec2InstanceId => passes(&instance.host_name),
                    Subject::RegisteredAt => passes(&(instance.registered_at.0 / 1000).to_string()),
                    Subject::RunningTasksCount => passes(&groups().len().to_string()),
                    Subject::TaskGroup => groups().into_iter().any(passes),
                }
            }
        }
    }
}

impl Test {
    fn passes(&self, subject: &Subject, value: &str) -> bool {
        match self {
            Self::Exists => true,
            Self::In(wanted) => wanted.iter().any(|candidate| candidate == value),
            Self::Compares(holds, wanted) => compare(subject, value, wanted).is_some_and(holds),
            Self::Matches(pattern) => pattern.is_match(value),
        }
    }
}

/// Compares versions by component, numbers numerically and strings lexically. A number and a string are unordered.
fn compare(subject: &Subject, value: &str, wanted: &str) -> Option<Ordering> {
    if *subject == Subject::AgentVersion {
        return Some(version(value)?.cmp(&version(wanted)?));
    }
    match (value.parse::<f64>(), wanted.parse::<f64>()) {
        (Ok(value), Ok(wanted)) => value.partial_cmp(&wanted),
        (Err(_), Err(_)) => Some(value.cmp(wanted)),
        (Ok(_), Err(_)) | (Err(_), Ok(_)) => None,
    }
}

/// Parses `1.2`, `1.2.3` or `1.2.3-rc1`.
fn version(text: &str) -> Option<[u64; 3]> {
    let release = text.split(['-', '+']).next()?;
    let mut parts = [0; 3];
    for (at, part) in release.split('.').enumerate() {
        *parts.get_mut(at)? = part.parse().ok()?;
    }
    Some(parts)
}

impl TryFrom<String> for Query {
    type Error = QueryError;

    fn try_from(text: String) -> Result<Self, QueryError> {
        Ok(Self {
            expression: Arc::new(parse::parse(&text)?),
            text: text.into(),
        })
    }
}

impl From<Query> for String {
    fn from(query: Query) -> Self {
        query.as_str().to_owned()
    }
}

impl PartialEq for Query {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Query {}

#[cfg(test)]
mod tests;
