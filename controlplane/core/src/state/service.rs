//! Services keep a number of tasks running and roll out new task definitions.

mod architecture;
mod balancer;
pub(crate) mod change;
pub mod circuit_breaker;
pub mod comparison;
mod daemon;
mod discovery;
mod dormancy;
pub(crate) mod events;
pub(crate) mod failure;
mod history;
pub(crate) mod image;
pub(crate) mod prefetch;
mod progress;
pub(crate) mod retry;
mod revision;
pub mod rollback;
pub(crate) mod rollout;
pub mod scaling;
mod settings;
mod unset;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use imbl::Vector;
use serde::{Deserialize, Serialize};

use self::comparison::Comparison;
use super::task::Task;
use super::task::ports::Ports;
use super::task_definition::TaskDefinition;
use super::volume::host_names::HostName;
use crate::id::{ContainerInstanceId, DeploymentId, ServiceId, TargetGroupName, TaskDefinitionId};
use crate::state::ClusterState;
use crate::state::placement::Strategy;
use crate::{Exception, Rejection, Timestamp};
pub use balancer::{AdvancedConfiguration, RuleRef, ServiceLoadBalancer};
pub use change::DeploymentChange;
pub use daemon::{ManagedDaemon, Scheduling, check_desired_count};
pub use discovery::{ClientAlias, Connectivity, ServiceConnect, ServiceRegistry, is_dns_name};
pub use dormancy::Dormancy;

pub use events::ServiceEvent;
pub use failure::Failure;
pub use history::PastDeployment;
pub use image::{ARCHITECTURE, ResolvedImage};
pub use prefetch::{Prefetch, PrefetchChange};
pub use progress::{Activity, HookStatus, Progress};
pub use retry::Attempts;
pub use revision::{GroupCheck, Routing, Terms, Withheld};
pub use rollout::{
    ALL_TRAFFIC, DeploymentAlarms, DeploymentStrategy, EarlySuccess, Hook, RolloutConfiguration,
    Stage, TrafficAnalysis, TrafficStep,
};
pub use settings::{
    CapacityProvider, LaunchType, LaunchVolume, NetworkConfiguration, PropagateTags,
    ServiceSettings, SettingsUpdate, check_capacity,
};
pub use unset::OptionalSetting;

/// 5000 tasks per service is ECS's quota.
pub const MAX_TASKS: u32 = 5000;
/// With safe defaults, a deployment replaces one task of a daemon at a time, or a tenth of them in a large cluster. ECS stops all at once.
pub const DAEMON_HEALTHY_PERCENT: i32 = 90;

/// Whether a service keeps tasks running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceStatus {
    Active,
    /// Deleted; its tasks are being stopped.
    Draining,
    /// Deleted, but still visible to describe calls.
    Inactive,
}

/// Settings for failing, and optionally rolling back, a deployment when too many of its tasks fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct CircuitBreaker {
    pub enable: bool,
    pub rollback: bool,
    /// Defaults to true.
    #[serde(default)]
    pub reset_on_healthy_task: Option<bool>,
    /// Defaults to a bounded 50 percent.
    #[serde(default)]
    pub threshold: Option<(ThresholdType, u32)>,
    /// Whether it stays closed until the service has completed a deployment. A new application may fail until its database is up.
    #[serde(default)]
    pub retry_first_deployment: bool,
}

/// The unit of a circuit breaker's threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ThresholdType {
    Count,
    /// A percentage of the desired count, clamped to between 3 and 200 tasks.
    BoundedPercent,
    UnboundedPercent,
}

/// A rollout's task count bounds, as percentages of the desired count, and its failure handling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeploymentConfiguration {
    pub minimum_healthy_percent: u32,
    pub maximum_percent: u32,
    /// `None` if not specified.
    #[serde(default)]
    pub circuit_breaker: Option<CircuitBreaker>,
}

impl Default for DeploymentConfiguration {
    /// ECS's defaults for a replica service.
    fn default() -> Self {
        Self {
            minimum_healthy_percent: 100,
            maximum_percent: 200,
            circuit_breaker: None,
        }
    }
}

impl DeploymentConfiguration {
    /// Returns the defaults for a service that runs `definition`. They match ECS's, unless tasks write to a shared
    /// volume. Two writers would corrupt a database, so in that case the old task stops before the new one starts.
    #[must_use]
    pub fn default_for(definition: &TaskDefinition) -> Self {
        if !definition.content.writes_to_shared_volume() {
            return Self::default();
        }
        Self {
            minimum_healthy_percent: 0,
            maximum_percent: 100,
            circuit_breaker: None,
        }
    }
}

