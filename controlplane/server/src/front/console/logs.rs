//! Follows the logs of a service or a task, and searches stored logs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roadstead_core::id::TaskId;
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_logs::LogStream;
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::console::{SearchLogsRequest, TaskLogsRequest};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::tab_call::{ConsoleCall, Outcome};
use crate::api::roadstead::log_search;
use crate::convert::name;
use crate::error::ApiError;

/// Maximum number of followed logs. Running tasks have priority, then the newest.
const MAX_FOLLOWED: usize = 50;
const MAX_MATCHES: u32 = 200;
/// Followed lines are truncated to this length.
const MAX_LINE_BYTES: usize = 4096;
const MAX_TAIL: i32 = 1000;
/// Browsers apply no backpressure, so noisy containers are throttled here.
const LINES_AT_ONCE: usize = 500;
const BETWEEN_LINES: Duration = Duration::from_millis(100);
/// Interval between checks for new tasks, and between attempts to read a log.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Default, Deserialize)]
#[serde(default)]
struct FollowLogsInput {
    cluster: Option<String>,
    /// A service or a task.
    name: String,
    tail: i32,
}

#[derive(Serialize)]
struct Line {
    /// Seconds since the epoch.
    at: f64,
    text: String,
}

impl Line {
    fn new(at: f64, text: &str) -> Self {
        let text = text.trim_end_matches(['\r', '\n']);
        let (shown, rest) = text.split_at(text.floor_char_boundary(MAX_LINE_BYTES));
        Self {
            at,
            text: [shown, if rest.is_empty() { "" } else { "\u{2026}" }].concat(),
        }
    }
}

/// A log line, or the reason the log cannot be read.
#[derive(Serialize)]
struct Entry {
    task: String,
    container: String,
    #[serde(flatten)]
    line: Option<Line>,
    trouble: Option<String>,
}

/// Sends the tail of each log and then follows it, including logs of tasks that start later. The page sorts the lines.
pub(super) async fn follow(call: &ConsoleCall) -> Outcome {
    let (sender, mut receiver) = mpsc::channel(LINES_AT_ONCE);
    let pass_on = async {
        let mut entries = Vec::new();
        while receiver.recv_many(&mut entries, LINES_AT_ONCE).await > 0 {
            call.answer(json!({"entries": std::mem::take(&mut entries)}))
                .await?;
            sleep(BETWEEN_LINES).await;
        }
        Ok(())
    };
    tokio::try_join!(follow_new_streams(call, sender), pass_on).map(drop)
}

async fn follow_new_streams(call: &ConsoleCall, entries: mpsc::Sender<Entry>) -> Outcome {
    let wanted = call.read::<FollowLogsInput>()?;
    let client = call.tab.monitor.client().await?;
    let (mut states, mut readers, mut opened) =
        (call.api().node.watch(), JoinSet::new(), BTreeSet::new());
    let key = |stream: &LogStream| (stream.task.clone(), stream.container.clone());
    loop {
        let (streams, all) = readable(call, &wanted).await?;
        while readers.try_join_next().is_some() {}
        opened = &opened & &streams.iter().map(key).collect();
        for stream in streams.iter().take(MAX_FOLLOWED) {
            // During a deployment, the logs of old tasks are still being read.
            if readers.len() < 2 * MAX_FOLLOWED && opened.insert(key(stream)) {
                let request = TaskLogsRequest {
                    follow: Some(true),
                    tail: Some(wanted.tail.clamp(1, MAX_TAIL)),
                    ..request(stream)
                };
                readers.spawn(read_on(client.clone(), request, entries.clone()));
            }
        }
        call.answer(json!({"logs": all, "followed": opened.len()}))
            .await?;
        sleep(PAUSE).await;
        if states.changed().await.is_err() {
            return Ok(());
        }
    }
}

/// Reads a log to its end, resuming at the same position after an outage of its host or the leader.
async fn read_on(
    mut client: ConsoleClient<Channel>,
    mut request: TaskLogsRequest,
    entries: mpsc::Sender<Entry>,
) {
    let (task, container) = (request.task().to_owned(), request.container().to_owned());
    let tell = async |line, trouble| {
        let entry = Entry {
            task: task.clone(),
            container: container.clone(),
            line,
            trouble,
        };
        // Readers are cancelled when their call ends.
        drop(entries.send(entry).await);
    };
    loop {
        let read = async {
            let known = request.since;
            let mut lines = client.task_logs(request.clone()).await?.into_inner();
            tell(None, None).await;
            while let Some(line) = lines.message().await? {
                if line.timestamp > known {
                    (request.since, request.tail) = (line.timestamp, None);
                    tell(Some(Line::new(line.timestamp(), line.message())), None).await;
                }
            }
            Ok::<_, Status>(())
        };
        let Err(status) = read.await else { return };
        tell(None, Some(status.message().to_owned())).await;
        if matches!(status.code(), Code::InvalidArgument | Code::NotFound) {
            return;
        }
        sleep(PAUSE).await;
    }
}

/// Sends the newest matches in the groups that the user may read.
pub(super) async fn search(call: &ConsoleCall) -> Outcome {
    let request = SearchLogsRequest {
        limit: Some(MAX_MATCHES),
        ..call.read()?
    };
    let allowed = parking_lot::Mutex::new(BTreeSet::new());
    let may_read = |log: &LogStream| {
        if !allowed.lock().contains(&log.group) {
            call.tab
                .require("logs:FilterLogEvents", &json!({"logGroupName": log.group}))?;
            allowed.lock().insert(log.group.clone());
        }
        Ok(())
    };
    let mut responses = log_search::start(call.api(), request, &may_read).await?;
    while let Some(response) = responses.recv().await {
        call.answer(response?).await?;
    }
    Ok(())
}

/// Returns the logs that the user may read, and the total number of logs. Fails if access to all of them is denied.
async fn readable(
    call: &ConsoleCall,
    wanted: &FollowLogsInput,
) -> Result<(Vec<LogStream>, usize), ApiError> {
    let state = call.api().newest();
    let cluster = name::cluster(wanted.cluster.as_deref());
    let mut streams = call
        .api()
        .services
        .logs
        .list(&state, &cluster, &wanted.name)
        .await?;
    streams.retain(|stream| {
        // A family or a group may have the same name.
        let is_meant = stream.task == wanted.name || stream.service.as_ref() == Some(&wanted.name);
        is_meant
            && state
                .tasks
                .get(&TaskId::new(&stream.task))
                .is_none_or(|task| has_begun(task, &stream.container))
    });
    let (all, mut rights) = (streams.len(), BTreeMap::new());
    streams.retain(|stream| {
        let check = || {
            call.tab.require(
                "logs:FilterLogEvents",
                &json!({"logGroupName": stream.group}),
            )
        };
        rights
            .entry(stream.group.clone())
            .or_insert_with(check)
            .is_ok()
    });
    if streams.is_empty() {
        rights.into_values().collect::<Outcome>()?;
    }
    Ok((streams, all))
}

/// A container that has never run has no log.
fn has_begun(task: &Task, name: &str) -> bool {
    let mut containers = task.containers.iter();
    containers.any(|container| {
        container.name == name
            && (container.last_status == LastStatus::Running
                || container.exit_code.is_some()
                || task.running_since.is_some())
    })
}

fn request(stream: &LogStream) -> TaskLogsRequest {
    TaskLogsRequest {
        cluster: Some(stream.cluster.clone()),
        task: Some(stream.task.clone()),
        container: Some(stream.container.clone()),
        ..TaskLogsRequest::default()
    }
}
