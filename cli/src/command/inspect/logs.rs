//! `ctl logs`: prints the logs of many containers as one. Each line is labelled with its CloudWatch-style stream name,
//! `prefix/container/task`.
//!
//! Stored logs are searched by the servers (`search`). With `--follow` or `--tail`, this module reads each log, and
//! `merge` orders the lines.

mod args;
mod merge;
mod printed;
mod search;

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{
    ListLogStreamsRequest, ListLogStreamsResponse, LogChunk, LogStream, TaskLogsRequest,
    console_rpc,
};
use roadstead_core::state::document::project::slug;
use roadstead_logs::Matcher;
use serde::Serialize;
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tonic::Streaming;

pub(crate) use self::args::Logs;
use self::merge::Merge;
use self::printed::Printed;
use crate::command::deploy::apply::target::Selection;
use crate::command::lookup::project::Project;
use crate::stream::task_log;

/// How often `--follow` checks for new tasks and disconnected streams.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(2);

/// Parses a timestamp, or a duration before now.
pub(crate) fn since(text: &str) -> Result<SystemTime, String> {
    if let Ok(ago) = humantime::parse_duration(text) {
        return Ok(SystemTime::now().checked_sub(ago).unwrap_or(UNIX_EPOCH));
    }
    humantime::parse_rfc3339_weak(text).map_err(|_| {
        "expected a duration such as 10m, or a time such as 2026-01-31T08:00:00Z".to_owned()
    })
}

/// One line of `-o json` output: the fields of a CloudWatch event, plus the container's output stream.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Event<'a> {
    /// Milliseconds since the epoch.
    timestamp: i64,
    message: &'a str,
    log_stream_name: &'a str,
    stream: &'a str,
    /// Marks a line that is shown only because of `--context`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    context: bool,
}

impl Event<'_> {
    fn render(&self, format: Format) -> Result<String, Error> {
        if format == Format::Json {
            return Ok(serde_json::to_string(self)?);
        }
        const YEAR_10000: i64 = 253_402_300_800_000;
        let time = humantime::format_rfc3339_millis(
            UNIX_EPOCH
                + Duration::from_millis(self.timestamp.clamp(0, YEAR_10000 - 1).unsigned_abs()),
        );
        let name = output::terminal::line(self.log_stream_name);
        Ok(Vec::from_iter(
            self.message
                .split('\n')
                .map(|line| format!("{time} {name} {}", output::terminal::line(line))),
        )
        .join("\n"))
    }
}

/// The log of one container.
struct Source {
    of: LogStream,
    printed: Printed,
    /// Set once the stream has ended or failed.
    closed: Option<Result<(), Error>>,
}

/// The result of reading a log's next line, with the stream to continue from.
struct LogReadResult {
    source: usize,
    next: Result<Option<(LogChunk, Streaming<LogChunk>)>, Error>,
}

type PendingLogRead<'a> = Pin<Box<dyn Future<Output = LogReadResult> + 'a>>;

/// Prints the lines of all selected containers in time order, and follows new output if requested.
///
/// # Errors
/// Fails if a name matches nothing or a log cannot be read.
pub(crate) async fn run(connection: &Connection, mut logs: Logs) -> Result<(), Error> {
    let selection = Selection::new(
        logs.project.clone(),
        logs.environment.take(),
        logs.preview.take(),
    );
    if logs.names.is_empty() {
        let failure = Some(
            "name a service, pass --project, or run this command in a project's folder".to_owned(),
        );
        let target = selection
            .resolve(connection)
            .await?
            .ok_or(Error::Ended { code: 2, failure })?;
        logs.project = Some(target.name);
        return Box::pin(print(&target.connection, logs)).await;
    }

    let Some(project) = Box::pin(Project::selected(connection, &selection)).await? else {
        return Box::pin(print(connection, logs)).await;
    };
    let is_copy = selection.files.environment.is_some() || selection.preview.is_some();
    let is_own = |name: &String| project.workload(name).is_some();
    let has_own = logs.names.iter().any(is_own);

    // Other names keep their meaning, and add to the logs of --project.
    if !has_own && !is_copy {
        let outcome = Box::pin(print(connection, logs.clone())).await;
        if !matches!(outcome, Err(Error::UnknownName { .. })) {
            return outcome;
        }
    }

    // Logs outlive their service, so a name that matches nothing else may be one that the project has had.
    let prefix = format!("{}-", slug(&project.target.name));
    for name in &mut logs.names {
        if let Some(workload) = project.workload(name) {
            workload.name().clone_into(name);
        } else if (is_copy || !has_own) && !name.starts_with(&prefix) {
            *name = format!("{prefix}{}", slug(name));
        }
    }
    logs.project = None;
    Box::pin(print(&project.target.connection, logs)).await
}

