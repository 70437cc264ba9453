//! `ctl task logs`

use std::error::Error as _;

use roadstead_base::connection::{Connection, is_final};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{LogChunk, TaskLogsRequest};
use roadstead_client::proto::ecs::{Container, Task};
use tonic::{Status, Streaming};

use crate::command::lookup::short_id;
use crate::stream::task_log;

const LOST: &str = "the connection to the control plane was lost";

#[derive(Debug, clap::Args)]
pub(crate) struct Logs {
    /// ID, ID prefix or ARN of the task.
    task: String,
    /// Stream new lines until the container stops.
    #[arg(short, long)]
    follow: bool,
    /// Show the last N lines of the log [default: all].
    #[arg(short = 'n', long, value_name = "LINES")]
    tail: Option<i32>,
    /// Container whose log to print; required if the task has several.
    #[arg(long)]
    container: Option<String>,
}

/// Prints the whole log of a container until it ends.
pub(super) async fn follow(
    connection: &Connection,
    task: &str,
    container: &str,
) -> Result<(), Error> {
    let logs = Logs {
        task: task.to_owned(),
        follow: true,
        tail: None,
        container: Some(container.to_owned()),
    };
    run(connection, logs).await
}

/// Prints the log, oldest line first, until it ends or the user interrupts. With `-o json`, prints one object per line.
pub(super) async fn run(connection: &Connection, logs: Logs) -> Result<(), Error> {
    let task = short_id::task(connection, logs.task).await?;
    let request = TaskLogsRequest {
        cluster: connection.cluster.clone(),
        task: Some(task.clone()),
        container: logs.container,
        follow: Some(logs.follow),
        tail: logs.tail,
        since: None,
    };
    let stream = task_log::open(connection, &request).await?;
    print(stream, task.clone(), connection.format).await?;
    if request.follow == Some(true) {
        ended(connection, task, request.container.as_deref()).await?;
    }
    Ok(())
}

/// Checks that a followed log ended because its container stopped. A graceful server or agent shutdown also closes the
/// stream cleanly.
async fn ended(
    connection: &Connection,
    task: String,
    container: Option<&str>,
) -> Result<(), Error> {
    match super::describe(connection, vec![task.clone()]).await {
        Ok(described) if described.tasks.iter().any(|task| runs(task, container)) => {
            let reason = "the control plane or the agent closed the stream".to_owned();
            Err(Error::LogBrokeOff { task, reason })
        }
        Ok(_) => Ok(()),
        Err(
            Error::Unreachable(_)
            | Error::NotReady(_)
            | Error::ConnectionLost(_)
            | Error::Deadline(_),
        ) => {
            let reason = LOST.to_owned();
            Err(Error::LogBrokeOff { task, reason })
        }
        Err(other) => Err(other),
    }
}

/// Returns whether a container may still produce output. `container` may be `None` for a single-container task.
fn runs(task: &Task, container: Option<&str>) -> bool {
    let meant =
        |candidate: &&Container| container.is_none() || candidate.name.as_deref() == container;
    task.last_status.as_deref() != Some("STOPPED")
        && task
            .containers
            .iter()
            .filter(meant)
            .any(|container| container.last_status.as_deref() != Some("STOPPED"))
}

async fn print(mut stream: Streaming<LogChunk>, task: String, format: Format) -> Result<(), Error> {
    loop {
        match stream.message().await {
            Ok(Some(chunk)) => write(&chunk, format)?,
            Ok(None) => return Ok(()),
            Err(status) if is_final(&status) => return Err(status.into()),
            Err(status) => return Err(broke_off(task, &status)),
        }
    }
}

/// Builds the error for an interrupted stream. There is no automatic reconnect, because a new stream would start at a
/// different position in the log.
fn broke_off(task: String, status: &Status) -> Error {
    // Transport error details are not useful to the user.
    let reason = if status.source().is_some() {
        LOST.to_owned()
    } else {
        status.message().to_owned()
    };
    Error::LogBrokeOff { task, reason }
}

fn write(chunk: &LogChunk, format: Format) -> Result<(), Error> {
    let text = match format {
        Format::Json => serde_json::to_string(chunk)?,
        Format::Table => {
            let message = chunk.message.as_deref().unwrap_or_default();
            output::terminal::line(message.trim_end_matches('\n')).into_owned()
        }
    };
    // Write immediately, so that `--follow` output is not delayed.
    output::write_exact(&text)
}

#[cfg(test)]
mod tests {
    use roadstead_base::connection::with_request_id;

    use super::*;
    use crate::fake_server::{Script, Server};

    fn server(log: Vec<Result<LogChunk, Status>>) -> (tempfile::TempDir, Server, Connection) {
        let folder = tempfile::tempdir().unwrap();
        let script = Script {
            log,
            ..Script::default()
        };
        let (server, connection) = Server::start(folder.path(), script);
        (folder, server, connection)
    }

    async fn open(connection: &Connection) -> Streaming<LogChunk> {
        let request = TaskLogsRequest::default();
        connection
            .console(async |mut console| console.task_logs(with_request_id(request.clone())).await)
            .await
            .unwrap()
    }

    #[tokio::test]
    async fn losing_the_server_during_a_log_is_an_error_with_a_hint() {
        let (_folder, server, connection) = server(vec![Ok(LogChunk::default())]);
        let mut stream = open(&connection).await;
        stream.message().await.unwrap();
        drop(server);
        let printed = print(stream, "0af1".into(), Format::Json).await;
        let error = printed.unwrap_err();
        assert_eq!(error.exit_code(), 3);
        assert_eq!(
            error.report().unwrap(),
            "error: the log of task 0af1 was interrupted: the connection to the control plane was lost\n\
             hint: the task itself is not affected; resume with `ctl task logs -f --tail 20 0af1` when the control plane is up again"
        );
    }

    #[test]
    fn a_log_is_at_its_end_when_its_container_is() {
        let container = |name: &str, status: &str| Container {
            name: Some(name.into()),
            last_status: Some(status.into()),
            ..Container::default()
        };
        let task = |status: &str| Task {
            last_status: Some(status.into()),
            containers: vec![container("web", "RUNNING"), container("side", "STOPPED")],
            ..Task::default()
        };
        assert!(runs(&task("RUNNING"), Some("web")));
        assert!(!runs(&task("RUNNING"), Some("side")));
        assert!(!runs(&task("STOPPED"), Some("web")));
    }

    #[tokio::test]
    async fn a_stream_that_ends_with_its_server_is_not_the_end_of_the_log() {
        let (_folder, server, connection) = server(Vec::new());
        drop(server);
        let error = ended(&connection, "0af1".into(), None).await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "the log of task 0af1 was interrupted: the connection to the control plane was lost"
        );
    }

    #[tokio::test]
    async fn a_stream_error_is_shown_as_the_reason() {
        let moved = Status::unavailable("this server no longer leads");
        let (_folder, _server, connection) = server(vec![Err(moved)]);
        let printed = print(open(&connection).await, "0af1".into(), Format::Json).await;
        let error = printed.unwrap_err();
        assert_eq!(
            error.to_string(),
            "the log of task 0af1 was interrupted: this server no longer leads"
        );
        let unknown = Status::not_found("this container instance has no log of such a container");
        let (_folder, _server, connection) = server(vec![Err(unknown)]);
        let printed = print(open(&connection).await, "0af1".into(), Format::Json).await;
        let error = printed.unwrap_err();
        assert_eq!(error.exit_code(), 1);
        assert!(matches!(error, Error::Rejected { .. }), "{error}");
    }
}
