//! The health of every service, task, host and control plane component, with a reason when it is unhealthy.
//!
//! The console, `ctl status` and `ctl doctor` all show these rows, so they cannot disagree. The rows are a pure
//! function of a snapshot and a server's observations. `service`, `task` and `instance` evaluate cluster resources, and
//! `control_plane` the shared ones.

mod cause;
mod control_plane;
mod instance;
mod jobs;
mod limits;
mod next_step;
mod service;
mod stack;
mod task;
pub mod unreadable;
mod volume;
mod watch;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use strum::IntoStaticStr;

use crate::advice::Step;
use crate::id::{ClusterName, ContainerInstanceId, ServiceId, TaskId};
use crate::state::author::Automation;
use crate::state::document::{DocumentId, project};
use crate::state::service::Service;
use crate::{ClusterState, Timestamp};
pub use cause::Cause;
pub use instance::without_room;
pub use service::{row as service, running_tasks};

pub(crate) use jobs::BACKUPS;
pub use jobs::add_unacknowledged_runs;
pub use task::{row as task, unready_cause};
pub use volume::row as volume;
pub use watch::ProblemWatch;

/// How long a failure affects health. Otherwise, a task that crashes every minute would usually look healthy.
pub const RECENT: Duration = Duration::from_mins(10);

/// Health levels, ordered worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Health {
    /// Not working.
    Down,
    /// Working, but with a problem.
    Degraded,
    /// Converging on its desired state.
    Changing,
    Healthy,
    /// Not expected to do any work.
    Idle,
}

/// The resource type of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, IntoStaticStr)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "lowercase")]
pub enum Kind {
    Service,
    Task,
    Instance,
    Server,
    #[strum(serialize = "load balancer")]
    LoadBalancer,
    Certificate,
    Alarm,
    Schedule,
    Backup,
    Volume,
    Stack,
    /// A control plane component, such as the registry.
    #[strum(serialize = "control plane")]
    ControlPlane,
}

