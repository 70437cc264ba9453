//! How a volume is protected. `ctl volume configure` overrides the volume's labels, which override the defaults.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::VolumeFiles;
use super::host_names::HostName;
use crate::id::{ContainerInstanceId, Family};
use crate::{Rejection, Timestamp};

/// A label is this prefix followed by the name of a setting.
pub const LABEL_PREFIX: &str = "roadstead.";
pub const PER_REPLICA: &str = "per-replica";
const FAILOVER_AFTER: &str = "failover-after";
const EVERY: &str = "snapshot-every";
const DEFAULT_INTERVAL: Duration = Duration::from_hours(1);
const MAX_COMMAND_BYTES: usize = 4096;
const DAY: u64 = 24 * 3600;
/// A host pauses its tasks this long before another host may take over.
const LEASE_MARGIN: Duration = Duration::from_secs(10);

/// Values by the name of their setting.
pub type Settings = BTreeMap<String, String>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Protection {
    /// False for a volume that was created before its host could take snapshots. Any setting then gives it the defaults.
    pub is_on_by_default: bool,
    /// The settings in its labels. Only the family that set the first of them can remove any.
    pub labels: Option<(Family, Settings)>,
    pub overrides: Settings,
    /// When the volume last got new files or settings.
    pub changed_at: Option<Timestamp>,
    /// When a snapshot last found that the volume has no directory.
    pub found_empty_at: Option<Timestamp>,
    pub snapshot_failure: Option<Failure>,
    /// How many snapshots since the last success have failed because a host was full or unreachable.
    pub store_failures: u32,
    /// Of an automatic move or failover.
    pub move_failure: Option<Failure>,
    /// When an admin last changed the delay of its automatic failover.
    pub lease_changed_at: Option<Timestamp>,
    /// When a drill last restored it.
    pub drilled_at: Option<Timestamp>,
    /// When a user last replaced its data. Earlier snapshots have the replaced data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restored_at: Option<Timestamp>,
    pub former_hosts: BTreeSet<ContainerInstanceId>,
    /// The files that a restore or a failover replaced. They are deleted with the volume.
    pub kept_copies: BTreeSet<VolumeFiles>,
    /// Unacknowledged data loss from automatic failovers, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub losses: Vec<Loss>,
    /// The names under which its writers have stored their data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<HostName>,
}

/// An interval whose writes were lost in an automatic failover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub from: Timestamp,
    pub to: Timestamp,
    /// The copy that still has them.
    pub kept: VolumeFiles,
    /// The host may be forgotten before the loss is acknowledged.
    pub host_name: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub at: Timestamp,
    pub message: String,
    /// How many attempts in a row have failed.
    pub count: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    pub every: Option<Duration>,
    pub keep: usize,
    pub keep_daily: usize,
    pub before: Option<String>,
    pub after: Option<String>,
    pub max_pause: Duration,
    pub failover_after: Option<Duration>,
    pub moves_on_drain: bool,
}

impl Failure {
    pub(crate) fn record(slot: &mut Option<Self>, message: &str, at: Timestamp) {
        *slot = Some(Self {
            at,
            message: message.to_owned(),
            count: slot.as_ref().map_or(1, |last| last.count.saturating_add(1)),
        });
    }

    /// Doubles from 30 seconds to about an hour.
    pub(crate) fn backoff(&self) -> Duration {
        Duration::from_secs(15 << self.count.min(8))
    }
}

impl Protection {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the settings that the user has chosen.
    #[must_use]
    pub fn settings(&self) -> Settings {
        self.labels
            .iter()
            .flat_map(|(_, labels)| labels.clone())
            .chain(self.overrides.clone())
            .collect()
    }

    /// Returns the snapshot commands that `ctl volume configure` has set.
    pub fn commands(&self) -> impl Iterator<Item = (&String, &String)> {
        self.overrides
            .iter()
            .filter(|(setting, value)| is_command(setting, value))
    }

    #[must_use]
    pub fn has_explicit_schedule(&self) -> bool {
        self.settings().contains_key(EVERY)
    }

    #[must_use]
    pub fn policy(&self) -> Policy {
        let settings = self.settings();
        let is_on = self.is_on_by_default || !settings.is_empty();
        let mut policy = Policy {
            moves_on_drain: is_on,
            every: is_on.then_some(DEFAULT_INTERVAL),
            keep: 6,
            keep_daily: 7,
            before: None,
            after: None,
            max_pause: Duration::from_secs(10),
            failover_after: None,
        };
        for (name, value) in settings {
            // Settings are validated before they are stored.
            drop(policy.set(&name, &value));
        }
        policy
    }
}