/// A service's user-specified configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceSpec {
    pub task_definition: TaskDefinitionId,
    pub desired_count: u32,
    pub load_balancers: Vec<ServiceLoadBalancer>,
    pub deployment_configuration: DeploymentConfiguration,
    #[serde(default)]
    pub rollout: RolloutConfiguration,
    pub placement_strategy: Vec<Strategy>,
    pub health_check_grace_period_seconds: u32,
    #[serde(default)]
    pub settings: ServiceSettings,
}

impl ServiceSpec {
    /// Returns whether the service follows Roadstead's defaults instead of ECS's. `ctl` and projects always set a minimum ready time,
    /// and AWS clients cannot.
    #[must_use]
    pub fn has_safe_defaults(&self) -> bool {
        self.rollout.min_ready_seconds.is_some()
    }

    /// Returns whether commands may run in its tasks. Before 0.6.0, `ctl` and projects did not store their choice.
    #[must_use]
    pub fn allows_exec(&self) -> bool {
        let mut tags = self.settings.tags.iter();
        self.settings.execute_command.unwrap_or_else(|| {
            self.has_safe_defaults() || tags.any(|(key, _)| key == super::document::project::TAG)
        })
    }

    /// Returns all of the service's target groups, including alternates.
    pub fn target_groups(&self) -> impl Iterator<Item = &TargetGroupName> {
        self.load_balancers
            .iter()
            .flat_map(ServiceLoadBalancer::target_groups)
    }
}

/// A partial service update. `None` leaves a field unchanged.
#[expect(
    clippy::struct_excessive_bools,
    reason = "the fields are a stored format"
)]
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ServiceUpdate {
    pub task_definition: Option<TaskDefinitionId>,
    pub desired_count: Option<u32>,
    pub minimum_healthy_percent: Option<u32>,
    pub maximum_percent: Option<u32>,
    pub health_check_grace_period_seconds: Option<u32>,
    pub force_new_deployment: bool,
    /// Whether this is a rollback, which skips hooks and bake time.
    #[serde(default)]
    pub rolls_back: bool,
    /// Whether a rollback keeps the tasks that run its revision. Logs from before format 14 replace them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_tasks: bool,
    /// The images that a rollback restores, or that a restart keeps. The new deployment resolves the other tags.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<ResolvedImage>,
    #[serde(default)]
    pub rollout: RolloutConfiguration,
    #[serde(default)]
    pub circuit_breaker: Option<CircuitBreaker>,
    #[serde(default)]
    pub network_configuration: Option<NetworkConfiguration>,
    #[serde(default)]
    pub platform_version: Option<String>,
    /// The task definition that the service must currently have. Guards against concurrent updates.
    #[serde(default)]
    pub from: Option<TaskDefinitionId>,
    /// An empty list restores the default.
    #[serde(default)]
    pub placement_strategy: Option<Vec<Strategy>>,
    #[serde(default)]
    pub load_balancers: Option<Vec<ServiceLoadBalancer>>,
    #[serde(default)]
    pub settings: SettingsUpdate,
    /// These are removed before the other fields are applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unset: Vec<OptionalSetting>,
    /// These two are [`Terms`] of the new deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress_timeout: Option<Duration>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_errors: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
}

/// The state of a deployment.
///
/// ```text
///             success
/// IN_PROGRESS ─────► COMPLETED
///      │ circuit breaker, alarm, hook, response regression or user
///      └───────────► FAILED ──► redeploy the last completed revision, if rollback is enabled
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RolloutState {
    InProgress,
    Completed,
    Failed,
}

/// Load balancer request counts for the period when a deployment was primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Counts {
    pub served: u64,
    pub retried: u64,
    pub failed: u64,
    pub cut: u64,
    /// The 5xx responses of the deployment's own tasks. They also count as `served`.
    #[serde(default)]
    pub server_errors: u64,
}

