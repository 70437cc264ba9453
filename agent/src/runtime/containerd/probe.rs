//! Runs health checks in a container, captures their output and kills their processes on timeout.
//!
//! The command's output goes to a pipe. Without one, containerd supplies a read-only /dev/null, and any command that
//! prints fails.

mod output;
mod port;
mod session;

use std::path::PathBuf;
use std::time::Duration;

use containerd_client::services::v1::{
    DeleteProcessRequest, ExecProcessRequest, GetContainerRequest, GetRequest, KillRequest,
    StartRequest, WaitRequest,
};
use oci_spec::runtime::{Process, Spec};
use prost_types::Any;
use roadstead_client::with_causes;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::Code;
use tracing::warn;

use super::Containerd;
use super::client::{ContainerdError, Tolerate, answer};
use super::launch::operation;
use super::process::SIGKILL;
use crate::runtime::RuntimeError;
use crate::task::ContainerId;
use crate::task::health::{Probe, ProbeResult};
use output::Output;
pub(super) use output::forget;

/// How long to keep reading output after a check exits. Its background processes may hold the pipe open indefinitely.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
pub(super) const PROCESS_TYPE: &str = "types.containerd.io/opencontainers/runtime-spec/1/Process";

/// How the command of a health check ended.
#[derive(Debug)]
enum End {
    Exited(u32),
    /// The OCI runtime could not start the command, for this reason.
    Refused(String),
}

/// Why a command in a container did not succeed.
#[derive(Debug)]
pub(crate) struct CommandFailure {
    /// Such as `exit code 1`.
    pub(crate) cause: String,
    pub(crate) output: String,
}

impl Containerd {
    pub(super) async fn run_probe(
        &self,
        id: &ContainerId,
        command: &[String],
        limit: Duration,
    ) -> Result<ProbeResult, RuntimeError> {
        Ok(
            match self
                .run_to_end(id, command, limit, &CancellationToken::new())
                .await?
            {
                Ok(()) => ProbeResult::Passed,
                Err(CommandFailure { cause, output }) if output.is_empty() => {
                    ProbeResult::Failed(cause)
                }
                Err(CommandFailure { cause, output }) => {
                    ProbeResult::Failed(format!("{cause}: {output}"))
                }
            },
        )
    }

    /// Runs a command in a container as its user, with its environment.
    pub(crate) async fn run_to_end(
        &self,
        id: &ContainerId,
        command: &[String],
        limit: Duration,
        cancelled: &CancellationToken,
    ) -> Result<Result<(), CommandFailure>, RuntimeError> {
        let exec_id = format!("probe-{:016x}", rand::random::<u64>());
        let output = Output::open(&self.probes, &exec_id);
        // A full disk on the host must not count as a failed health check.
        let mut output = output.map_err(|cause| RuntimeError::Unavailable(cause.into()))?;
        let path = output.path().display().to_string();
        let exec = ExecProcessRequest {
            container_id: id.to_string(),
            exec_id: exec_id.clone(),
            spec: Some(self.probe_process(id, command).await?),
            stdout: path.clone(),
            stderr: path,
            ..ExecProcessRequest::default()
        };
        let mut tasks = self.client.tasks();
        let created = answer(tasks.exec(self.client.request(exec)).await);
        created.map_err(|error| probe_failed(id, error))?;
        let run = self.run_process(id, &exec_id, limit, &mut output);
        let ended = timeout(limit, cancelled.run_until_cancelled(run))
            .await
            .ok()
            .flatten();
        if ended.is_none() {
            self.end_session(id, &exec_id).await;
        }
        self.remove_probe(id, exec_id).await;
        let cause = match ended.transpose().map_err(|error| probe_failed(id, error))? {
            Some(End::Exited(0)) => return Ok(Ok(())),
            Some(End::Exited(code)) => format!("exit code {code}"),
            Some(End::Refused(message)) => message,
            None if cancelled.is_cancelled() => "cancelled".to_owned(),
            None => format!("not finished after {} s", limit.as_secs()),
        };
        let output = output.text();
        Ok(Err(CommandFailure { cause, output }))
    }

