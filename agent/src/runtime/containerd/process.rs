//! Signals container processes and waits for them to exit.

use std::time::Duration;

use containerd_client::services::v1::{DeleteTaskRequest, GetRequest, KillRequest, WaitRequest};
use containerd_client::types::v1::{Process, Status};
use roadstead_client::{Backoff, with_causes};
use tokio::time::timeout;
use tonic::Code;
use tracing::debug;

use super::Containerd;
use super::client::{ContainerdError, Tolerate, answer, optional};
use super::launch::operation;
use crate::runtime::{Cause, RuntimeError};
use crate::task::{ContainerId, ContainerProgress, Exit};

pub(super) const SIGKILL: u32 = 9;
const KILLED: i32 = 137;
/// The timeout for the runtime's cleanup, which includes the logger flushing its last lines.
const DELETE_DEADLINE: Duration = Duration::from_secs(60);

impl Containerd {
    /// Waits for a container to exit, retrying if the connection to containerd is lost.
    pub(super) async fn wait_for_exit(&self, id: &ContainerId) -> Exit {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        loop {
            let wait = WaitRequest {
                container_id: id.to_string(),
                ..WaitRequest::default()
            };
            let mut tasks = self.client.tasks();
            let error = match answer(tasks.wait(self.client.endless(wait)).await) {
                Ok(ended) => return self.exit(id, ended.exit_status),
                Err(error) => error,
            };
            debug!(container = %id, error = with_causes(&error), "waiting again");
            // Check the task's state instead of relying on the error: the shim may be gone.
            match self.process(id).await {
                Ok(Some((Status::Stopped, code))) => return self.exit(id, code),
                Ok(None) => return Exit::Vanished,
                Ok(Some(_)) | Err(_) => tokio::time::sleep(backoff.pause()).await,
            }
        }
    }

    /// Returns whether a container has been started or only created.
    pub(super) async fn found(
        &self,
        id: &ContainerId,
    ) -> Result<ContainerProgress, ContainerdError> {
        Ok(progress(self.process(id).await?.map(|(status, _)| status)))
    }

    /// Sends a signal. Succeeds if the process has already exited.
    pub(super) async fn kill(&self, id: &ContainerId, signal: u32) -> Result<(), RuntimeError> {
        let kill = KillRequest {
            container_id: id.to_string(),
            signal,
            ..KillRequest::default()
        };
        self.client
            .tasks()
            .kill(self.client.request(kill))
            .await
            .unless(Code::NotFound)
            .map_err(|error| operation("signal", id, error))
    }

    /// Kills the container if it is running, and deletes its containerd task, shim and logger.
    pub(super) async fn end_task(&self, id: &ContainerId) -> Result<(), RuntimeError> {
        let error = |cause: ContainerdError| operation("end", id, cause);
        let state = self.process(id).await.map_err(error)?;
        match state {
            None => return Ok(()),
            Some((Status::Stopped, _)) => {}
            Some(_) => {
                self.kill(id, SIGKILL).await?;
                let wait = timeout(DELETE_DEADLINE, self.wait_for_exit(id)).await;
                wait.map_err(|elapsed| RuntimeError::Operate {
                    operation: "kill",
                    container: id.clone(),
                    cause: Cause::from(elapsed),
                })?;
            }
        }
        let delete = DeleteTaskRequest {
            container_id: id.to_string(),
        };
        self.client
            .tasks()
            .delete(self.client.long(delete, DELETE_DEADLINE))
            .await
            .unless(Code::NotFound)
            .map_err(error)
    }

    /// Returns the PID of a container's main process, or `None` if it is gone.
    pub(super) async fn pid(&self, id: &ContainerId) -> Result<Option<u32>, ContainerdError> {
        let process = self.first_process(id).await?;
        Ok(process.map(|process| process.pid).filter(|pid| *pid != 0))
    }

    /// Returns a task's state and exit status, or `None` without a task.
    async fn process(&self, id: &ContainerId) -> Result<Option<(Status, u32)>, ContainerdError> {
        let found = self.first_process(id).await?;
        Ok(found.map(|process| (process.status(), process.exit_status)))
    }

    /// Returns a container's main process.
    pub(super) async fn first_process(
        &self,
        id: &ContainerId,
    ) -> Result<Option<Process>, ContainerdError> {
        let get = GetRequest {
            container_id: id.to_string(),
            ..GetRequest::default()
        };
        let mut tasks = self.client.tasks();
        let response = optional(tasks.get(self.client.request(get)).await)?;
        Ok(response.and_then(|response| response.process))
    }

    /// SIGKILL can also result from a stop timeout, so an OOM kill is only reported if the cgroup counted one.
    fn exit(&self, id: &ContainerId, status: u32) -> Exit {
        let code = i32::try_from(status).unwrap_or(i32::MAX);
        Exit::Code {
            code,
            out_of_memory: self.cgroups.out_of_memory(id).filter(|_| code == KILLED),
        }
    }
}

/// Returns how far a container has come, from the status of its containerd task.
pub(super) fn progress(status: Option<Status>) -> ContainerProgress {
    match status {
        Some(Status::Created | Status::Unknown) | None => ContainerProgress::Prepared,
        Some(Status::Running | Status::Stopped | Status::Paused | Status::Pausing) => {
            ContainerProgress::Begun
        }
    }
}