/// One rollout of one task definition. The first in the list is PRIMARY, the others are ACTIVE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deployment {
    pub id: DeploymentId,
    pub task_definition: TaskDefinitionId,
    pub created_at: Timestamp,
    pub updated_at: Timestamp,
    pub rollout_state: RolloutState,
    /// Tasks that exited before becoming healthy or were stopped for failing health checks. Reset when a task becomes
    /// healthy.
    pub failed_tasks: u32,
    /// Request counts during the rollout. Set on completion.
    pub receipt: Option<Counts>,
    /// The service's task count when this deployment began. Caps the tasks of older revisions until this one takes
    /// over. `None` for deployments started by older versions.
    #[serde(default)]
    pub replaces: Option<u32>,
    /// The digests that its image tags resolved to.
    #[serde(default)]
    pub images: Vec<ResolvedImage>,
    /// Stop reason of the most recent task that exited or failed its health checks.
    #[serde(default)]
    pub newest_failure: Option<String>,
    /// When `newest_failure` occurred.
    #[serde(default)]
    pub failed_at: Option<Timestamp>,
    /// Whether this deployment is a rollback.
    #[serde(default)]
    pub rolls_back: bool,
    /// The deployment that served when this one began.
    #[serde(default)]
    pub source: Option<DeploymentId>,
    /// Whether its tasks are targets of the alternate target groups. Deployments that shift traffic take turns.
    #[serde(default)]
    pub alternate: bool,
    #[serde(default)]
    pub progress: Progress,
    /// How its responses compared with those of `source`, as of a detected regression or the end of the deployment.
    #[serde(default)]
    pub comparison: Option<Comparison>,
    #[serde(default)]
    pub failure: Option<Failure>,
    #[serde(default)]
    pub rolled_back_by: Option<DeploymentId>,
    /// The deployment's own connectivity settings, if the service's have since changed.
    #[serde(default)]
    pub connectivity: Option<Arc<Connectivity>>,
    #[serde(default)]
    pub prefetch: Option<Prefetch>,
    /// The architecture that its tasks are limited to, once an image has turned out not to support the other one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub architecture: Option<super::task_definition::CpuArchitecture>,
    /// The request that started it. The deployments of one release or stack operation share it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// Set when a newer deployment begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<Arc<Routing>>,
    #[serde(default, skip_serializing_if = "Terms::is_default")]
    pub terms: Terms,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld: Option<Withheld>,
    /// When `withheld` last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switched_at: Option<Timestamp>,
}

/// A service. A deleted one stays describable as INACTIVE.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Service {
    pub id: ServiceId,
    pub spec: ServiceSpec,
    pub status: ServiceStatus,
    pub created_at: Timestamp,
    pub deployments: VecDeque<Deployment>,
    /// The deployments that have ended, newest first.
    #[serde(default)]
    pub history: Vector<Arc<PastDeployment>>,
    /// Newest first.
    pub events: Vector<Arc<ServiceEvent>>,
    /// False from the first task that is started or stopped until nothing is left to do.
    pub steady: bool,
    /// The last reported problem. It is not reported again until it has been resolved.
    pub problem: Option<String>,
    /// Tasks in a row that failed to start.
    pub failed_starts: u32,
    /// No task is started before this.
    pub retry_at: Option<Timestamp>,
    /// The most recently completed revisions, newest first, without duplicates.
    pub completed: Vec<TaskDefinitionId>,
    /// Load balancers hold the service's requests until this time.
    #[serde(default)]
    pub paused_until: Option<Timestamp>,
    /// Backoff state for replacing tasks of older deployments during a rollout.
    #[serde(default)]
    pub older_starts: Attempts,
    /// With the `sameInstance` constraint, the instance that runs its tasks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pinned_to: Option<ContainerInstanceId>,
    #[serde(default, skip_serializing_if = "Dormancy::is_empty")]
    pub dormancy: Dormancy,
    /// The ports that the ready tasks of its recent revisions listened on.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub served_ports: BTreeMap<TaskDefinitionId, Ports>,
    /// The names under which its containers have stored data in host paths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<HostName>,
}

impl Service {
    /// Returns the ID of the request that started a deployment.
    #[must_use]
    pub fn request_id_of(&self, id: DeploymentId) -> Option<&str> {
        self.deployment(id)?.request_id.as_deref()
    }

    /// Returns the newest deployment.
    ///
    /// # Panics
    /// Never: a service is created with one, and the newest is never removed.
    #[must_use]
    pub fn primary(&self) -> &Deployment {
        self.deployments
            .front()
            .expect("a service has a primary deployment")
    }

    /// Returns the primary deployment while it is in progress.
    #[must_use]
    pub fn deployment_in_progress(&self) -> Option<&Deployment> {
        let primary = self.primary();
        (self.status == ServiceStatus::Active && primary.rollout_state == RolloutState::InProgress)
            .then_some(primary)
    }

    /// Returns whether the tasks that the service relies on are in its alternate target groups.
    #[must_use]
    pub fn serves_from_alternate(&self) -> bool {
        let primary = self.primary();
        primary.alternate != primary.progress.keeps_old_tasks()
    }

    /// Returns a rolling deployment of the service's current revision.
    pub(crate) fn next_deployment(
        &self,
        id: DeploymentId,
        replaces: u32,
        at: Timestamp,
    ) -> Deployment {
        Deployment {
            alternate: self.serves_from_alternate(),
            ..Deployment::new(id, self.spec.task_definition.clone(), replaces, at)
        }
    }

    /// Returns whether a task belongs to the primary deployment.
    pub(crate) fn is_primary(&self, task: &Task) -> bool {
        task.deployment().is_some_and(|id| id == self.primary().id)
    }

    /// Returns the minimum ready time of the deployment in progress. A rollback has none, because its revision has worked.
    pub(crate) fn min_ready(&self) -> Option<Duration> {
        self.deployment_in_progress()
            .filter(|deployment| !deployment.rolls_back)?;
        let seconds = self.spec.rollout.min_ready_seconds?;
        (seconds > 0).then(|| Duration::from_secs(seconds.into()))
    }