impl Kind {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The health of one resource.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub kind: Kind,
    pub cluster: Option<ClusterName>,
    /// The identifier used in the API.
    pub id: String,
    /// The display name.
    pub name: String,
    pub health: Health,
    /// A short summary, such as the revision and task count.
    pub detail: String,
    /// Why the resource is not healthy, in full sentences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// A task whose log may explain the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_task: Option<TaskId>,
    /// Why the loss of one host would be an outage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
    /// The project of a service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The command that ends the problem, if its cause does not pass by itself.
    #[serde(skip)]
    pub remedy: Option<Step>,
    /// Distinguishes problems of one volume that need separate messages.
    #[serde(skip)]
    pub topic: Option<Topic>,
    /// The sentences of each cause, for a resource that can have several at once.
    #[serde(skip)]
    pub causes: Vec<(Cause, String)>,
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
            remedy: None,
            topic: None,
            causes: Vec::new(),
        }
    }

    /// Sets `health` and `reason` if `reason` is `Some`.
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

    /// Replaces the remedy if `remedy` is `Some`.
    fn with_remedy(self, remedy: Option<Step>) -> Self {
        Self {
            remedy: remedy.or(self.remedy),
            ..self
        }
    }

    /// Adds a cause if `reason` is `Some`. The reason that is added last comes first.
    fn with_cause(mut self, cause: Cause, health: Health, reason: Option<String>) -> Self {
        let Some(reason) = reason else { return self };
        self.causes.insert(0, (cause, reason));

        let reasons = Vec::from_iter(self.causes.iter().map(|(_, text)| text.as_str()));
        (self.health, self.reason) = (self.health.min(health), Some(reasons.join(" ")));
        self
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

/// Rows indexed by a unique key.
pub type Rows = BTreeMap<String, Row>;

/// Inputs that are not in the snapshot, or are too expensive to compute on every change.
#[derive(Debug, Default)]
pub struct HealthObservations {
    pub servers: Vec<Server>,
    /// The load balancer nodes that report to the leader, each with its problem, if any.
    pub load_balancers: BTreeMap<String, Option<String>>,
    pub lacks_recovery_key: bool,
    /// Problems by control plane component.
    pub problems: BTreeMap<&'static str, Vec<String>>,
    pub traffic: BTreeMap<ServiceId, Traffic>,
    /// Alarms meant for operators. Excludes scaling alarms, which routinely fire when load is low.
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
    /// The hostname or address of the server's endpoint.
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
    /// Requests that got a 5xx response.
    pub errors: f64,
}

/// Evaluates all resources. A service's row covers its tasks.
#[must_use]
pub fn rows(state: &ClusterState, observed: &HealthObservations, now: Timestamp) -> Rows {
    let mut rows = shared_rows(state, now);
    rows.extend(
        state
            .services
            .values()
            .filter_map(|service| dormant_row(state, service, now)),
    );
    rows.extend(live_rows(state, observed, now));
    by_key(rows)
}

/// Evaluates the certificates and the shared limits, which change slowly.
fn shared_rows(state: &ClusterState, now: Timestamp) -> Vec<Row> {
    let certificates = state.certificates.values();
    let certificates = certificates.map(|entry| control_plane::certificate(state, entry, now));
    certificates.chain(limits::rows(state)).collect()
}

fn dormant_row(state: &ClusterState, service: &Service, now: Timestamp) -> Option<Row> {
    state
        .is_dormant(service)
        .then(|| service_row(state, service, Traffic::default(), now))?
}

/// Evaluates everything else.
fn live_rows(state: &ClusterState, observed: &HealthObservations, now: Timestamp) -> Vec<Row> {
    let mut rows = control_plane::rows(state, observed);
    rows.extend(jobs::rows(state));
    rows.extend(stack::rows(state, now));
    rows.extend(observed.unreadable.iter().map(unreadable::row));
    rows.extend(
        observed
            .refused
            .iter()
            .map(|(automation, reason)| jobs::refused(automation, reason)),
    );
    rows.extend(volume::rows(state, now));

    for one in state.tasks.values().filter(|one| one.service.is_none()) {
        // A scheduled task's failure is reported on its schedule.
        let is_scheduled = || {
            one.schedule_id()
                .is_some_and(|id| state.schedules.contains_key(&id))
        };
        // Nobody can act on the job of a deleted project.
        let is_orphan = || {
            let definition = state.task_definitions.get(&one.task_definition);
            one.started_by.as_deref() == Some(project::JOB_STARTED_BY)
                && definition.is_none_or(|definition| definition.deregistered_at.is_some())
        };
        let failed_recently = task::failed_at(one).is_some_and(|at| now.since(at) < RECENT);
        if !one.stopped() || failed_recently && !is_scheduled() && !is_orphan() {
            rows.push(task(state, one, now));
        }
    }

    rows.extend(state.live_services().into_iter().filter_map(|service| {
        let traffic = observed.traffic.get(&service.id).copied();
        service_row(state, service, traffic.unwrap_or_default(), now)
    }));
    let hosts = state.container_instances.values();
    rows.extend(hosts.filter_map(|host| instance::row(state, host, observed, now)));
    rows
}

/// Returns a service's row, with its project and the task whose log may explain a problem.
fn service_row(
    state: &ClusterState,
    service: &Service,
    traffic: Traffic,
    now: Timestamp,
) -> Option<Row> {
    let mut row = service::row(state, service, traffic, now)?;
    row.project = project::owner(service).map(str::to_owned);

    if row.health <= Health::Degraded {
        let tasks = state.known_tasks_of(&service.id);
        let newest = tasks
            .filter_map(|one| Some((task::failed_at(one)?, &one.id)))
            .max();
        let newest = newest.filter(|(at, _)| row.health == Health::Down || now.since(*at) < RECENT);
        row.failed_task = newest.map(|(_, id)| id.clone());
    }
    Some(row)
}

fn by_key(rows: Vec<Row>) -> Rows {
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

/// Returns the rows that differ between `old` and `new`, with `None` for removed rows.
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
