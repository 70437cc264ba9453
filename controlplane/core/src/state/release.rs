//! A project's numbered releases, as they are stored. [`crate::release`] decides how they proceed.

pub(crate) mod change;
pub mod configuration;
mod project;
mod step;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::author::Author;
use crate::Timestamp;
use crate::id::{ClusterName, DeploymentId, ServiceId, ServiceName, TaskDefinitionId, TaskId};
use crate::state::document::project::{JOB_STARTED_BY, Site, Writers};
use crate::state::task::Task;
pub use change::{Progress, ReleaseChange};
use configuration::{Configuration, Source, VariableChange};
pub use project::{Declarations, ProjectId, Removal};
pub use step::{
    DeclaredFields, Difference, FieldChanges, Kind, Outcome, Payload, PlannedDeployment, Step, Verb,
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReleaseId {
    pub cluster: ClusterName,
    /// Empty for a file that is applied without a project. Such releases are independent of each other.
    pub project: String,
    pub number: u32,
}

impl fmt::Display for ReleaseId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.project.as_str() {
            "" => formatter.write_str("the release"),
            project => write!(formatter, "release {} of {project}", self.number),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    Running,
    RollingBack,
    Succeeded,
    RolledBack,
    /// It was not rolled back, or not completely.
    Failed,
    /// The next release has taken over. If that one fails, it undoes both.
    Superseded,
}

impl Status {
    #[must_use]
    pub fn is_active(self) -> bool {
        matches!(self, Self::Running | Self::RollingBack)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub id: ReleaseId,
    /// The client's idempotency token.
    pub token: Option<String>,
    /// Every step runs with this user's current permissions.
    pub author: Author,
    pub created_at: Timestamp,
    pub finished_at: Option<Timestamp>,
    pub status: Status,
    /// Counts the changes, so that a decision on an older snapshot is rejected.
    pub version: u32,
    /// The release that a user has asked to return to.
    pub restores: Option<u32>,
    /// `None` if no service had completed a deployment, so that there is nothing to return to.
    pub baseline: Option<Baseline>,
    pub progress_timeout: Duration,
    /// The user has overruled the verdict on its deployments.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_errors: bool,
    pub steps: Vec<Arc<Step>>,
    /// The index of the next step to apply.
    pub next: usize,
    /// The index of the first step of the automatic rollback. The steps before it that have no outcome were skipped.
    pub rollback_start: Option<usize>,
    /// Includes the unchanged services.
    pub services: BTreeMap<String, Member>,
    /// Nothing else happens while a job runs.
    pub job: Option<Job>,
    /// The first one stopped the release. The others happened during its rollback.
    pub failures: Vec<Failure>,
    /// The services that a rollback leaves as they are.
    pub exemptions: BTreeMap<String, Exemption>,
    /// A service began to crash soon after the release had succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_loop: Option<Box<Failure>>,
    /// The request that submitted it, for logs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// The source of the code that runs after this release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Arc<Source>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<VariableChange>,
    /// Whether the revisions that it registers are retirable. Those of releases before format 14 are not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retires_revisions: bool,
}

/// The parts of the project's record that a rollback restores.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    pub site: Option<Site>,
    pub writers: Vec<Writers>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<Arc<Configuration>>,
}

/// A service of a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub images: Vec<String>,
    /// The deployment that must complete. `None` until the release, or one that it has superseded, changes the service.
    pub deployment: Option<DeploymentId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub task: TaskId,
    /// `None` for the job of a superseded release.
    pub step: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub cause: Cause,
    /// Refines [`Cause::Rejected`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected_for: Option<crate::Cause>,
    pub kind: Kind,
    pub name: String,
    pub reason: String,
    /// The task whose log may explain it.
    pub task: Option<TaskId>,
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = self.reason.trim_end_matches('.');
        write!(formatter, "{} {}: {reason}", self.kind, self.name)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The API rejected a step with this error code.
    Rejected(String),
    Job,
    Deployment,
    /// A service's task failed, and its restart policy does not replace it.
    Exited,
    Timeout,
    /// Another client updated or deleted a service during its deployment.
    Replaced,
}

/// Why a rollback leaves a service as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exemption {
    Database,
    RollbackIsOff,
    ChangedSince,
    OtherVolume,
    NeverWorked,
    Replicated,
}

impl fmt::Display for Exemption {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Database => {
                "the newer image may have converted its data; to return anyway, deploy the older image"
            }
            Self::RollbackIsOff => "its rollback is turned off",
            Self::ChangedSince => "another client has updated it",
            Self::OtherVolume => "its earlier volume lacks the newer data; to return anyway, deploy the earlier file",
            Self::Replicated => "its replicas elect a primary, and could lose their majority; to return anyway, deploy the earlier file",
            Self::NeverWorked => "it has no earlier revision that worked",
        })
    }
}

impl Release {
    /// Returns whether a value that the old tasks have is no longer in use after this release.
    pub(crate) fn replaces_a_secret(&self) -> bool {
        let mut secrets = self.variables.iter().filter_map(|own| own.secret.as_ref());
        secrets.any(|secret| secret.before.is_some())
    }

    /// Returns whether it has a migration or a removal. Those need only be compatible with the previous release, and not with the one before it.
    pub(crate) fn may_break_older_versions(&self) -> bool {
        let mut steps = self.steps.iter();
        steps.any(|step| step.kind == Kind::Job || step.is_final)
    }

