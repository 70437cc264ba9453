//! Notification channels, silences, and the incidents that the channels are told about.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::Timestamp;
use crate::id::{ClusterName, ContainerInstanceId, TaskId};
use crate::state::sealed::Sealed;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ChannelKind {
    Slack,
    Mail,
    PagerDuty,
    Webhook,
    /// Gets no messages, but a request at regular intervals.
    Heartbeat,
}

impl ChannelKind {
    pub const ALL: [Self; 5] = [
        Self::Slack,
        Self::Mail,
        Self::PagerDuty,
        Self::Webhook,
        Self::Heartbeat,
    ];

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Channel {
    pub name: String,
    pub kind: ChannelKind,
    /// The part of the URL that is not secret.
    pub target: String,
    /// The URL and the routing or signing key, as a JSON array.
    pub secret: Sealed,
    pub mail_from: Option<String>,
    pub mail_to: Vec<String>,
    pub created_at: Timestamp,
    /// Why the last delivery failed.
    pub failure: Option<String>,
}

/// Stored under its pattern.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Silence {
    pub pattern: String,
    pub until: Timestamp,
    pub reason: Option<String>,
}

#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    IntoStaticStr,
)]
#[strum(serialize_all = "lowercase")]
pub enum Phase {
    #[default]
    Degraded,
    Down,
    Resolved,
}

impl Phase {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// One cause on the problem list, as a message describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Alert {
    /// The same for as long as the problem lasts.
    pub key: String,
    pub kind: String,
    pub name: String,
    pub cluster: Option<ClusterName>,
    /// `Degraded` or `Down`.
    pub severity: Phase,
    pub title: String,
    pub cause: String,
    pub next_step: String,
    /// A path in the console.
    pub page: String,
    /// Its last log lines are read when a message is sent, so that they are not stored here.
    pub failed_task: Option<TaskId>,
    pub host: Option<HostImpact>,
    /// The keys of the causes that it reports, for as long as they last. `None` before format 14.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub causes: Option<BTreeSet<String>>,
    /// The key of the resource's first alert, if this one reports a later cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
}

/// The effects attributed to a host's problem.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostImpact {
    pub instances: BTreeSet<ContainerInstanceId>,
    /// The names of its agents and servers.
    pub names: BTreeSet<String>,
    /// The worst health of each `CLUSTER/SERVICE` that the host's message covers.
    pub services: BTreeMap<String, Phase>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub alert: Alert,
    /// Counts the stored incidents of one key. Two leaders choose the same name, so only one of them opens the incident.
    pub number: u64,
    pub opened_at: Timestamp,
    pub resolved_at: Option<Timestamp>,
    pub is_silenced: bool,
    /// The last message that each channel has accepted.
    pub sent: BTreeMap<String, Phase>,
    /// The channels that know of the incident only from a summary. Its resolution is summarized for them too.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub summarized: BTreeSet<String>,
    /// The incident's age in days at its latest reminder.
    #[serde(default)]
    pub reminder: u64,
    /// The channels that have not accepted that reminder yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub to_remind: BTreeSet<String>,
}
