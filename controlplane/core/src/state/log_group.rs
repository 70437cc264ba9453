//! Log groups. A group exists as soon as a container writes to it. The state stores only its metadata.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::document::{DocumentId, DocumentKind};
use super::task::Task;
use super::task_definition::{ContainerDefinition, tag};
use crate::id::Family;
use crate::{Event, Exception, Rejection, Timestamp};

/// The retention periods that CloudWatch accepts, in days.
const RETENTIONS: [u32; 22] = [
    1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922,
    3288, 3653,
];
const LONGEST_NAME: usize = 512;
/// Higher than any manually managed setup needs.
const MOST_GROUPS: usize = 10_000;
/// How long a deleted group's tombstone is kept. A server that is offline for longer keeps the group's logs.
const REMEMBERED_MS: i64 = 30 * 24 * 3600 * 1000;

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
        let definitions = self.task_definitions.values().filter(|one| one.active());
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

    /// Sets a group's retention period. With `None`, logs are kept for as long as there is space.
    pub(super) fn put_retention_policy(
        &mut self,
        group: String,
        retention_in_days: Option<u32>,
    ) -> Result<Vec<Event>, Rejection> {
        check_name(&group)?;
        let mut changed = self.log_groups.get(&group).cloned().unwrap_or_default();
        if changed.retention_in_days == retention_in_days {
            return Ok(Vec::new());
        }
        changed.retention_in_days = retention_in_days;
        let Some(retention_in_days) = retention_in_days else {
            if changed == LogGroup::default() {
                self.log_groups.remove(&group);
            } else {
                self.log_groups.insert(group.clone(), changed);
            }
            return Ok(vec![Event::LogGroupChanged(group)]);
        };
        if !RETENTIONS.contains(&retention_in_days) {
            let valid = RETENTIONS.map(|days| days.to_string()).join(", ");
            return Err(Rejection::invalid(format!(
                "retentionInDays may be one of {valid}, and not {retention_in_days}."
            )));
        }
        self.check_room_for_log_group(&group)?;
        self.log_groups.insert(group.clone(), changed);
        Ok(vec![Event::LogGroupChanged(group)])
    }

    fn check_room_for_log_group(&self, group: &str) -> Result<(), Rejection> {
        let said = self.log_groups.values().filter(|one| !one.says_nothing());
        if said.count() < MOST_GROUPS || self.log_groups.contains_key(group) {
            return Ok(());
        }
        let message = format!("There are {MOST_GROUPS} log groups already; delete some.");
        Err(Rejection::new(Exception::LimitExceeded, message))
    }

    pub(super) fn create_log_group(
        &mut self,
        group: String,
        tags: Vec<(String, String)>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check_name(&group)?;
        tag::check(&tags)?;
        self.check_room_for_log_group(&group)?;
        let mut created = self.log_groups.get(&group).cloned().unwrap_or_default();
        if created.created_at.is_some() {
            return Err(Rejection::new(
                Exception::ResourceAlreadyExistsException,
                "The specified log group already exists",
            ));
        }
        created.created_at = Some(at);
        created.tags = tags;
        self.log_groups.insert(group.clone(), created);
        Ok(vec![Event::LogGroupChanged(group)])
    }

    /// Deletes a group and marks its logs for removal. Containers can keep writing to it.
    pub(super) fn delete_log_group(
        &mut self,
        group: String,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if !self.named_log_groups().contains_key(&group) {
            return Err(Rejection::new(
                Exception::ResourceNotFoundException,
                "The specified log group does not exist.",
            ));
        }
        // Prune old tombstones, which every holder of the logs should have seen by now.
        let over = self.log_groups.iter().filter(|(_, one)| {
            one.says_nothing()
                && one
                    .deleted_at
                    .is_some_and(|one| one.0 + REMEMBERED_MS < at.0)
        });
        let over: Vec<String> = over.map(|(name, _)| name.clone()).collect();
        for name in over {
            self.log_groups.remove(&name);
        }
        for kind in [DocumentKind::LogStream, DocumentKind::MetricFilter] {
            for name in Vec::from_iter(
                self.documents_in(kind, &group)
                    .map(|(name, _)| name.to_owned()),
            ) {
                self.documents.remove(&DocumentId { kind, name });
            }
        }
        let deleted = LogGroup {
            deleted_at: Some(at),
            ..LogGroup::default()
        };
        self.log_groups.insert(group.clone(), deleted);
        Ok(vec![Event::LogGroupChanged(group)])
    }
}

impl LogGroup {
    /// Whether the entry is only a tombstone, kept so that the logs get removed.
    fn says_nothing(&self) -> bool {
        self.retention_in_days.is_none() && self.created_at.is_none()
    }
}

fn check_name(group: &str) -> Result<(), Rejection> {
    let letters = |byte: u8| byte.is_ascii_alphanumeric() || b"_-/.#".contains(&byte);
    if (1..=LONGEST_NAME).contains(&group.len()) && group.bytes().all(letters) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "logGroupName must have 1 to {LONGEST_NAME} letters, digits or any of _-/.# and not be {group:?}."
    )))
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
