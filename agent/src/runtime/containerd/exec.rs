//! Runs a client's command in a container, with the container's user, environment and limits.
//!
//! Input and output pass through named pipes between the container's shim and the agent. The command and its child
//! processes are killed when the client disconnects or the agent stops.

mod pipes;
mod process;

use std::path::PathBuf;
use std::time::Duration;

use containerd_client::services::v1::{
    CloseIoRequest, ExecProcessRequest, ResizePtyRequest, StartRequest, WaitRequest,
};
use futures_util::future::join_all;
use prost_types::Any;
use roadstead_client::proto::stream::to_agent::Message as FromThere;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{End, Execute, TerminalSize};
use roadstead_client::with_causes;
use tokio::io::AsyncWriteExt as _;
use tokio::net::unix::pipe;
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::Containerd;
use super::client::{ContainerdError, answer};
use super::launch::operation;
use super::probe::{self, PROCESS_TYPE};
use super::user::{self, User};
use crate::runtime::RuntimeError;
use crate::runtime::stream::{Incoming, Outgoing, failed};
use crate::task::ContainerId;
use pipes::{Pipes, copy};

/// The timeout for the shim to start a process.
const START: Duration = Duration::from_secs(30);
/// The shell's exit codes for "not executable" and "not found".
const CANNOT_RUN: i32 = 126;
const NOT_FOUND: i32 = 127;

/// The event that ends an exec session.
enum Next {
    Exited(Result<u32, ContainerdError>),
    Gone,
    Stopped,
}

impl Containerd {
    /// Runs a client's command in a container. If the client disconnects or `stop` is cancelled before it exits, the
    /// command and its descendants are killed.
    pub(crate) async fn run_command(
        &self,
        id: &ContainerId,
        execute: &Execute,
        from_client: Incoming,
        client: Outgoing,
        stop: &CancellationToken,
    ) -> Result<End, RuntimeError> {
        let error = |error| operation("run a command in", id, error);
        let exec_id = format!("exec-{:016x}", rand::random::<u64>());
        let pipes = Pipes::make(&self.commands, id, &exec_id, execute);
        let pipes = pipes.map_err(|cause| RuntimeError::Unavailable(cause.into()))?;
        let spec = self.container_spec(id).await.map_err(error)?;
        let user = match self.user(id, &execute.user).await.map_err(error)? {
            Ok(user) => user,
            Err(failure) => return Ok(failed(failure)),
        };
        let value =
            process::beside(&spec, execute, user).map_err(|cause| RuntimeError::Operate {
                operation: "run a command in",
                container: id.clone(),
                cause: cause.into(),
            })?;
        let exec = ExecProcessRequest {
            container_id: id.to_string(),
            exec_id: exec_id.clone(),
            terminal: execute.terminal.is_some(),
            stdin: pipes.input_path(),
            stdout: pipes.output_path(),
            stderr: pipes.errors_path(),
            spec: Some(Any {
                type_url: PROCESS_TYPE.to_owned(),
                value,
            }),
        };
        let mut tasks = self.client.tasks();
        answer(tasks.exec(self.client.request(exec)).await).map_err(error)?;
        let start = StartRequest {
            container_id: id.to_string(),
            exec_id: exec_id.clone(),
        };
        let end = match answer(tasks.start(self.client.long(start, START)).await) {
            Ok(_) => {
                let running = self.attend((id, &exec_id), pipes, from_client, client, stop);
                running.await.map_err(error)
            }
            Err(ContainerdError::Refused { message, .. }) => Ok(refused(execute, &message)),
            Err(cause) => Err(error(cause)),
        };
        self.remove_probe(id, exec_id).await;
        end
    }

    /// Looks up a user in the container's file system. `None` means the container's default user.
    async fn user(
        &self,
        id: &ContainerId,
        name: &str,
    ) -> Result<Result<Option<User>, String>, ContainerdError> {
        if name.is_empty() {
            return Ok(Ok(None));
        }
        let Some(first) = self.first_process(id).await? else {
            return Ok(Err("the container is not running".to_owned()));
        };
        let (name, root) = (name.to_owned(), format!("/proc/{}/root", first.pid));
        let found = roadstead_client::spawn_blocking(move || user::resolve(&name, &[root.into()]));
        Ok(match found.await {
            Ok(found) => found.map(Some).map_err(|error| with_causes(&error)),
            Err(error) => Err(with_causes(&error)),
        })
    }