async fn print(connection: &Connection, logs: Logs) -> Result<(), Error> {
    let matcher = logs.matcher()?;
    if !logs.follow && logs.tail.is_none() {
        match search::run(connection, &logs).await {
            // The servers store no logs.
            Err(Error::Rejected { exception, .. })
                if exception == "Unimplemented" && !logs.needs_search() => {}
            Err(Error::Rejected { exception, .. }) if exception == "ResourceNotFoundException" => {
                return Err(logs.not_found());
            }
            result => return result,
        }
    }
    let found = find(connection, &logs).await?;
    if found.log_streams.is_empty() {
        return Err(logs.not_found());
    }
    if let left_out @ 1.. = found.left_out.unwrap_or_default() {
        eprintln!("{left_out} older logs are not shown; use `ctl logs TASK` to print one of them");
    }
    let mut reading = MergedLogReader::new(connection, &logs, matcher);
    reading.open_new(found.log_streams);
    let mut look = interval(DISCOVERY_INTERVAL);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        reading.print_ready_lines().await?;
        if reading.merge.is_done() && !logs.follow {
            for line in &reading.last_lines {
                output::write_exact(line)?;
            }
            return reading.all_read();
        }
        let due = reading
            .merge
            .due(Instant::now())
            .unwrap_or(DISCOVERY_INTERVAL);
        tokio::select! {
            Some(answer) = reading.pending_reads.next() => reading.take(answer),
            () = sleep(due.min(DISCOVERY_INTERVAL)) => {}
            _ = look.tick(), if logs.follow => {
                // If the control plane is briefly unavailable, retry on the next tick.
                match find(connection, &logs).await {
                    Ok(found) => reading.open_new(found.log_streams),
                    Err(error) if error.is_denial() => return Err(error),
                    Err(_) => {}
                }
            }
        }
    }
}

async fn find(connection: &Connection, logs: &Logs) -> Result<ListLogStreamsResponse, Error> {
    let request = ListLogStreamsRequest {
        cluster: connection.cluster.clone(),
        name: logs.names.first().cloned(),
        more_names: logs.names.iter().skip(1).cloned().collect(),
        project: logs.project.clone(),
    };
    connection.call(console_rpc::ListLogStreams, &request).await
}

/// The open logs and their read positions.
struct MergedLogReader<'a> {
    connection: &'a Connection,
    logs: &'a Logs,
    matcher: Matcher,
    sources: Vec<Source>,
    /// Indexes into `sources`, keyed by stream name.
    known: BTreeMap<String, usize>,
    merge: Merge<Streaming<LogChunk>>,
    pending_reads: FuturesUnordered<PendingLogRead<'a>>,
    /// With `--tail` alone, the newest lines of all logs together. They are printed at the end.
    last_lines: VecDeque<String>,
}

impl<'a> MergedLogReader<'a> {
    fn new(connection: &'a Connection, logs: &'a Logs, matcher: Matcher) -> Self {
        Self {
            matcher,
            connection,
            logs,
            sources: Vec::new(),
            known: BTreeMap::new(),
            merge: Merge::new(logs.follow),
            pending_reads: FuturesUnordered::new(),
            last_lines: VecDeque::new(),
        }
    }

    /// Opens new logs, and reopens disconnected ones whose containers are still running.
    fn open_new(&mut self, found: Vec<LogStream>) {
        let skips_stopped = self.logs.follow && self.logs.tail.is_some() && self.sources.is_empty();
        for of in found {
            let name = of.log_stream_name.clone().unwrap_or_default();
            let runs = of
                .last_status
                .as_deref()
                .is_some_and(|last| last != "STOPPED");
            let source = match self.known.get(&name) {
                None => {
                    let is_skipped = skips_stopped && !runs;
                    self.sources.push(Source {
                        of,
                        printed: Printed::default(),
                        closed: is_skipped.then_some(Ok(())),
                    });
                    self.known.insert(name, self.sources.len() - 1);
                    if is_skipped {
                        continue;
                    }
                    self.sources.len() - 1
                }
                Some(known) => {
                    let source = &mut self.sources[*known];
                    match &source.closed {
                        None => continue,
                        Some(Ok(())) if !runs => continue,
                        Some(_) => {}
                    }
                    source.closed = None;
                    source.printed.reopen();
                    *known
                }
            };
            self.open(source);
        }
    }

