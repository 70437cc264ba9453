//! Tasks. A task runs once; its replacement is a new task.
//!
//! Each field has one writer: a control loop or the user owns `desired_status` and the placement, and the agent owns
//! the observed state. `last_status` only advances, so a late report is harmless.
//!
//! ```text
//! PENDING ─► RUNNING ─► DEACTIVATING ─► STOPPING ─► STOPPED
//!    │          │     (load balancers drain)           ▲
//!    └──────────┴──────────────────────────────────────┘
//! ```
//!
//! Tasks dominate a large state, so `None` fields are not stored. Every version reads a missing field as `None`.

mod index;
pub mod ports;
mod protection;
pub(crate) mod provisioning;
mod settings;
mod size;
pub(crate) mod status;
mod unclean_stop;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::advice::Step;
use crate::id::{
    ClusterName, ContainerInstanceId, DeploymentId, ServiceId, ServiceName, TargetGroupName,
    TaskDefinitionId, TaskId,
};
use crate::resources::{Protocol, Resources};
use crate::state::ClusterState;
pub(crate) use index::TaskIndex;
pub use provisioning::{MAX_PROVISIONING, Placement};
pub use settings::{ClientToken, TaskSettings};
pub use size::Size;
pub use status::TaskStateChange;
pub use unclean_stop::UncleanStop;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DesiredStatus {
    Running,
    Stopped,
}

/// A task's last known status. Variants are in lifecycle order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LastStatus {
    Pending,
    Running,
    Deactivating,
    Stopping,
    Stopped,
}

/// Whether the container health checks pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HealthStatus {
    Unknown,
    Healthy,
    Unhealthy,
}

/// The cause of a task's stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopCode {
    TaskFailedToStart,
    EssentialContainerExited,
    UserInitiated,
    ServiceSchedulerInitiated,
    /// A task of a higher priority needed the room.
    Displaced,
}

/// A target's health, aggregated over all load balancers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetHealth {
    /// Not every load balancer has seen it answer yet.
    Initial {
        reason: String,
        description: String,
    },
    Healthy,
    Unhealthy {
        reason: String,
        description: String,
    },
}

/// The service that a task belongs to, and the deployment that started it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskService {
    pub name: ServiceName,
    pub deployment: DeploymentId,
    /// Whether it replaces an older deployment's task that died before the newest deployment took over. Version 0.1.0
    /// rejected such tasks, so this is always false in its data.
    #[serde(default)]
    pub stands_in: bool,
    /// Whether it is a target of the service's alternate target groups.
    #[serde(default)]
    pub alternate: bool,
}

/// Per-container overrides from `run task`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerOverride {
    pub name: String,
    /// Replaces the command unless empty.
    pub command: Vec<String>,
    /// Added to the environment, overriding the definition's variables of the same name.
    pub environment: Vec<(String, String)>,
    #[serde(default)]
    pub size: Size,
    /// Replaces the definition's environment files unless empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub environment_files: Vec<String>,
}

/// A container port that the agent has bound on the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortBinding {
    pub container_port: u16,
    pub host_port: u16,
    pub protocol: Protocol,
}

/// A container as the agent observed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    pub name: String,
    pub last_status: LastStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runtime_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_digest: Option<String>,
    pub health: HealthStatus,
    pub port_bindings: Vec<PortBinding>,
    /// When its primary check began to pass, by its host's clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary_since: Option<Timestamp>,
}

/// Lifecycle timestamps observed by the agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TaskTimes {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pull_started: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pull_stopped: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution_stopped: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Timestamp>,
}

/// A task to be started. It is already placed, unless it is to wait in PROVISIONING.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTask {
    pub id: TaskId,
    pub cluster: ClusterName,
    pub task_definition: TaskDefinitionId,
    pub container_instance: ContainerInstanceId,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<TaskService>,
    /// For standalone tasks; `family:F` when absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_by: Option<String>,
    pub overrides: Vec<ContainerOverride>,
    #[serde(default, skip_serializing_if = "TaskSettings::is_default")]
    pub settings: TaskSettings,
}

