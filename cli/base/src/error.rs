//! Command errors: their messages, hints and exit codes.
//!
//! The control plane sends the ECS exception name in the `roadstead-error` metadata. The messages have golden tests
//! (`error/tests.rs`), because both scripts and people read them.

mod advice;

use std::io;
use std::time::Duration;

use roadstead_client::join::JoinError;
use roadstead_client::proto::ecs::Failure;
use roadstead_client::{ConnectError, ReachError, with_causes};
use roadstead_core::Cause;
use roadstead_core::format::MIN_RUNNING_VERSION;
use roadstead_project::arn::last_part;
use tonic::{Code, Status};

use crate::config::ConfigError;
use crate::input::InputError;

/// The gRPC metadata key for an error's ECS or ELB exception name.
pub const EXCEPTION_METADATA: &str = "roadstead-error";

/// An error that ends a command.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", with_system_error(.0))]
    Unreachable(#[from] ConnectError),
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The server kept reporting that it was unavailable until the timeout.
    #[error("the control plane is not ready: {0}")]
    NotReady(String),
    #[error("the control plane did not respond within {}", humantime::format_duration(*.0))]
    Deadline(Duration),
    #[error(
        "the connection to the server broke before it answered, so the request may have taken effect"
    )]
    ConnectionLost(Code),
    #[error("the connection to the server broke before the response was complete")]
    IncompleteResponse,
    #[error("{message} ({exception})")]
    Rejected {
        message: String,
        exception: String,
        cause: Option<Cause>,
    },
    /// The failed items of a request. Other items may have succeeded.
    #[error("{}", list(.0))]
    Failures(Vec<Failure>),
    /// An unknown name, or an option that is invalid for the resource.
    #[error("{0}")]
    InvalidInput(String),
    /// A name was not found, but a similar one exists.
    #[error("{error}")]
    Misspelt { error: Box<Error>, meant: String },
    /// A service was not found, but other clusters have one of that name.
    #[error("{error}")]
    WrongCluster {
        error: Box<Error>,
        clusters: Vec<String>,
    },
    /// A name, possibly intended as a service name, that matches nothing.
    #[error("{message}")]
    UnknownName { name: String, message: String },
    #[error(transparent)]
    Input(#[from] InputError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("rollout of service {service} failed: {reason}")]
    Rollout { service: String, reason: String },
    #[error("rollout of service {service} was rolled back: {reason}")]
    RolledBack { service: String, reason: String },
    /// A command in a container, whose exit code becomes that of `ctl`.
    #[error("{container} in task {task} ended with exit code {code}")]
    Exit {
        task: String,
        container: String,
        code: u8,
    },
    /// The control plane or agent disconnected during a log stream.
    #[error("the log of task {task} was interrupted: {reason}")]
    LogBrokeOff { task: String, reason: String },
    /// Exits with `code` and an optional message, as when a command in a container or its stream fails.
    #[error("{}", .failure.as_deref().unwrap_or("the command failed"))]
    Ended { code: u8, failure: Option<String> },
    #[error("the connection to the container was lost: {0}")]
    BrokeOff(String),
    #[error("{0}")]
    Interrupted(String),
    #[error("cannot write the output")]
    Output(#[from] io::Error),
    #[error("cannot write the output as JSON")]
    Encode(#[from] serde_json::Error),
    /// A role failed. Includes the full error chain.
    #[error(transparent)]
    Daemon(#[from] anyhow::Error),
}

impl Error {
    /// Returns the error of a release that failed, which has the exit code of a failed rollout.
    pub fn release_failed(message: String) -> Self {
        Self::Ended {
            code: 4,
            failure: Some(message),
        }
    }

    /// Converts an error in the middle of a streamed response. Only a status created by the client has a source.
    pub fn from_stream(status: Status) -> Self {
        if std::error::Error::source(&status).is_some() && status.code() != Code::Unavailable {
            return Self::IncompleteResponse;
        }
        status.into()
    }

    /// Returns the exit code that `ctl --help` promises.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Join(JoinError::Reach { .. })
            | Self::Unreachable(_)
            | Self::NotReady(_)
            | Self::ConnectionLost(Code::Unavailable)
            | Self::BrokeOff(_)
            | Self::LogBrokeOff { .. } => 3,
            Self::Deadline(_)
            | Self::ConnectionLost(_)
            | Self::IncompleteResponse
            | Self::Join(_)
            | Self::Rejected { .. }
            | Self::Failures(_)
            | Self::InvalidInput(_)
            | Self::Misspelt { .. }
            | Self::WrongCluster { .. }
            | Self::UnknownName { .. }
            | Self::Input(_)
            | Self::Output(_)
            | Self::Encode(_)
            | Self::Daemon(_) => 1,
            Self::Exit { code, .. } => *code,
            Self::Rollout { .. } => 4,
            Self::RolledBack { .. } => 5,
            Self::Config(_) => 64,
            Self::Interrupted(_) => 130,
            Self::Ended { code, .. } => *code,
        }
    }

    /// Returns whether access was denied, in which case retrying is pointless.
    pub fn is_denial(&self) -> bool {
        matches!(self, Self::Rejected { exception, .. } if ["PermissionDenied", "AccessDeniedException"].contains(&exception.as_str()))
    }

    /// Appends a resource's name to a control plane error that does not mention it.
    pub fn about(self, name: &str) -> Self {
        match self {
            Self::Rejected {
                message,
                exception,
                cause,
            } if !message.contains(name) => {
                let words = message.trim_end_matches('.');
                Self::Rejected {
                    message: format!("{words}: {name}"),
                    exception,
                    cause,
                }
            }
            other => other,
        }
    }

    /// Returns the message to print, with any hint. Returns `None` for silent errors, such as a broken pipe (`ctl … |
    /// head`).
    pub fn report(&self) -> Option<String> {
        match self {
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => return None,
            Self::Interrupted(text) => return Some(text.clone()),
            Self::Ended { failure: None, .. } => return None,
            _ => {}
        }
        let text = match self {
            // The message already includes the root cause, and the intermediate errors add nothing.
            Self::Unreachable(_) => self.to_string(),
            Self::Join(error @ JoinError::Reach { .. }) => with_system_error(error),
            other => with_causes(other),
        };
        let mut report = format!("error: {}", text.trim_end());
        if let Some(hint) = self.hint() {
            report.push_str("\nhint: ");
            report.push_str(&hint);
        }
        Some(report)
    }

    fn hint(&self) -> Option<String> {
        match self {
            // The message already includes advice.
            Self::Unreachable(error) if matches!(error.cause, ReachError::NoCredentials(_)) => None,
            Self::Unreachable(error) if root(error).contains("ermission denied") => {
                Some("only root and the socket's owner can connect; try sudo".to_owned())
            }
            Self::Unreachable(_) => Some(
                "check the server with `systemctl status roadstead-controlplane`, start a local one with `ctl dev`, or choose another with --endpoint"
                    .to_owned(),
            ),
            Self::WrongCluster { clusters, .. } => Some(format!("another cluster has this service; use `--cluster {}`", clusters.join("` or `--cluster "))),
            Self::ConnectionLost(_) => Some("check the servers with `ctl status`, and the result before you repeat the command".to_owned()),
            Self::IncompleteResponse => Some("check the servers with `ctl status`, and repeat the command".to_owned()),
            Self::Misspelt { meant, .. } => Some(format!("did you mean `{meant}`?")),
            Self::Failures(failures) if failures.iter().any(|failure| failure.reason().starts_with("RESOURCE:")) => Some(
                "no host has enough of this resource free; see `ctl instance list` and docs/guides/troubleshooting.md#a-task-cannot-be-placed".to_owned(),
            ),
            Self::Failures(failures) => {
                let (kind, _) = failures.iter().find_map(missing)?;
                Some(format!("see `ctl {} list`", kind.trim_start_matches("container-")))
            }
            Self::Rejected { cause, exception, .. } => {
                advice::about(*cause, exception).map(str::to_owned)
            }
            Self::Rollout { service, .. } => Some(format!(
                "run `ctl why {service}` or `ctl logs {service}` for the cause, and `ctl service rollback {service}` to undo an update"
            )),
            Self::RolledBack { service, .. } => Some(format!("run `ctl why {service}` or `ctl logs {service}` for the cause")),
            Self::LogBrokeOff { task, .. } => Some(format!(
                "the task itself is not affected; resume with `ctl task logs -f --tail 20 {task}` when the control plane is up again"
            )),
            _ => None,
        }
    }
}

impl From<Status> for Error {
    fn from(status: Status) -> Self {
        let metadata = |key| status.metadata().get(key)?.to_str().ok();
        let cause = metadata(Cause::METADATA).map(Cause::from_name);
        let message = match (status.code(), status.message()) {
            // A server gives no reason for an operation that it does not know.
            (Code::Unimplemented, "") => format!(
                "the servers are older than this `ctl` and do not support this operation; use the `ctl` of their version, \
                 or upgrade them (to {MIN_RUNNING_VERSION} first, if they are older than that)"
            ),
            (_, message) => message.to_owned(),
        };
        match metadata(EXCEPTION_METADATA) {
            Some(exception) => Self::Rejected {
                message,
                cause,
                exception: exception.to_owned(),
            },
            None if status.code() == Code::Unavailable => Self::NotReady(message),
            None => Self::Rejected {
                message,
                cause,
                exception: format!("{:?}", status.code()),
            },
        }
    }
}

fn with_system_error(error: &dyn std::error::Error) -> String {
    format!("{error}: {}", root(error))
}

/// Returns the root cause, usually an OS error. The intermediate errors add no information.
fn root(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(cause) = innermost.source() {
        innermost = cause;
    }
    innermost.to_string()
}

fn list(failures: &[Failure]) -> String {
    let one = |failure: &Failure| {
        let arn = failure.arn.as_deref().unwrap_or("request");
        let reason = failure.reason.as_deref().unwrap_or("refused");
        match (&failure.detail, missing(failure)) {
            (Some(detail), _) => format!("{arn}: {reason}: {detail}"),
            (None, Some((kind, name))) => {
                format!("{} not found: {name} ({reason})", kind.replace('-', " "))
            }
            (None, None) => format!("{arn}: {reason}"),
        }
    };
    failures.iter().map(one).collect::<Vec<_>>().join("; ")
}

/// Returns the kind and name of a resource that was not found, such as `service` and `web`.
pub fn missing(failure: &Failure) -> Option<(&str, &str)> {
    let arn = failure
        .arn
        .as_deref()
        .filter(|_| failure.reason() == "MISSING")?;
    let resource = arn.strip_prefix("arn:")?.splitn(5, ':').nth(4)?;
    Some((resource.split_once('/')?.0, last_part(arn)))
}

#[cfg(test)]
mod tests;
