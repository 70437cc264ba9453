//! The agent's model of a task: its desired and observed state.
//!
//! A `Task` is plain data, persisted so that a restarted agent can resume it (`records`). The small types here that
//! derive serde traits are stored directly, so their field and variant names are part of the disk format. State only
//! changes through the methods in this module, which take an observation and the time and perform no I/O.
//!
//! ```text
//! container:  Pending ─► Launching ─► Running ─► Stopped ─► Released
//!                │            └── failed ──────────┘  ▲     (its process, network and port are gone;
//!                └── the task ends before it began ───┴──►   its log stays for a while)
//! ```

mod container;
mod definition;
pub(crate) mod drain;
#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod health;
mod network;
mod order;
pub(crate) mod readiness;
mod restart;
mod stopping;
mod transition;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use roadstead_client::proto::agent::DesiredTask;
use roadstead_client::proto::ecs::ContainerDefinition;
use serde::{Deserialize, Serialize};

use self::health::Health;
use self::health::ports::PortCheck;
use self::health::status::StatusChecks;
pub(crate) use container::{ContainerId, ContainerProgress, Exit, OutOfMemory};
pub(crate) use definition::{Definition, LOG_DRIVERS, NetworkMode, Sharing, TaskId};
pub(crate) use stopping::{PendingDrain, Stopping};
pub(crate) use transition::Now;

/// The kernel's range of CPU shares. ECS uses the minimum for the values 0 and 1.
const MIN_SHARES: u64 = 2;
const MAX_SHARES: u64 = 262_144;

/// A task's desired state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DesiredTaskState {
    Running,
    /// Stopped, and remembered until it leaves the desired set.
    Stopped,
    /// Stopped and removed: it is not in the desired set any more.
    Gone,
}

/// A container's lifecycle phase. It only advances, unless the container is launched again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    Pending,
    Launching,
    Running,
    Stopped,
    Released,
}

/// Why a task stopped on its own, as an ECS stop code and reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StopCause {
    pub code: StopCode,
    pub reason: String,
}

/// The stop codes that an agent reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StopCode {
    TaskFailedToStart,
    EssentialContainerExited,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    Tcp,
    Udp,
}

impl Protocol {
    /// Returns the name as ECS and nftables write it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

/// A mapping from a host port to a container port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub protocol: Protocol,
    pub container_port: u16,
    pub host_port: u16,
}

/// A container's address and port bindings.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Attachment {
    /// Its own address; absent in network mode `host`.
    pub address: Option<Ipv4Addr>,
    pub bindings: Vec<Binding>,
}

/// The image details that are persisted with a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The digest of the manifest for this platform.
    pub digest: String,
    pub stop_signal: i32,
    /// Why the pull failed, if this is a cached image that may be out of date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_error: Option<String>,
    /// The absolute paths that it declares with `VOLUME`. A path's position names its directory.
    ///
    /// Empty for a task that an older agent started, whose containers have those files in their writable layers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<health::ImageCheck>,
}

/// The progress of stopping a container. Not persisted, so a restarted agent starts over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Stop {
    #[default]
    NotBegun,
    /// The runtime failed to send the signal. Holds the time of the first failure.
    Refused(Instant),
    Signalled(Instant),
    Killed,
}

/// One container of a task.
#[derive(Debug, Clone, PartialEq)]
pub struct Container {
    pub definition: ContainerDefinition,
    pub phase: Phase,
    pub image: Option<Image>,
    pub network: Option<Attachment>,
    pub exit_code: Option<i32>,
    /// Why the container stopped, if the exit code does not explain it. Otherwise empty.
    pub reason: String,
    /// Milliseconds since the epoch, or 0 if not started.
    pub started_at: i64,
    /// Present when the definition has a health check and the container has been running.
    pub health: Option<Health>,
    /// Whether the container has exited and is being restarted in place.
    pub restarts: bool,
    pub stop: Stop,
    pub ports: PortCheck,
    pub status: StatusChecks,
}

impl Container {
    /// Returns the TCP ports that are mapped to the host.
    pub(crate) fn mapped_ports(&self) -> std::collections::BTreeSet<u16> {
        let bindings = self.network.iter().flat_map(|network| &network.bindings);
        bindings
            .filter(|binding| binding.protocol == Protocol::Tcp)
            .map(|binding| binding.container_port)
            .collect()
    }