    async fn run_process(
        &self,
        id: &ContainerId,
        exec_id: &str,
        limit: Duration,
        output: &mut Output,
    ) -> Result<End, ContainerdError> {
        let mut tasks = self.client.tasks();
        let start = StartRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
        };
        // Use the check's timeout: if the agent dies now, the shim blocks waiting for a reader until the request
        // expires.
        match answer(
            tasks
                .start(self.client.long(start, limit + OUTPUT_DRAIN_TIMEOUT))
                .await,
        ) {
            Ok(_) => {}
            // A command that cannot be run counts as a failed check.
            Err(ContainerdError::Refused { message, .. }) => return Ok(End::Refused(message)),
            Err(error) => return Err(error),
        }
        let wait = WaitRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
        };
        // Read while the command runs, because a full pipe would block it.
        let ended = tokio::select! {
            ended = tasks.wait(self.client.endless(wait)) => ended,
            never = output.read_for_ever() => match never {},
        };
        // Drain the remaining output. A timeout is not an error.
        let _ = timeout(OUTPUT_DRAIN_TIMEOUT, output.read()).await;
        Ok(End::Exited(answer(ended)?.exit_status))
    }

    async fn probe_process(
        &self,
        id: &ContainerId,
        command: &[String],
    ) -> Result<Any, RuntimeError> {
        let spec = self.container_spec(id).await;
        let spec = spec.map_err(|error| probe_failed(id, error))?;
        let value = probe_spec(&spec, command).map_err(|cause| RuntimeError::Operate {
            operation: "probe",
            container: id.clone(),
            cause: cause.into(),
        })?;
        Ok(Any {
            type_url: PROCESS_TYPE.to_owned(),
            value,
        })
    }

    /// Returns a container's serialized OCI spec.
    pub(super) async fn container_spec(
        &self,
        id: &ContainerId,
    ) -> Result<Vec<u8>, ContainerdError> {
        let get = GetContainerRequest { id: id.to_string() };
        let mut containers = self.client.containers();
        let got = answer(containers.get(self.client.request(get)).await)?;
        let spec = got.container.and_then(|container| container.spec);
        Ok(spec.unwrap_or_default().value)
    }

    /// Kills all processes started by a health check or exec command. containerd only kills the first process, so each
    /// check could leak a child such as a shell's `curl`.
    pub(super) async fn end_session(&self, id: &ContainerId, exec_id: &str) {
        let get = GetRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
        };
        let mut tasks = self.client.tasks();
        let got = answer(tasks.get(self.client.request(get)).await);
        let leader = got.ok().and_then(|got| got.process).map(|got| got.pid);
        let leader = leader.and_then(|pid| i32::try_from(pid).ok());
        // PID 0 means that the process has not started.
        if let Some(leader) = leader.filter(|pid| *pid > 0) {
            let (cgroups, container) = (self.cgroups.clone(), id.clone());
            let kill = move || session::kill(leader, || cgroups.processes(&container));
            if let Err(error) = roadstead_client::spawn_blocking(kill).await {
                warn!(container = %id, %error, "cannot kill the processes of a command");
            }
        }
    }

    /// Deletes an exec process, killing it first if necessary. Best effort, because it is removed with its container
    /// anyway.
    pub(super) async fn remove_probe(&self, id: &ContainerId, exec_id: String) {
        let mut tasks = self.client.tasks();
        let delete = DeleteProcessRequest {
            container_id: id.to_string(),
            exec_id: exec_id.clone(),
        };
        let request = || self.client.request(delete.clone());
        if answer(tasks.delete_process(request()).await).is_ok() {
            return;
        }
        let kill = KillRequest {
            container_id: id.to_string(),
            exec_id: exec_id.clone(),
            signal: SIGKILL,
            ..KillRequest::default()
        };
        let wait = WaitRequest {
            container_id: id.to_string(),
            exec_id,
        };
        let removed = async {
            tasks
                .kill(self.client.request(kill))
                .await
                .unless(Code::NotFound)?;
            tasks
                .wait(self.client.request(wait))
                .await
                .unless(Code::NotFound)?;
            tasks.delete_process(request()).await.unless(Code::NotFound)
        };
        if let Err(error) = removed.await {
            warn!(container = %id, error = with_causes(&error), "cannot remove an exec process from the container");
        }
    }
}

/// Runs an HTTP, TCP or gRPC probe against a container's port.
pub(super) async fn probe_port(
    probe: &Probe,
    namespace: Option<PathBuf>,
    limit: Duration,
) -> ProbeResult {
    match timeout(limit, port::ask(probe, namespace, limit)).await {
        Ok(Ok(())) => ProbeResult::Passed,
        Ok(Err(why)) => ProbeResult::Failed(why),
        Err(_) => ProbeResult::Failed(format!("no answer after {} s", limit.as_secs())),
    }
}

/// A containerd timeout must not count as a failed health check.
fn probe_failed(id: &ContainerId, error: ContainerdError) -> RuntimeError {
    if error.is_timeout() {
        return RuntimeError::Unavailable(error.into());
    }
    operation("probe", id, error)
}

/// Returns the container's process spec with the command replaced.
fn probe_spec(spec: &[u8], command: &[String]) -> Result<Vec<u8>, serde_json::Error> {
    let spec: Spec = serde_json::from_slice(spec)?;
    let mut process: Process = spec.process().clone().unwrap_or_default();
    process
        .set_args(Some(command.to_vec()))
        .set_terminal(Some(false));
    serde_json::to_vec(&process)
}