    /// Returns whether the deployment in progress may stop all old tasks before a new one runs.
    pub(crate) fn is_restarting(&self) -> bool {
        self.deployment_in_progress().is_some()
            && self.deployments.len() > 1
            && (self.spec.deployment_configuration.minimum_healthy_percent == 0
                || self.spec.settings.is_daemon() && self.spec.desired_count == 1)
    }

    /// Returns whether the newest deployment fails if its tasks have clearly more errors than the old ones.
    #[must_use]
    pub fn fails_on_errors(&self) -> bool {
        let (spec, breaker) = (
            &self.spec,
            self.spec.deployment_configuration.circuit_breaker,
        );
        let is_default = spec.has_safe_defaults() && breaker.is_some_and(|breaker| breaker.enable);
        // A canary's share of the traffic is compared as it is.
        let is_gradual = spec.rollout.shifts_traffic() && spec.rollout.rolls_back_on_regression();
        let primary = self.primary();
        let is_judged = self.is_changing_version()
            && primary.source.is_some()
            && !(primary.rolls_back || primary.terms.ignores_errors);
        is_judged && !is_gradual && spec.rollout.analysis.rollback.unwrap_or(is_default)
    }

    /// Returns the deployment in progress, if there is an earlier one to which it can return.
    pub(crate) fn replacement(&self) -> Option<&Deployment> {
        self.deployment_in_progress()
            .filter(|deployment| deployment.source.is_some() && !deployment.rolls_back)
    }

    /// Returns when a task of the deployment in progress completes its minimum ready time, if there is one.
    pub(crate) fn ready_at(&self, task: &Task) -> Option<Timestamp> {
        let since = task.healthy_since.or(task.running_since)?;
        let wait = self.min_ready().filter(|_| self.is_primary(task))?;
        // The time counts only while the task gets requests.
        Some(
            self.primary()
                .switched_at
                .map_or(since, |at| at.max(since))
                .after(wait),
        )
    }

    /// Returns the revision that serves now. A deployment's revision counts only once the deployment has completed.
    #[must_use]
    pub fn serving_revision(&self) -> &TaskDefinitionId {
        let mut deployments = self.deployments.iter();
        let proven = deployments.find(|deployment| {
            deployment.rolls_back || deployment.rollout_state == RolloutState::Completed
        });
        proven.map_or(&self.spec.task_definition, |deployment| {
            &deployment.task_definition
        })
    }
}

impl Deployment {
    /// Plans the deployment's steps. If they shift traffic, switches it to the other set of target groups.
    pub(crate) fn with_steps(self, spec: &ServiceSpec, source: Option<DeploymentId>) -> Self {
        let replaces = source.is_some() && self.replaces != Some(0);
        let progress = Progress::plan(spec, replaces, self.created_at);
        Self {
            source,
            alternate: self.alternate != progress.side_by_side,
            progress,
            ..self
        }
    }

    pub(crate) fn new(
        id: DeploymentId,
        task_definition: TaskDefinitionId,
        replaces: u32,
        at: Timestamp,
    ) -> Self {
        Self {
            id,
            task_definition,
            created_at: at,
            updated_at: at,
            rollout_state: RolloutState::InProgress,
            failed_tasks: 0,
            receipt: None,
            replaces: Some(replaces),
            images: Vec::new(),
            newest_failure: None,
            failed_at: None,
            rolls_back: false,
            source: None,
            alternate: false,
            progress: Progress::default(),
            comparison: None,
            failure: None,
            rolled_back_by: None,
            connectivity: None,
            prefetch: None,
            architecture: None,
            request_id: None,
            routing: None,
            terms: Terms::default(),
            withheld: None,
            switched_at: None,
        }
    }
}

impl ClusterState {
    /// Returns the deployment in progress, if the service's settings let the leader fail it for crashes, an old image or a timeout.
    pub(crate) fn guarded_deployment<'a>(&self, service: &'a Service) -> Option<&'a Deployment> {
        let breaker = service.spec.deployment_configuration.circuit_breaker;
        let is_safe = self.settings.has_safe_defaults && service.spec.has_safe_defaults();
        service
            .replacement()
            .filter(|_| is_safe && breaker.is_some_and(|breaker| breaker.enable))
    }

    /// Returns the service.
    ///
    /// # Errors
    /// `ClusterNotFoundException`, `ServiceNotFoundException`.
    pub fn service(&self, id: &ServiceId) -> Result<&Arc<Service>, Rejection> {
        self.active_cluster(&id.cluster)?;
        let missing = || Rejection::new(Exception::ServiceNotFoundException, "Service not found.");
        self.services.get(id).ok_or_else(missing)
    }
}