    /// Returns whether the task stops when this container does. Defaults to `true`.
    #[must_use]
    pub fn essential(&self) -> bool {
        self.definition.essential.unwrap_or(true)
    }

    /// Returns the name in the task definition.
    #[must_use]
    pub fn name(&self) -> &str {
        self.definition.name.as_deref().unwrap_or_default()
    }

    fn new(definition: ContainerDefinition) -> Self {
        Self {
            definition,
            phase: Phase::Pending,
            image: None,
            network: None,
            exit_code: None,
            reason: String::new(),
            started_at: 0,
            health: None,
            restarts: false,
            stop: Stop::NotBegun,
            ports: PortCheck::default(),
            status: StatusChecks::default(),
        }
    }
}

/// Lifecycle timestamps in milliseconds since the epoch. 0 means that the event has not happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Times {
    pub pull_started_at: i64,
    pub pull_stopped_at: i64,
    pub started_at: i64,
    pub execution_stopped_at: i64,
    pub stopped_at: i64,
}

/// A task's definition, desired state and observed state.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Task {
    pub definition: Definition,
    pub wanted: DesiredTaskState,
    pub containers: Vec<Container>,
    /// Set when the task has stopped, or must stop, without a request from the control plane.
    pub cause: Option<StopCause>,
    pub times: Times,
    /// Whether the task has been removed from the runtime.
    pub removed: bool,
    /// Present if the task's open ports may decide whether it is ready.
    pub readiness: Option<readiness::Readiness>,
    pub stopping: Stopping,
}

impl Task {
    /// Returns a container's ID, which is stable across restarts.
    #[must_use]
    pub(crate) fn container_id(&self, container: usize) -> ContainerId {
        ContainerId::new(&self.definition.id, container)
    }

    /// Returns whether all containers have stopped.
    #[must_use]
    pub(crate) fn has_stopped(&self) -> bool {
        self.containers.iter().all(|c| c.phase >= Phase::Stopped)
    }

    /// Returns whether the task is stopping or has stopped.
    #[must_use]
    pub(crate) fn is_ending(&self) -> bool {
        self.wanted != DesiredTaskState::Running || self.cause.is_some()
    }

    /// Returns whether only the task's record and logs remain.
    #[must_use]
    pub(crate) fn is_record_only(&self) -> bool {
        self.removed && self.wanted == DesiredTaskState::Gone
    }

    /// Returns the task's relative weight under CPU contention.
    #[must_use]
    pub(crate) fn cpu_shares(&self) -> u64 {
        let containers = self.containers.iter();
        let sum = containers.map(|container| container_shares(&container.definition));
        match self.definition.cpu_units {
            0 => sum.sum::<u64>().clamp(MIN_SHARES, MAX_SHARES),
            units => u64::from(units).clamp(MIN_SHARES, MAX_SHARES),
        }
    }

    /// Returns the container whose PID or IPC namespace to join in `task` mode. It must be essential, because the other
    /// containers stop with it.
    #[must_use]
    pub(crate) fn shares_with(&self, container: usize) -> Option<ContainerId> {
        let modes = [self.definition.pid_mode, self.definition.ipc_mode];
        let mut containers = self.containers.iter().enumerate();
        let first = containers.find(|(index, other)| {
            *index != container && other.essential() && other.phase == Phase::Running
        });
        let (first, _) = first.filter(|_| modes.contains(&Sharing::Task))?;
        Some(self.container_id(first))
    }

    /// Returns whether all required images have been pulled.
    #[must_use]
    pub(crate) fn has_images(&self) -> bool {
        self.containers
            .iter()
            .all(|c| c.image.is_some() || c.phase >= Phase::Stopped)
    }
}

/// The complete set of tasks assigned to this instance. `None` until the control plane has sent it.
pub(crate) type Desired = Option<Arc<Vec<DesiredTask>>>;

/// Returns a container's weight under CPU contention. Docker gives every container of a Compose file that of a whole core.
pub(crate) fn container_shares(definition: &ContainerDefinition) -> u64 {
    let is_compose = definition
        .docker_labels
        .contains_key("com.docker.compose.project");
    u64::try_from(definition.cpu())
        .unwrap_or(0)
        .max(if is_compose { 1024 } else { 0 })
}