/// A task, from its placement to some time after its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    pub id: TaskId,
    pub cluster: ClusterName,
    pub task_definition: TaskDefinitionId,
    pub container_instance: ContainerInstanceId,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<TaskService>,
    pub group: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_by: Option<String>,
    pub overrides: Vec<ContainerOverride>,
    pub reserved: Resources,
    pub desired_status: DesiredStatus,
    pub last_status: LastStatus,
    pub health: HealthStatus,
    pub containers: Vec<Container>,
    pub created_at: Timestamp,
    pub times: TaskTimes,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopping_at: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_code: Option<StopCode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_reason: Option<String>,
    pub target_health: BTreeMap<TargetGroupName, TargetHealth>,
    /// The end of the deregistration delay. Set while load balancers may still have requests in flight to the task, or
    /// DNS names still resolve to it. The agent is told to stop the task only after this is cleared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draining_until: Option<Timestamp>,
    /// When the control plane learned that the task is RUNNING. Health timers start here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_since: Option<Timestamp>,
    pub version: u64,
    #[serde(default, skip_serializing_if = "TaskSettings::is_default")]
    pub settings: TaskSettings,
    /// The task's address in `awsvpc` mode, once reported by its agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    /// The task network address assigned at placement. If `None`, the agent picks a host-local address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub assigned_address: Option<Ipv4Addr>,
    /// Whether it ever was healthy.
    #[serde(default)]
    pub was_healthy: bool,
    /// When it first passed its checks. Recorded only while its service has a minimum ready time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub healthy_since: Option<Timestamp>,
    /// Until this time, the task is protected from scale-in and from replacement by a deployment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protected_until: Option<Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Box<ports::PortReport>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unclean_stop: Option<Box<UncleanStop>>,
}

impl Task {
    /// Returns whether it is a target of its service's alternate target groups.
    #[must_use]
    pub fn is_alternate(&self) -> bool {
        self.service.as_ref().is_some_and(|of| of.alternate)
    }

    /// Returns whether the task is over and its resources are free.
    #[must_use]
    pub fn stopped(&self) -> bool {
        self.last_status == LastStatus::Stopped
    }

    /// Returns whether the task has started, and nothing has requested its stop.
    pub(crate) fn is_running(&self) -> bool {
        self.desired_status == DesiredStatus::Running && self.last_status == LastStatus::Running
    }

    /// Returns the deployment that the task belongs to, unless it is a standalone task.
    pub(crate) fn deployment(&self) -> Option<DeploymentId> {
        self.service.as_ref().map(|service| service.deployment)
    }

    /// Returns the service that the task belongs to.
    #[must_use]
    pub fn service_id(&self) -> Option<ServiceId> {
        let service = self.service.as_ref()?;
        Some(ServiceId::new(&self.cluster, service.name.clone()))
    }

    /// Returns the desired status to send to the agent. A task is stopped only after it has drained.
    #[must_use]
    pub fn instruction(&self) -> DesiredStatus {
        match self.draining_until {
            Some(_) => DesiredStatus::Running,
            None => self.desired_status,
        }
    }

    /// Returns the host port behind which `container` serves `container_port`.
    #[must_use]
    pub fn host_port(
        &self,
        container: &str,
        protocol: Protocol,
        container_port: u16,
    ) -> Option<u16> {
        let container = self
            .containers
            .iter()
            .find(|candidate| candidate.name == container)?;
        let bound = container
            .port_bindings
            .iter()
            .filter(|binding| binding.protocol == protocol);
        bound
            .clone()
            .find(|binding| binding.container_port == container_port)
            .map(|binding| binding.host_port)
    }
}

