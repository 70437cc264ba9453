//! Log groups. A group exists as soon as a container writes to it. The state stores only its metadata.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::command::Command;
use super::keys::RevisionKey;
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
    /// Returns the [named](Self::has_named_log_group) groups, and the groups that `awslogs-create-group` has created.
    ///
    /// Those follow from the stored definitions and tasks. The leader records them before it forgets either.
    #[must_use]
    pub fn visible_log_groups(&self) -> BTreeMap<String, Option<LogGroup>> {
        self.visible_log_groups_from("").collect()
    }

    /// Returns the same groups in order, from the name `first` on.
    pub fn visible_log_groups_from(
        &self,
        first: &str,
    ) -> impl Iterator<Item = (String, Option<LogGroup>)> {
        let next = |name: &String| self.first_log_group_name(format!("{name}\0"));
        let names = std::iter::successors(self.first_log_group_name(first.to_owned()), next);
        names.filter_map(|name| self.visible_log_group(&name).map(|group| (name, group)))
    }

    /// Returns the first name from `first` on that is stored, or that a definition mentions.
    fn first_log_group_name(&self, first: String) -> Option<String> {
        let next_key = |key| self.task_definitions.keys_from(key).next();
        let mut names = Vec::new();
        if let Some(RevisionKey::WritesLogs(name)) =
            next_key(RevisionKey::WritesLogs(first.clone()))
        {
            names.push(name);
        }
        if let Some(RevisionKey::CreatesLogGroup(name)) =
            next_key(RevisionKey::CreatesLogGroup(first.clone()))
        {
            names.push(name);
        }
        names.extend(
            self.log_groups
                .range(first..)
                .next()
                .map(|(name, _)| name.clone()),
        );
        names.into_iter().min()
    }

    /// Returns one of the [`Self::visible_log_groups`].
    #[expect(clippy::option_option, reason = "a group can exist without a record")]
    fn visible_log_group(&self, name: &str) -> Option<Option<LogGroup>> {
        let stored = self.log_groups.get(name);
        let deleted_at = stored.and_then(|group| group.deleted_at);
        let definitions = self
            .task_definitions
            .find(RevisionKey::CreatesLogGroup(name.to_owned()));
        let registrations = definitions.map(|definition| definition.registered_at);

        // A task matters only if it creates a deleted group again.
        let tasks = self.tasks.values().take_while(|_| deleted_at.is_some());
        let runs = tasks.filter(|task| {
            self.log_groups_created_by(&task.task_definition, task.created_at)
                .contains(&name)
        });
        let mut creations = registrations.chain(runs.map(|task| task.created_at));

        let mut group = stored.filter(|group| !group.says_nothing()).cloned();
        if let Some(at) = creations.find(|at| deleted_at < Some(*at)) {
            group.get_or_insert_default().created_at.get_or_insert(at);
        }
        (group.is_some() || self.has_named_log_group(name)).then_some(group)
    }

    #[must_use]
    pub fn has_visible_log_group(&self, name: &str) -> bool {
        self.visible_log_group(name).is_some()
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

    /// Returns whether an active task definition writes to the group, or it was explicitly created or configured.
    #[must_use]
    pub fn has_named_log_group(&self, name: &str) -> bool {
        self.log_groups
            .get(name)
            .is_some_and(|group| !group.says_nothing())
            || self
                .task_definitions
                .has(RevisionKey::WritesLogs(name.to_owned()))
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
