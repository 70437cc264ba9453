//! What the agent needs of a container runtime: containerd, or a fake that behaves like it.
//!
//! A runtime carries out; it decides nothing about tasks. Every operation may be repeated after a
//! failure, because an agent that was killed in the middle of one does exactly that.

pub mod containerd;
pub mod fake;

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::future::Future;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use roadstead_client::proto::ecs::{ContainerDefinition, HostEntry};
use roadstead_client::proto::stream::{End, Execute};
use tokio_util::sync::CancellationToken;

use crate::health::{Probe, ProbeResult};
use crate::streams::{Incoming, Outgoing};
use crate::task::{Attachment, Container, Definition, Image, NetworkMode, TaskId};
use crate::usage::Usage;
use crate::volumes::VolumeMount;

/// A container's identity in the runtime: the task's id and the container's place in it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContainerId {
    task: TaskId,
    index: usize,
}

impl ContainerId {
    /// Returns the identity of the container with this index in the task's definition.
    #[must_use]
    pub fn new(task: &TaskId, index: usize) -> Self {
        let task = task.clone();
        Self { task, index }
    }

    /// Reads an identity as it is written; `None` for anything else.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (task, index) = text.split_once('-')?;
        let task = TaskId::parse(task)?;
        let index = index.parse().ok()?;
        Some(Self { task, index })
    }

    /// Returns the task that the container belongs to.
    #[must_use]
    pub fn task(&self) -> &TaskId {
        &self.task
    }

    /// Returns the container's index in the task's definition.
    #[must_use]
    pub fn index(&self) -> usize {
        self.index
    }
}

impl fmt::Display for ContainerId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.task, self.index)
    }
}

/// Everything that is needed to launch a container.
#[derive(Debug, Clone)]
pub struct Launch {
    pub id: ContainerId,
    pub task: Definition,
    /// With its image and its place in the network.
    pub container: Container,
    pub image: Image,
    pub network: Attachment,
    /// The container whose network namespace it lives in: itself, or the first of a task that has one for all.
    pub namespace: ContainerId,
    /// Another container has begun in that namespace, so it must stay as it is.
    pub joins: bool,
    /// Where its logs and small files go.
    pub directory: PathBuf,
    /// How it reaches the network, which may be less than its task does.
    pub network_mode: NetworkMode,
    /// Other names that it knows.
    pub hosts: Vec<HostEntry>,
    /// Lines with the names of services, which change later.
    pub services: String,
    pub volumes: Vec<VolumeMount>,
    /// The task's weight against others when the CPU is short.
    pub cpu_shares: u64,
    /// Whose processes or memory it shares where its task says so; none while it is the first.
    pub shares_with: Option<ContainerId>,
}

/// What a runtime has of a container after a restart of the agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// It exists, but its process never ran.
    Prepared,
    /// Its process runs, or ran and waits to be asked how it ended.
    Begun,
}

/// How a container's process ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Code {
        code: i32,
        out_of_memory: bool,
    },
    /// Nobody can tell any more.
    Vanished,
}

/// What a runtime says went wrong, with its own causes.
pub type Cause = Box<dyn Error + Send + Sync>;

/// Why a runtime did not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub enum RuntimeError {
    /// The only error that is worth another attempt.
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
    /// Container `container` was not `transition` (created, started) in the time that it may take.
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
    #[error("cannot restore what the last agent left")]
    Restore(#[source] Cause),
}

/// A container runtime.
pub trait Runtime: Send + Sync + 'static {
    /// Prepares for the tasks that exist already, with their places in the network, and returns what there is of
    /// each container, also of those that nobody expects.
    fn restore(
        &self,
        kept: &BTreeMap<ContainerId, Attachment>,
    ) -> impl Future<Output = Result<BTreeMap<ContainerId, Found>, RuntimeError>> + Send;

    /// Makes the image of a container ready to be launched, from its registry or from here. What a registry said before
    /// `asked` is out of date.
    fn pull(
        &self,
        id: &ContainerId,
        definition: &ContainerDefinition,
        asked: Instant,
    ) -> impl Future<Output = Result<Image, RuntimeError>> + Send;

    /// Returns the `VOLUME` paths of an image without fetching its layers.
    fn image_volumes(&self, image: &str)
    -> impl Future<Output = Result<Vec<String>, Cause>> + Send;

    /// Creates and starts a container. One that runs already is left alone.
    fn launch(&self, launch: &Launch) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Waits until the process of a container that was launched has ended.
    fn wait(&self, id: &ContainerId) -> impl Future<Output = Exit> + Send;

    /// Sends a signal to the first process of a container. One that is gone is a success.
    fn signal(
        &self,
        id: &ContainerId,
        signal: i32,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Tries whether a container works; a command passes when it ends with 0 within the time. Whatever it began
    /// and left behind ends with the time. `namespace` is whose network the container is in, unless in the machine's.
    fn probe(
        &self,
        id: &ContainerId,
        namespace: Option<&ContainerId>,
        probe: &Probe,
        timeout: Duration,
    ) -> impl Future<Output = Result<ProbeResult, RuntimeError>> + Send;

    /// Runs a command in a container for a client, to its end or until the client has gone or `stop` is cancelled. Whatever
    /// it began then ends too.
    fn exec(
        &self,
        id: &ContainerId,
        execute: &Execute,
        from_client: Incoming,
        client: Outgoing,
        stop: &CancellationToken,
    ) -> impl Future<Output = Result<End, RuntimeError>> + Send;

    /// Returns the first process of a container, or `None` when it does not run.
    fn process_id(
        &self,
        id: &ContainerId,
    ) -> impl Future<Output = Result<Option<u32>, RuntimeError>> + Send;

    /// Reads what a container uses, or `None` when it does not run. It may wait for a file.
    fn usage(&self, id: &ContainerId) -> Option<Usage>;

    /// Measures a container's writable layer in bytes, or returns `None` if it has none or the runtime does not answer.
    fn layer_size(&self, id: &ContainerId) -> impl Future<Output = Option<u64>> + Send;

    /// Returns the directory that holds the writable layers, if the runtime reports it.
    fn layer_directory(&self) -> impl Future<Output = Option<PathBuf>> + Send;

    /// Gives back the process, network and ports of a stopped container; its files stay.
    fn release(
        &self,
        id: &ContainerId,
        network: &Attachment,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;

    /// Removes all that is left of a task's containers but the agent's own files.
    fn remove(
        &self,
        task: &TaskId,
        containers: usize,
    ) -> impl Future<Output = Result<(), RuntimeError>> + Send;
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
