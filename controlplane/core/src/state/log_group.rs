//! Log groups. A group exists as soon as a container writes to it. The state stores only its metadata.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::task::Task;
use super::task_definition::ContainerDefinition;
use crate::Timestamp;
use crate::id::Family;

/// A log group's metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogGroup {
    /// If `None`, logs are kept for as long as there is space.
    pub retention_in_days: Option<u32>,
    /// When the group was explicitly created. `None` if it exists only because something writes to it.
    #[serde(default)]
    pub created_at: Option<Timestamp>,
    /// Logs written up to this time must be deleted.
    #[serde(default)]
    pub deleted_at: Option<Timestamp>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

impl ClusterState {
    /// Returns the groups that active task definitions write to, and those explicitly created or configured.
    #[must_use]
    pub fn named_log_groups(&self) -> BTreeMap<String, Option<LogGroup>> {
        let definitions = self
            .task_definitions
            .values()
            .filter(|definition| definition.active());
        let written = definitions.flat_map(|definition| {
            let family = &definition.id.family;
            let containers = definition.content.containers.iter();
            containers.map(|container| container.log_group(family).to_owned())
        });
        let mut groups: BTreeMap<_, _> = written.map(|name| (name, None)).collect();
        for (name, group) in &self.log_groups {
            if group.says_nothing() {
                continue;
            }
            groups.insert(name.clone(), Some(group.clone()));
        }
        groups
    }
}

impl LogGroup {
    /// Whether the entry is only a tombstone, kept so that the logs get removed.
    pub(crate) fn says_nothing(&self) -> bool {
        self.retention_in_days.is_none() && self.created_at.is_none()
    }
}

impl ContainerDefinition {
    /// Returns the container's log group, which defaults to the family name.
    #[must_use]
    pub fn log_group<'a>(&'a self, family: &'a Family) -> &'a str {
        self.log_option("awslogs-group").unwrap_or(family.as_str())
    }

    /// Returns the container's log stream name in CloudWatch's format.
    #[must_use]
    pub fn log_stream(&self, task: &Task) -> String {
        let prefix = self.log_option("awslogs-stream-prefix");
        let prefix = prefix.map_or_else(String::new, |prefix| format!("{prefix}/"));
        format!("{prefix}{}/{}", self.name, task.id)
    }

    fn log_option(&self, key: &str) -> Option<&str> {
        let configuration = self.log_configuration.as_ref()?;
        configuration.options.get(key).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;

    #[test]
    fn a_group_has_one_of_cloudwatch_s_retentions_or_none() {
        let mut state = ClusterState::default();
        let mut put = |group: &str, retention_in_days| {
            let group = group.to_owned();
            state.apply(Command::PutRetentionPolicy {
                group,
                retention_in_days,
            })
        };
        assert_eq!(put("/ecs/web", Some(7)).unwrap().len(), 1);
        assert!(put("/ecs/web", Some(8)).is_err());
        assert!(put("a group", Some(7)).is_err());
        assert!(put("", None).is_err());
        assert_eq!(put("/ecs/web", None).unwrap().len(), 1);
        assert!(put("/ecs/web", None).unwrap().is_empty());
        assert!(state.log_groups.is_empty());
    }
}
