//! The health of every service, task, host and part of the control plane, with the reason when it is not healthy.
//!
//! The console, `ctl status` and `ctl doctor` all show these rows, so they cannot disagree. The rows are a pure function of a snapshot
//! and of a server's observations. `service`, `task` and `instance` judge the resources of clusters, and `control_plane` what they share.

mod control_plane;
mod instance;
mod jobs;
mod service;
mod task;
pub mod unreadable;
mod volume;

use std::collections::BTreeMap;
use std::time::Duration;

use crate::automation::Automation;
use crate::id::{ClusterName, ContainerInstanceId, ServiceId, TaskId};
use crate::state::document::DocumentId;
use crate::{ClusterState, Timestamp};
use serde::Serialize;

pub use instance::without_room;
pub use service::running_tasks;

pub(crate) use jobs::{BACKUPS, has_failed_job, run_report};
pub use jobs::{RunReport, RunStatus, add_unacknowledged_runs, essential_containers, run_reports};
pub use task::{row as task, unready_cause};
pub use volume::row as volume;

/// A failure counts for so long: a task that dies every minute runs most of the time.
pub const RECENT: Duration = Duration::from_mins(10);

/// How something fares, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Health {
    /// It does not do its job.
    Down,
    /// It does, but something is wrong.
    Degraded,
    /// It is on the way to what was asked for.
    Changing,
    Healthy,
    /// Nothing is asked of it.
    Idle,
}

/// What a row is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    Service,
    Task,
    Instance,
    Server,
    LoadBalancer,
    Certificate,
    Alarm,
    Schedule,
    Backup,
    Volume,
    /// A part of it, such as the registry.
    ControlPlane,
}

impl Kind {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Service => "service",
            Self::Task => "task",
            Self::Instance => "instance",
            Self::Server => "server",
            Self::LoadBalancer => "load balancer",
            Self::Certificate => "certificate",
            Self::Alarm => "alarm",
            Self::Schedule => "schedule",
            Self::Backup => "backup",
            Self::Volume => "volume",
            Self::ControlPlane => "control plane",
        }
    }
}

/// One thing with its health.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub kind: Kind,
    pub cluster: Option<ClusterName>,
    /// What the API calls it.
    pub id: String,
    /// What people call it.
    pub name: String,
    pub health: Health,
    /// A few words, such as its revision and its number of tasks.
    pub detail: String,
    /// Why it is not healthy, in sentences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The task whose log may say more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_task: Option<TaskId>,
    /// Why the loss of one host would be an outage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
    /// The project of a service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Tells apart the problems of one volume that each need their own message.
    #[serde(skip)]
    pub topic: Option<Topic>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topic {
    /// An automatic failover lost the writes up to this time.
    Loss(i64),
    FailedFailover,
    Dispute,
}

impl Row {
    fn healthy(kind: Kind, cluster: Option<&ClusterName>, id: &str, detail: String) -> Self {
        Self {
            kind,
            cluster: cluster.cloned(),
            id: id.to_owned(),
            name: id.to_owned(),
            health: Health::Healthy,
            detail,
            reason: None,
            failed_task: None,
            risk: None,
            project: None,
            topic: None,
        }
    }

    /// Returns it with another health, if there is a reason for that.
    fn unless(self, health: Health, reason: Option<String>) -> Self {
        match reason {
            Some(_) => Self {
                health,
                reason,
                ..self
            },
            None => self,
        }
    }

    pub(crate) fn key(&self) -> String {
        let topic = self
            .topic
            .map(|topic| format!("/{topic:?}"))
            .unwrap_or_default();
        format!(
            "{:?}/{}/{}{topic}",
            self.kind,
            self.cluster.as_ref().map_or("", ClusterName::as_str),
            self.id
        )
    }
}

/// Rows by a key that tells each from all others.
pub type Rows = BTreeMap<String, Row>;

