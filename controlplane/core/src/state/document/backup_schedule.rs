//! The schedules of automatic backups: one that a user sets, and one for the recovery key.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::state::sealed::Sealed;

const AFTER_FAILURE: Duration = Duration::from_mins(5);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Schedule {
    pub every: Duration,
    pub destination: Destination,
    pub keep: u32,
    pub logs: bool,
    pub registry: bool,
    #[serde(default)]
    pub volumes: bool,
    pub key: ScheduleKey,
    /// Start time and location of the latest backup.
    pub last: Option<(Timestamp, String)>,
    /// Time and reason of a later failed attempt, or a description of the latest backup's missing parts.
    pub failure: Option<(Timestamp, String)>,
    /// The other hosts that have the latest backup. Only the recovery key's schedule has any, and older servers never rewrite it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The server whose directory has the latest backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Destination {
    Folder(PathBuf),
    Bucket {
        url: String,
        region: String,
        secret: String,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ScheduleKey {
    Recipient(String),
    Passphrase(Sealed),
}

impl Schedule {
    pub fn is_due(&self, now: Timestamp) -> bool {
        // A future timestamp comes from an incorrect clock, and must not delay backups.
        let is_over = |since: &Option<(Timestamp, String)>, pause: Duration| {
            since
                .as_ref()
                .is_none_or(|(at, _)| now.distance(*at) >= pause)
        };
        is_over(&self.last, self.every) && is_over(&self.failure, self.every.min(AFTER_FAILURE))
    }
}