impl Policy {
    /// Returns how long the volume's host may run its tasks without reaching the control plane.
    #[must_use]
    pub fn lease(&self) -> Option<Duration> {
        self.failover_after
            .map(|delay| delay.saturating_sub(LEASE_MARGIN))
    }

    /// Returns the age at which the newest snapshot counts as stale. It allows for one missed snapshot, and for a slow one.
    pub(crate) fn max_age(&self) -> Option<Duration> {
        self.every
            .map(|every| every + every.min(Duration::from_hours(6)) + Duration::from_mins(10))
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.failover_after.is_some() && self.every.is_none() {
            return Err(Rejection::invalid(
                "Automatic failover needs scheduled snapshots. Set snapshot-every to a duration, or turn failover-after off.",
            ));
        }
        Ok(())
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let word = value.trim().to_ascii_lowercase();
        let is_on = !["off", "false"].contains(&word.as_str());
        let command = || {
            (value.len() <= MAX_COMMAND_BYTES && !value.contains('\0'))
                .then(|| Some(value.to_owned()).filter(|text| !text.trim().is_empty()))
                .ok_or(format!(
                    "must be a shell command of at most {MAX_COMMAND_BYTES} bytes"
                ))
        };
        match name {
            EVERY => self.every = is_on.then(|| duration(value, 10..=30 * DAY)).transpose().map_err(|error| error + ", or off")?,
            FAILOVER_AFTER => self.failover_after = is_on.then(|| duration(value, 30..=DAY)).transpose().map_err(|error| error + ", or off")?,
            "move-on-drain" if !is_on || ["on", "true"].contains(&word.as_str()) => self.moves_on_drain = is_on,
            "move-on-drain" => return Err("must be on or off".to_owned()),
            "snapshot-keep" => self.keep = number(value, 1..=200)?,
            "snapshot-keep-daily" => self.keep_daily = number(value, 0..=400)?,
            "snapshot-before" => self.before = command()?,
            "snapshot-after" => self.after = command()?,
            "snapshot-max-pause" => self.max_pause = duration(value, 1..=3600)?,
            _ => return Err("is unknown; use snapshot-every, snapshot-keep, snapshot-keep-daily, snapshot-before, snapshot-after, snapshot-max-pause, move-on-drain or failover-after".to_owned()),
        }
        Ok(())
    }
}

/// Returns whether a setting runs a command in a container.
pub(crate) fn is_command(setting: &str, value: &str) -> bool {
    ["snapshot-before", "snapshot-after"].contains(&setting) && !value.trim().is_empty()
}

/// Validates one setting.
pub fn check(name: &str, value: &str) -> Result<(), Rejection> {
    Protection::default()
        .policy()
        .set(name, value)
        .map_err(|error| Rejection::invalid(format!("The volume setting {name:.100} {error}.")))
}

/// Returns the settings among a volume's labels, including misspelled ones.
#[must_use]
pub fn from_labels(labels: &BTreeMap<String, String>) -> Settings {
    let own = labels.iter().filter_map(|(label, value)| {
        Some((
            label
                .to_ascii_lowercase()
                .strip_prefix(LABEL_PREFIX)?
                .to_owned(),
            value.clone(),
        ))
    });
    own.filter(|(name, _)| {
        ["snapshot", "failover", "replica", "drain"]
            .iter()
            .any(|word| name.contains(word))
    })
    .collect()
}

#[must_use]
pub fn is_per_replica(labels: &BTreeMap<String, String>) -> bool {
    from_labels(labels)
        .get(PER_REPLICA)
        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

fn duration(text: &str, seconds: RangeInclusive<u64>) -> Result<Duration, String> {
    let parsed = humantime::parse_duration(text.trim())
        .ok()
        .filter(|duration| seconds.contains(&duration.as_secs()));
    let [min, max] = <[u64; 2]>::from(seconds.into_inner())
        .map(|limit| humantime::format_duration(Duration::from_secs(limit)));
    parsed.ok_or_else(|| format!("must be a duration from {min} to {max}"))
}

fn number(text: &str, range: RangeInclusive<usize>) -> Result<usize, String> {
    let parsed = text
        .trim()
        .parse()
        .ok()
        .filter(|number| range.contains(number));
    let (min, max) = range.into_inner();
    parsed.ok_or_else(|| format!("must be a number from {min} to {max}"))
}