    fn open(&mut self, source: usize) {
        let Source { of, printed, .. } = &self.sources[source];
        let since = printed.time().or(self.logs.since.map(microseconds));
        let request = TaskLogsRequest {
            cluster: self.connection.cluster.clone(),
            task: of.task.clone(),
            container: of.container.clone(),
            follow: Some(self.logs.follow),
            tail: self.logs.tail.filter(|_| printed.is_empty()),
            since: since.map(seconds),
        };
        let connection = self.connection;
        self.merge.ask(source, Instant::now());
        self.pending_reads.push(Box::pin(async move {
            match task_log::open(connection, &request).await {
                Ok(log) => next(source, log).await,
                Err(error) => LogReadResult {
                    source,
                    next: Err(error),
                },
            }
        }));
    }

    fn take(&mut self, LogReadResult { source, next }: LogReadResult) {
        let closed = match next {
            Ok(Some((chunk, log))) => {
                return self.merge.add(source, chunk, log, Instant::now());
            }
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        };
        self.merge.end(source);
        self.sources[source].closed = Some(closed);
    }

    async fn print_ready_lines(&mut self) -> Result<(), Error> {
        loop {
            // Printing can be slow, and lines that arrived meanwhile may be older than the next one.
            yield_now().await;
            while let Some(Some(answer)) = self.pending_reads.next().now_or_never() {
                self.take(answer);
            }
            let Some((source, chunk, log)) = self.merge.next(Instant::now()) else {
                return Ok(());
            };
            let Source { of, printed, .. } = &mut self.sources[source];
            let (time, message) = (merge::time(&chunk), chunk.message().trim_end_matches('\n'));
            if printed.pass(time)
                && Some(time) >= self.logs.since.map(microseconds)
                && self.matcher.matches(message.as_bytes())
            {
                let event = Event {
                    timestamp: time / 1000,
                    message,
                    log_stream_name: of.log_stream_name(),
                    stream: chunk.stream(),
                    context: false,
                };
                let line = event.render(self.connection.format)?;
                match self.logs.tail.filter(|_| !self.logs.follow) {
                    Some(count) => keep_last(&mut self.last_lines, line, count),
                    None => output::write_exact(&line)?,
                }
            }
            self.merge.ask(source, Instant::now());
            self.pending_reads.push(Box::pin(next(source, log)));
        }
    }

    /// Fails if any log could not be read, so that the user knows the output is incomplete.
    fn all_read(self) -> Result<(), Error> {
        let mut unread = Vec::new();
        for source in &self.sources {
            if let Some(Err(error)) = &source.closed {
                unread.push((
                    source.of.log_stream_name.as_deref().unwrap_or_default(),
                    error,
                ));
            }
        }
        let Some((_, first)) = unread.first() else {
            return Ok(());
        };
        let names: Vec<&str> = unread.iter().map(|(name, _)| *name).collect();
        Err(Error::InvalidInput(format!(
            "{} of {} logs cannot be read: {first} ({})",
            unread.len(),
            self.sources.len(),
            names.join(", ")
        )))
    }
}

fn keep_last(lines: &mut VecDeque<String>, line: String, count: i32) {
    lines.push_back(line);
    if lines.len() > count.unsigned_abs() as usize {
        lines.pop_front();
    }
}

async fn next(source: usize, mut log: Streaming<LogChunk>) -> LogReadResult {
    let next = match log.message().await {
        Ok(chunk) => Ok(chunk.map(|chunk| (chunk, log))),
        Err(status) => Err(status.into()),
    };
    LogReadResult { source, next }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "microseconds since the epoch fit a double exactly"
)]
fn seconds(microseconds: i64) -> f64 {
    microseconds as f64 / 1e6
}

fn microseconds(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tail_keeps_the_newest_lines_of_all_logs() {
        let mut lines = VecDeque::new();
        for line in ["deleted", "old", "new"] {
            keep_last(&mut lines, line.to_owned(), 2);
        }
        assert_eq!(lines, ["old", "new"]);
    }

    #[test]
    fn a_time_is_given_as_such_or_as_how_long_ago() {
        let time = since("2026-01-31T08:00:00Z").unwrap();
        assert_eq!(microseconds(time), 1_769_846_400_000_000);
        let before = since("10m").unwrap();
        let ago = SystemTime::now().duration_since(before).unwrap();
        assert!((600..660).contains(&ago.as_secs()));
        assert!(since("yesterday").unwrap_err().contains("10m"));
    }
}