impl Task {
    pub(crate) fn placed(new: NewTask, reserved: Resources, at: Timestamp, version: u64) -> Self {
        let group = match (&new.service, new.group) {
            (Some(service), _) => format!("service:{}", service.name),
            (None, Some(group)) => group,
            (None, None) => format!("family:{}", new.task_definition.family),
        };
        Self {
            id: new.id,
            cluster: new.cluster,
            task_definition: new.task_definition,
            container_instance: new.container_instance,
            service: new.service,
            group,
            started_by: new.started_by,
            overrides: new.overrides,
            reserved,
            desired_status: DesiredStatus::Running,
            last_status: LastStatus::Pending,
            health: HealthStatus::Unknown,
            containers: Vec::new(),
            created_at: at,
            times: TaskTimes::default(),
            stopping_at: None,
            stop_code: None,
            stopped_reason: None,
            target_health: BTreeMap::new(),
            draining_until: None,
            running_since: None,
            version,
            settings: new.settings,
            address: None,
            assigned_address: None,
            was_healthy: false,
            healthy_since: None,
            protected_until: None,
            ports: None,
            unclean_stop: None,
        }
    }
}

impl NewTask {
    pub(crate) fn service_id(&self) -> Option<ServiceId> {
        Some(ServiceId::new(
            &self.cluster,
            self.service.as_ref()?.name.clone(),
        ))
    }
}

impl Task {
    /// Returns the report of a stop that no agent has seen.
    pub(crate) fn end(&self, code: StopCode, reason: &str, at: Timestamp) -> TaskStateChange {
        let mut containers = self.containers.clone();
        for container in &mut containers {
            container.last_status = LastStatus::Stopped;
        }
        TaskStateChange {
            containers,
            times: TaskTimes {
                stopped: Some(at),
                ..self.times
            },
            stop_code: Some(code),
            stopped_reason: Some(reason.to_owned()),
            ..self.report(LastStatus::Stopped, HealthStatus::Unknown)
        }
    }

    /// Returns an agent's report that changes only the status and the health of the task.
    pub(crate) fn report(&self, last_status: LastStatus, health: HealthStatus) -> TaskStateChange {
        TaskStateChange {
            task: self.id.clone(),
            container_instance: self.container_instance.clone(),
            last_status,
            containers: self.containers.clone(),
            health,
            times: self.times,
            stop_code: None,
            stopped_reason: None,
            address: None,
            ports: None,
            unclean_stop: None,
        }
    }

    /// Returns the request that places this standalone task on an instance, with no fallback instances.
    pub(crate) fn placed_on(&self, container_instance: ContainerInstanceId) -> NewTask {
        NewTask {
            id: self.id.clone(),
            cluster: self.cluster.clone(),
            task_definition: self.task_definition.clone(),
            container_instance,
            service: None,
            group: Some(self.group.clone()),
            started_by: self.started_by.clone(),
            overrides: self.overrides.clone(),
            settings: TaskSettings {
                fallback_instances: Vec::new(),
                ..self.settings.clone()
            },
        }
    }

    pub(crate) fn stop_step(&self) -> Step {
        Step::StopTask(self.cluster.clone(), self.id.clone())
    }

    pub fn port_bindings(&self) -> impl Iterator<Item = &PortBinding> {
        let containers = self.containers.iter();
        containers.flat_map(|container| &container.port_bindings)
    }
}

impl ClusterState {
    /// Returns `false` if the task has been told to stop but its agent is disconnected and cannot report the stop.
    pub(crate) fn can_report_stop(&self, task: &Task) -> bool {
        task.instruction() == DesiredStatus::Running || self.is_connected(&task.container_instance)
    }

    /// Returns whether a release or a schedule still waits for its task. On a lost host, only a user can end the wait, because the task
    /// may still run.
    pub(crate) fn is_awaited(&self, task: &Task) -> bool {
        !task.stopped()
            && (self.can_report_stop(task) || task.stop_code != Some(StopCode::UserInitiated))
    }

    /// Describes an awaited task whose host is lost, with the next step.
    pub(crate) fn unknown_outcome(&self, task: &Task) -> Option<String> {
        let host = self.container_instances.get(&task.container_instance)?;
        (self.is_awaited(task) && !host.agent_connected).then(|| {
            format!(
                "task {} on host {}, which is not connected. The task may still run. When you know that it does not, run {}",
                task.id,
                host.host_name,
                task.stop_step()
            )
        })
    }
}