/// What no snapshot tells, or only by more work than each change is worth.
#[derive(Debug, Default)]
pub struct Observed {
    pub servers: Vec<Server>,
    /// The load balancer nodes that report to the leader, each with its trouble.
    pub load_balancers: BTreeMap<String, Option<String>>,
    /// By the part of the control plane that has them.
    pub problems: BTreeMap<&'static str, Vec<String>>,
    pub traffic: BTreeMap<ServiceId, Traffic>,
    /// The alarms that are meant for people. One that scales a service is in ALARM on any quiet night.
    pub alarms: Vec<String>,
    /// The instances whose tasks would not all fit elsewhere, each with the group of such a task.
    pub without_room: BTreeMap<ContainerInstanceId, String>,
    /// The bytes of deleted volumes on the instances whose disk is nearly full. Only the leader knows them.
    pub deleted_bytes: BTreeMap<ContainerInstanceId, u64>,
    /// From [`unreadable::Scanner`].
    pub unreadable: Vec<DocumentId>,
    /// The automations that their authors may not run, each with the reason.
    pub refused: Vec<(Automation, String)>,
}

/// A member of the control plane.
#[derive(Debug, Default)]
pub struct Server {
    pub id: i64,
    /// The name or address in its endpoint.
    pub host: Option<String>,
    pub leads: bool,
    pub votes: bool,
    pub disk_pressure: bool,
    pub trouble: Option<String>,
}

impl Server {
    pub(crate) fn name(&self) -> String {
        format!("server {}", self.id)
    }
}

/// The requests of a service in the last minute.
#[derive(Debug, Clone, Copy, Default)]
pub struct Traffic {
    pub requests: f64,
    /// Those that got a 5xx.
    pub errors: f64,
}

/// Judges everything. A service stands for its tasks.
#[must_use]
pub fn rows(state: &ClusterState, observed: &Observed, now: Timestamp) -> Rows {
    let mut failures = BTreeMap::new();
    let mut rows = control_plane::rows(state, observed, now);
    rows.extend(jobs::rows(state));
    rows.extend(observed.unreadable.iter().map(unreadable::row));
    rows.extend(
        observed
            .refused
            .iter()
            .map(|(automation, reason)| jobs::refused(automation, reason)),
    );
    rows.extend(volume::rows(state, now));
    for one in state.tasks.values() {
        let failed_at = task::failed_at(one);
        if one.service.is_none() {
            // Its schedule reports the failure of a scheduled task.
            let is_scheduled = || {
                one.schedule_id()
                    .is_some_and(|id| state.schedules.contains_key(&id))
            };
            if !one.stopped()
                || !is_scheduled() && failed_at.is_some_and(|at| now.since(at) < RECENT)
            {
                rows.push(task(state, one, now));
            }
        } else if let Some(at) = failed_at
            && let Some(service) = one.service_id()
        {
            let newest = failures.entry(service).or_insert((at, &one.id));
            *newest = (at, &one.id).max(*newest);
        }
    }
    rows.extend(state.services.values().filter_map(|one| {
        let traffic = observed.traffic.get(&one.id).copied().unwrap_or_default();
        let mut row = service::row(state, one, traffic, now)?;
        let failure = failures.get(&one.id).filter(|(at, _)| {
            row.health == Health::Down || row.health == Health::Degraded && now.since(*at) < RECENT
        });
        row.failed_task = failure.map(|(_, task)| (*task).clone());
        let mut tags = one.spec.settings.tags.iter();
        row.project = tags
            .find(|(key, _)| key == crate::document::project::TAG)
            .map(|(_, name)| name.clone());
        Some(row)
    }));
    rows.extend(
        state
            .container_instances
            .values()
            .filter_map(|one| instance::row(state, one, observed, now)),
    );
    rows.into_iter().map(|row| (row.key(), row)).collect()
}

/// Returns the rows that are down or degraded, the worst first.
#[must_use]
pub fn problems(rows: Rows) -> Vec<Row> {
    let all = rows.into_values();
    let mut problems: Vec<Row> = all.filter(|row| row.health <= Health::Degraded).collect();
    problems.sort_by_key(|row| row.health);
    problems
}

/// Returns what turns `old` into `new`: a row, or `None` for one that is gone.
pub fn changes<'a>(
    old: &'a Rows,
    new: &'a Rows,
) -> impl Iterator<Item = (&'a String, Option<&'a Row>)> {
    let changed = new.iter().filter(|(key, row)| old.get(*key) != Some(row));
    let gone = old.keys().filter(|key| !new.contains_key(*key));
    changed
        .map(|(key, row)| (key, Some(row)))
        .chain(gone.map(|key| (key, None)))
}

fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}
