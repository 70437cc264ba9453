//! Reads a container's log from its host.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use roadstead_base::connection::{Connection, with_request_id};
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{LogChunk, TaskLogsRequest};
use tokio::time::timeout;
use tonic::Streaming;

const LAST_LINES: i32 = 20;
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn open(
    connection: &Connection,
    request: &TaskLogsRequest,
) -> Result<Streaming<LogChunk>, Error> {
    connection
        .console(async |mut console| console.task_logs(with_request_id(request.clone())).await)
        .await
}

/// Returns the end of a failed task's log under a heading, or `None` if it is empty or cannot be read.
pub(crate) async fn last_lines(
    connection: &Connection,
    service: &str,
    task: &str,
    container: &str,
) -> Option<String> {
    let request = TaskLogsRequest {
        cluster: connection.cluster.clone(),
        task: Some(task.to_owned()),
        container: Some(container.to_owned()),
        tail: Some(LAST_LINES),
        ..Default::default()
    };
    let read = async {
        open(connection, &request)
            .await
            .ok()?
            .try_collect()
            .await
            .ok()
    };
    let chunks: Vec<LogChunk> = timeout(TIMEOUT, Box::pin(read)).await.ok()??;

    // Colour codes would be shown as escaped text.
    let lines = chunks
        .iter()
        .map(|chunk| console::strip_ansi_codes(chunk.message().trim_end()));
    let lines = String::from_iter(lines.map(|line| format!("\n  {}", terminal::line(&line))));
    (!lines.is_empty()).then(|| format!("last log lines of {service} (task {task:.8}):{lines}"))
}