    /// Relays input and output until the command exits or the client disconnects.
    async fn attend(
        &self,
        (id, exec_id): (&ContainerId, &str),
        pipes: Pipes,
        from_client: Incoming,
        client: Outgoing,
        stop: &CancellationToken,
    ) -> Result<End, ContainerdError> {
        // A disconnected client is detected below.
        let _ = client.opened(false).await;
        let Pipes {
            files: _files,
            input,
            output: (_, output),
            errors,
        } = pipes;
        let exited = CancellationToken::new();
        let wait = WaitRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
        };
        let mut tasks = self.client.tasks();
        let watched = async {
            let next = tokio::select! {
                ended = tasks.wait(self.client.endless(wait)) => {
                    Next::Exited(answer(ended).map(|ended| ended.exit_status))
                }
                () = self.feed(id, exec_id, input, from_client) => Next::Gone,
                () = client.gone() => Next::Gone,
                () = stop.cancelled() => Next::Stopped,
            };
            if !matches!(next, Next::Exited(Ok(_))) {
                self.end_session(id, exec_id).await;
            }
            exited.cancel();
            next
        };
        let (next, (), ()) = tokio::join!(
            watched,
            copy(output, &client, Message::Data, &exited),
            async {
                if let Some((_, errors)) = errors {
                    copy(errors, &client, Message::ErrorData, &exited).await;
                }
            },
        );
        Ok(match next {
            Next::Exited(status) => End {
                exit_code: Some(i32::try_from(status?).unwrap_or(i32::MAX)),
                failure: None,
            },
            Next::Gone => End::default(),
            Next::Stopped => failed("the host's agent is stopping and has terminated the command"),
        })
    }

    /// Forwards input and terminal resizes to a command until the client disconnects.
    async fn feed(
        &self,
        id: &ContainerId,
        exec_id: &str,
        input: Option<PathBuf>,
        mut client: Incoming,
    ) {
        let mut input = match input {
            Some(path) => pipes::writer(&path).await,
            None => None,
        };
        while let Some(message) = client.recv().await {
            match message {
                FromThere::Data(data) => {
                    // A command need not read its input.
                    if let Some(pipe) = &mut input
                        && pipe.write_all(&data).await.is_err()
                    {
                        input = None;
                    }
                }
                FromThere::EndOfData(_) => {
                    if let Some(pipe) = input.take() {
                        self.close_input(id, exec_id, pipe).await;
                    }
                }
                FromThere::TerminalSize(size) => self.resize(id, exec_id, size).await,
                FromThere::Open(_) => {}
            }
        }
    }

    /// Sends EOF to a command. The shim also holds the pipe open and must be told to close it.
    async fn close_input(&self, id: &ContainerId, exec_id: &str, pipe: pipe::Sender) {
        drop(pipe);
        let close = CloseIoRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
            stdin: true,
        };
        let mut tasks = self.client.tasks();
        if let Err(error) = answer(tasks.close_io(self.client.request(close)).await) {
            debug!(container = %id, error = with_causes(&error), "a command does not see the end of its input");
        }
    }

    async fn resize(&self, id: &ContainerId, exec_id: &str, size: TerminalSize) {
        let resize = ResizePtyRequest {
            container_id: id.to_string(),
            exec_id: exec_id.to_owned(),
            width: size.columns,
            height: size.rows,
        };
        let mut tasks = self.client.tasks();
        if let Err(error) = answer(tasks.resize_pty(self.client.request(resize)).await) {
            debug!(container = %id, error = with_causes(&error), "a terminal keeps its size");
        }
    }

    /// Kills the exec commands left running by a killed agent.
    pub(super) async fn kill_leftover_commands(&self) {
        let left = pipes::left(&self.commands);
        // Do this first, because a shim may be blocked opening its pipe.
        probe::forget(&self.commands);
        join_all(left.into_iter().map(|(id, exec_id)| async move {
            self.end_session(&id, &exec_id).await;
            self.remove_probe(&id, exec_id).await;
        }))
        .await;
    }
}

/// Explains why a command failed to start, without the runtime's nested error prefixes.
fn refused(execute: &Execute, message: &str) -> End {
    let program = execute.command.first().map_or("", String::as_str);
    let message = message.strip_suffix(": unknown").unwrap_or(message);
    if message.contains(": chdir") {
        return End {
            exit_code: Some(CANNOT_RUN),
            failure: Some(format!(
                "{program:?} cannot be run in directory {:?} of the container: does the directory exist, and can the container's user access it?",
                execute.working_directory
            )),
        };
    }
    // The first two are the messages of runc, and the third is that of crun.
    let missing = [
        "executable file not found",
        "no such file or directory",
        "No such file or directory",
    ];
    let missing = missing.iter().any(|text| message.contains(text));
    let name = program.rsplit('/').next().unwrap_or(program);
    let failure = if missing && matches!(name, "sh" | "bash" | "ash" | "dash" | "zsh") {
        format!(
            "the container's image has no {program}; try another shell, or `ctl cp` and `ctl port-forward`, which need none"
        )
    } else if missing {
        format!("there is no program {program:?} in the container")
    } else {
        let message = message.trim_start_matches("OCI runtime exec failed: ");
        let cause = message.rsplit("exec: ").next().unwrap_or(message);
        format!("{program:?} cannot be run in the container: {cause}")
    };
    End {
        exit_code: Some(if missing { NOT_FOUND } else { CANNOT_RUN }),
        failure: Some(failure),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_cannot_be_run_has_the_exit_code_that_shells_give() {
        let refused = |program: &str, message: &str| {
            let execute = Execute {
                command: vec![program.to_owned()],
                ..Execute::default()
            };
            let end = refused(&execute, message);
            (end.exit_code, end.failure.unwrap_or_default())
        };
        let prefix =
            "OCI runtime exec failed: exec failed: unable to start container process: exec: ";
        let (code, text) = refused(
            "jq",
            &format!("{prefix}\"jq\": executable file not found in $PATH: unknown"),
        );
        assert_eq!(
            (code, text.as_str()),
            (Some(127), "there is no program \"jq\" in the container")
        );
        let (code, text) = refused(
            "/bin/sh",
            &format!("{prefix}\"/bin/sh\": stat /bin/sh: no such file or directory: unknown"),
        );
        assert!(
            code == Some(127) && text.contains("image has no /bin/sh"),
            "{text}"
        );
        let (code, text) = refused(
            "/etc",
            &format!("{prefix}\"/etc\": permission denied: unknown"),
        );
        assert!(
            code == Some(126) && text.ends_with("permission denied"),
            "{text}"
        );
    }
}
