//! The container runtime interface, implemented by containerd and by a fake for tests.
//!
//! A runtime executes operations and makes no decisions about tasks. Every operation must be safe to retry, because an
//! agent that is killed mid-operation repeats it.

pub(crate) mod archives;
pub(crate) mod cluster_registry;
pub mod containerd;
pub(crate) mod gpu;
pub(crate) mod image_retention;
pub(crate) mod init;
pub(crate) mod oci_runtime;
pub(crate) mod secrets;
pub mod stream;

use std::collections::BTreeMap;
use std::error::Error;
use std::future::Future;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use roadstead_client::proto::ecs::{ContainerDefinition, HostEntry};

use crate::task::health::{Probe, ProbeResult};
use crate::task::{
    Attachment, Container, ContainerId, ContainerProgress, Definition, Exit, Image, NetworkMode,
    TaskId,
};
use crate::volumes::VolumeMount;

/// Everything that is needed to launch a container.
#[derive(Debug, Clone)]
pub struct Launch {
    pub id: ContainerId,
    pub task: Definition,
    /// Includes the resolved image and network attachment.
    pub container: Container,
    pub image: Image,
    pub network: Attachment,
    /// The owner of the network namespace: this container, or the task's first container if the namespace is shared.
    pub namespace: ContainerId,
    /// Whether another container has started in that namespace, in which case it must not be recreated.
    pub joins: bool,
    /// The directory for the container's logs and generated files.
    pub directory: PathBuf,
    /// The container's network mode, which may be more restrictive than its task's.
    pub network_mode: NetworkMode,
    /// Extra `/etc/hosts` entries.
    pub hosts: Vec<HostEntry>,
    /// The initial `/etc/hosts` lines for service names. They are updated later.
    pub services: String,
    pub volumes: Vec<VolumeMount>,
    /// The task's relative weight under CPU contention.
    pub cpu_shares: u64,
    /// The container whose PID or IPC namespace to join, if the task shares them. `None` for the first container.
    pub shares_with: Option<ContainerId>,
}

/// An underlying runtime error.
pub type Cause = Box<dyn Error + Send + Sync>;

/// An error from a runtime operation.
#[derive(Debug, thiserror::Error)]
pub enum RuntimeError {
    /// The only retryable error.
    #[error("the container runtime cannot be reached")]
    Unavailable(#[source] Cause),
    #[error("cannot pull image {image}")]
    Pull {
        image: String,
        #[source]
        cause: Cause,
    },
    #[error("cannot connect container {container} to the network")]
    Network {
        container: ContainerId,
        #[source]
        cause: Cause,
    },
    #[error("cannot mount EFS volume {volume}")]
    Mount {
        volume: String,
        #[source]
        cause: Cause,
    },
    #[error("cannot create container {container}")]
    Create {
        container: ContainerId,
        #[source]
        cause: Cause,
    },
    #[error("cannot start container {container}")]
    Start {
        container: ContainerId,
        #[source]
        cause: Cause,
    },
    /// The container timed out before reaching the `transition` state (created or started).
    #[error("container {container} was not {transition} in {waited:?}")]
    Timeout {
        container: ContainerId,
        transition: &'static str,
        waited: Duration,
        #[source]
        cause: Cause,
    },
    #[error("cannot {operation} container {container}")]
    Operate {
        operation: &'static str,
        container: ContainerId,
        #[source]
        cause: Cause,
    },
    #[error("cannot restore the previous agent's state")]
    Restore(#[source] Cause),
}

/// The operations of a container runtime that the engine uses.
pub trait Runtime: Send + Sync + 'static {
    /// Restores the network attachments of existing containers. Returns the state of every container, including
    /// unexpected ones.
    fn restore(
        &self,
        kept: &BTreeMap<ContainerId, Attachment>,
    ) -> impl Future<Output = Result<BTreeMap<ContainerId, ContainerProgress>, RuntimeError>> + Send;

    /// Prepares a container's image, from its registry or the local store. Registry responses from before `requested_at` are
    /// considered stale.
    fn pull(
        &self,
        id: &ContainerId,
        definition: &ContainerDefinition,
        requested_at: Instant,
    ) -> impl Future<Output = Result<Image, RuntimeError>> + Send;

    /// Creates and starts a container. Does nothing if it is already running.
    fn launch(&self, launch: &Launch) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Waits for a launched container to exit.
    fn wait(&self, id: &ContainerId) -> impl Future<Output = Exit> + Send;

    /// Sends a signal to a container's main process. Succeeds if the process has already exited.
    fn signal(
        &self,
        id: &ContainerId,
        signal: i32,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Runs a health check probe. A command passes if it exits with code 0 within `timeout`. On timeout, it is killed
    /// along with its descendants. `namespace` is the owner of the container's network namespace, or `None` for the
    /// host's.
    fn probe(
        &self,
        id: &ContainerId,
        namespace: Option<&ContainerId>,
        probe: &Probe,
        timeout: Duration,
    ) -> impl Future<Output = Result<ProbeResult, RuntimeError>> + Send;

    /// Returns the PID of a container's main process, or `None` if it is not running.
    fn process_id(
        &self,
        id: &ContainerId,
    ) -> impl Future<Output = Result<Option<u32>, RuntimeError>> + Send;

    /// Releases a stopped container's process, network and ports. Its files are retained.
    fn release(
        &self,
        id: &ContainerId,
        network: &Attachment,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Removes the remaining resources of a task's containers, except the agent's own files.
    fn remove(
        &self,
        task: &TaskId,
        containers: usize,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;
}

/// A container's resource usage and memory limit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Usage {
    pub cpu_microseconds: u64,
    pub memory_bytes: u64,
    /// The memory that is no cache.
    pub unreclaimable_bytes: u64,
    /// The total length of the periods in which a CPU limit paused it. `None` without a limit.
    pub throttled_microseconds: Option<u64>,
    /// `None` without a limit.
    pub memory_limit_bytes: Option<u64>,
    pub processes: Vec<i32>,
    /// Bytes read from disks and written to them; `None` where the kernel does not count them.
    pub disk_bytes: Option<(u64, u64)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_reads_back_as_it_is_written() {
        let id = ContainerId::new(&TaskId::parse("abc123").unwrap(), 7);
        assert_eq!(id.to_string(), "abc123-7");
        assert_eq!(ContainerId::parse("abc123-7"), Some(id));
        assert_eq!(ContainerId::parse("somebody-else-s"), None);
    }
}
