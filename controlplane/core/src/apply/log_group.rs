//! Creates, configures and deletes log groups.

use crate::state::ClusterState;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::keys::RevisionKey;
use crate::state::limits::MAX_LOG_GROUPS;
use crate::state::log_group::{LogGroup, LogGroupChange, unknown};
use crate::state::tag;
use crate::{Event, Exception, Rejection, Timestamp};

/// The retention periods that CloudWatch accepts, in days.
const RETENTIONS: [u32; 22] = [
    1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922,
    3288, 3653,
];
const MAX_NAME_LENGTH: usize = 512;
/// How long a deleted group's tombstone is kept. A server that is offline for longer keeps the group's logs.
const TOMBSTONE_RETENTION_MS: i64 = 30 * 24 * 3600 * 1000;

impl ClusterState {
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
        let configured_groups = self
            .log_groups
            .values()
            .filter(|group| !group.says_nothing());
        if self.log_groups.len() < MAX_LOG_GROUPS
            || configured_groups.count() < MAX_LOG_GROUPS
            || self.log_groups.contains_key(group)
        {
            return Ok(());
        }
        let message = format!("There are {MAX_LOG_GROUPS} log groups already; delete some.");
        Err(Rejection::limit_exceeded(message))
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

    pub(super) fn configure_log_group(
        &mut self,
        name: String,
        change: LogGroupChange,
    ) -> Result<Vec<Event>, Rejection> {
        let group = self.log_groups.get_mut(&name);
        let group = group
            .filter(|group| group.created_at.is_some())
            .ok_or_else(unknown)?;
        match change {
            LogGroupChange::KmsKey(key) => {
                self.settings
                    .check_storage_key("kmsKeyId", key.as_deref())?;
                group.kms_key_id = key;
            }
            LogGroupChange::DeletionProtection(on) => group.deletion_protection = on,
            LogGroupChange::InfrequentAccess => group.infrequent_access = true,
        }
        Ok(vec![Event::LogGroupChanged(name)])
    }

    /// Deletes a group and marks its logs for removal. Containers can keep writing to it.
    pub(super) fn delete_log_group(
        &mut self,
        group: String,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if !self.has_named_log_group(&group) {
            return Err(unknown());
        }
        let stored = self
            .log_groups
            .get(&group)
            .filter(|stored| !stored.says_nothing());
        if stored.is_some_and(|stored| stored.deletion_protection) {
            return Err(Rejection::validation(format!(
                "Log group {group} has deletion protection. Turn it off with PutLogGroupDeletionProtection first."
            )));
        }
        // Without its tombstone, such a group would appear again. Commands from before format 13 must replay as they ran.
        let is_implied = |name: &String| {
            self.settings.has_atomic_writes
                && self
                    .task_definitions
                    .has(RevisionKey::CreatesLogGroup(name.clone()))
        };
        // Prune old tombstones, which every holder of the logs should have seen by now.
        let over = self.log_groups.iter().filter(|(name, group)| {
            group.says_nothing()
                && !is_implied(name)
                && group
                    .deleted_at
                    .is_some_and(|deleted_at| deleted_at.0 + TOMBSTONE_RETENTION_MS < at.0)
        });
        let over: Vec<String> = over.map(|(name, _)| name.clone()).collect();
        for name in over {
            self.log_groups.remove(&name);
        }
        for kind in [
            DocumentKind::LogStream,
            DocumentKind::MetricFilter,
            DocumentKind::SubscriptionFilter,
        ] {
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

fn check_name(group: &str) -> Result<(), Rejection> {
    let letters = |byte: u8| byte.is_ascii_alphanumeric() || b"_-/.#".contains(&byte);
    if (1..=MAX_NAME_LENGTH).contains(&group.len()) && group.bytes().all(letters) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "logGroupName must have 1 to {MAX_NAME_LENGTH} letters, digits or any of _-/.# and not be {group:?}."
    )))
}