    #[must_use]
    pub fn new(id: ReleaseId, author: Author, at: Timestamp) -> Self {
        Self {
            id,
            token: None,
            author,
            created_at: at,
            finished_at: None,
            status: Status::Running,
            version: 0,
            restores: None,
            baseline: None,
            progress_timeout: Duration::from_mins(10),
            ignores_errors: false,
            steps: Vec::new(),
            next: 0,
            rollback_start: None,
            services: BTreeMap::new(),
            job: None,
            failures: Vec::new(),
            exemptions: BTreeMap::new(),
            crash_loop: None,
            request_id: None,
            source: None,
            variables: Vec::new(),
            retires_revisions: false,
        }
    }

    /// Says what the release has deployed, such as `Release 7 of shop deployed commit 4f1c20a on main (Fix the cart).`
    #[must_use]
    pub fn describe_source(&self) -> Option<String> {
        let (
            ReleaseId {
                project, number, ..
            },
            commit,
        ) = (&self.id, self.source.as_ref()?.git.as_ref()?);
        let names = Vec::from_iter(
            self.variables
                .iter()
                .take(10)
                .map(|change| change.name.as_str()),
        );
        Some(match names[..] {
            [] => format!("Release {number} of {project} deployed {commit}."),
            _ => format!(
                "Release {number} of {project} changed {} at {commit}.",
                names.join(", ")
            ),
        })
    }

    /// Returns the revisions that it has registered, deployed or replaced. A rollback may need any of them.
    pub fn revisions(&self) -> impl Iterator<Item = TaskDefinitionId> {
        self.steps.iter().flat_map(|step| {
            let own = step
                .outcome
                .iter()
                .flat_map(|outcome| &outcome.revision)
                .chain(&step.previous_revision);
            let schedule = step.before.iter().filter(|_| step.kind == Kind::Schedule);
            own.cloned()
                .chain(schedule.flat_map(|text| TaskDefinitionId::all_in(text)))
        })
    }

    /// Returns the steps for services that are not applied yet.
    pub(crate) fn pending_services(&self) -> impl Iterator<Item = &Arc<Step>> {
        self.steps
            .iter()
            .skip(self.next)
            .filter(|step| step.kind == Kind::Service)
    }

    /// Returns the services that must have no task while this job runs.
    pub(crate) fn yielding_to<'a>(&'a self, job: &'a Step) -> impl Iterator<Item = &'a str> {
        self.pending_services()
            .filter(|step| job.kind == Kind::Job && step.waits_for.contains(&job.name))
            .map(|step| step.name.as_str())
    }

    /// Returns the steps that were applied before any rollback.
    pub fn applied_steps(&self) -> impl Iterator<Item = &Step> {
        let forward = self.rollback_start.unwrap_or(self.next);
        let steps = self.steps.iter().take(forward).map(AsRef::as_ref);
        steps.filter(|step: &&Step| step.outcome.is_some())
    }
}

impl ReleaseId {
    #[must_use]
    pub fn service(&self, name: &str) -> ServiceId {
        ServiceId::new(&self.cluster, ServiceName::new(name))
    }
}

impl ClusterState {
    /// Returns the task of a release's running job, or an earlier task of its next job. Two migrations must not overlap.
    pub(crate) fn awaited_job(&self, release: &Release) -> Option<&Task> {
        if let Some(job) = &release.job {
            return self.tasks.get(&job.task).map(AsRef::as_ref);
        }

        let next = release
            .steps
            .get(release.next)
            .filter(|step| step.kind == Kind::Job)?;
        self.tasks.values().map(AsRef::as_ref).find(|task| {
            task.started_by.as_deref() == Some(JOB_STARTED_BY)
                && task.cluster == release.id.cluster
                && task.task_definition.family.as_str() == next.name
                && self.is_awaited(task)
        })
    }

    /// Returns the project's newest release that was not undone.
    #[must_use]
    pub fn current_release(&self, cluster: &ClusterName, project: &str) -> Option<&Release> {
        let mut releases = self.releases_of(cluster, project).into_iter();
        releases.rfind(|release| !matches!(release.status, Status::RolledBack | Status::Superseded))
    }

    /// Returns the project's release that is running, or that has failed and left its changes in place.
    #[must_use]
    pub fn unfinished_release(&self, cluster: &ClusterName, project: &str) -> Option<&Release> {
        let current = self.current_release(cluster, project);
        current.filter(|release| release.status != Status::Succeeded && !project.is_empty())
    }

    /// Returns the newest release of a service's project, if that has started the service's newest deployment.
    pub(crate) fn release_of_primary(&self, service: &super::service::Service) -> Option<&Release> {
        let project = super::document::project::owner(service)?;
        let newest = self.releases_of(&service.id.cluster, project).pop()?;
        let member = newest.services.get(service.id.service.as_str())?;
        (member.deployment == Some(service.primary().id)).then_some(newest)
    }

    /// Returns a project's releases, oldest first.
    #[must_use]
    pub fn releases_of(&self, cluster: &ClusterName, project: &str) -> Vec<&Release> {
        let id = |number| ReleaseId {
            cluster: cluster.clone(),
            project: project.to_owned(),
            number,
        };
        let releases = self.releases.range(id(0)..=id(u32::MAX));
        releases.map(|(_, release)| release.as_ref()).collect()
    }
}
