//! Log groups. A group exists as soon as a container writes to it. The state stores only its metadata.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::command::Command;
use super::task::Task;
use super::task_definition::{ContainerDefinition, TaskDefinition};
use crate::id::{Family, TaskDefinitionId};
use crate::{Exception, Rejection, Timestamp};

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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_key_id: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletion_protection: bool,
    /// The group's class, which is only stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub infrequent_access: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogGroupChange {
    KmsKey(Option<String>),
    DeletionProtection(bool),
    InfrequentAccess,
}

impl ClusterState {
    /// Returns [`Self::named_log_groups`], and the groups that `awslogs-create-group` has created.
    ///
    /// Those follow from the stored definitions and tasks. The leader records them before it forgets either.
    #[must_use]
    pub fn visible_log_groups(&self) -> BTreeMap<String, Option<LogGroup>> {
        let mut groups = self.named_log_groups();
        let definitions = self.task_definitions.values();
        let registrations =
            definitions.map(|definition| (&definition.id, definition.registered_at));
        // A task matters only if it creates a deleted group again.
        let has_deleted = self
            .log_groups
            .values()
            .any(|group| group.deleted_at.is_some());
        let tasks = self.tasks.values().take_while(|_| has_deleted);
        for (id, at) in
            registrations.chain(tasks.map(|task| (&task.task_definition, task.created_at)))
        {
            for name in self.log_groups_created_by(id, at) {
                let group = groups.entry(name.to_owned()).or_default();
                group.get_or_insert_default().created_at.get_or_insert(at);
            }
        }
        groups
    }

    /// Returns the groups that a definition created when it was registered or run at this time, except those deleted since.
    #[must_use]
    pub fn log_groups_created_by(&self, id: &TaskDefinitionId, at: Timestamp) -> Vec<&str> {
        let deleted_at = |name: &str| self.log_groups.get(name)?.deleted_at;
        let definition = self.task_definitions.get(id).into_iter();
        let names = definition.flat_map(|definition| definition.log_groups_to_create());
        names.filter(|name| deleted_at(name) < Some(at)).collect()
    }

    /// Returns the command that records a group which exists only implicitly.
    #[must_use]
    pub fn log_group_creation(&self, name: &str, at: Timestamp) -> Option<Command> {
        let stored = self.log_groups.get(name).cloned().unwrap_or_default();
        stored
            .created_at
            .is_none()
            .then(|| Command::CreateLogGroup {
                group: name.to_owned(),
                tags: stored.tags,
                at,
            })
    }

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

#[must_use]
pub fn unknown() -> Rejection {
    Rejection::new(
        Exception::ResourceNotFoundException,
        "The specified log group does not exist.",
    )
}

impl LogGroup {
    /// Whether the entry is only a tombstone, kept so that the logs get removed.
    pub(crate) fn says_nothing(&self) -> bool {
        self.retention_in_days.is_none() && self.created_at.is_none()
    }
}

impl TaskDefinition {
    pub(crate) fn log_groups_to_create(&self) -> impl Iterator<Item = &str> {
        self.content.containers.iter().filter_map(|container| {
            // The spellings that Docker accepts.
            let option = container.log_option("awslogs-create-group")?;
            matches!(option, "true" | "True" | "TRUE" | "t" | "T" | "1")
                .then(|| container.log_group(&self.id.family))
        })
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
