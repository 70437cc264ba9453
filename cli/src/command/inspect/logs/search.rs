//! Prints the result of a search on the servers: lines, a histogram or a table.

use std::collections::BTreeMap;

use roadstead_base::connection::{Connection, MAX_BYTES, with_request_id};
use roadstead_base::error::Error;
use roadstead_base::output::progress::byte_counter;
use roadstead_base::output::{self, Format, grid};
use roadstead_client::proto::console::logs_client::LogsClient;
use roadstead_client::proto::console::{LogEvent, LogHistogram, LogMatch, LogTable};

use super::{Event, Logs};

const BAR_WIDTH: u64 = 50;

pub(super) async fn run(connection: &Connection, logs: &Logs) -> Result<(), Error> {
    let request = logs.request(connection.cluster.clone());
    let mut responses = connection
        .with_channel(async |channel| {
            let mut client = LogsClient::new(channel).max_decoding_message_size(MAX_BYTES);
            client.search_logs(with_request_id(request.clone())).await
        })
        .await?;
    let mut printer = Printer {
        format: connection.format,
        matcher: logs.matcher()?,
        has_context: logs.context > Some(0),
        last: None,
        printed: BTreeMap::new(),
    };
    let mut progress = byte_counter("searched");
    while let Some(response) = responses.message().await.map_err(Error::from_stream)? {
        if response.matches.is_empty()
            && response.histogram.is_none()
            && response.table.is_none()
            && !response.is_last()
        {
            progress.set_position(response.scanned_bytes());
            continue;
        }
        // This erases the progress line.
        progress = byte_counter("searched");
        let lines = printer.lines(&response.matches)?;
        if !lines.is_empty() {
            output::write_exact(&lines.join("\n"))?;
        }
        response
            .histogram
            .iter()
            .try_for_each(|counts| connection.show(counts, histogram))?;
        response
            .table
            .iter()
            .try_for_each(|rows| connection.show(&objects(rows), |_| table(rows)))?;
        for note in &response.notes {
            eprintln!("note: {note}");
        }
        if response.is_last() {
            return Ok(());
        }
    }
    Err(Error::NotReady(
        "the server stopped during the search, so the output is incomplete".to_owned(),
    ))
}

struct Printer {
    format: Format,
    matcher: roadstead_logs::Matcher,
    has_context: bool,
    /// The task and container of the last match.
    last: Option<(String, String)>,
    /// The offsets of the last match of each log and of its context.
    printed: BTreeMap<(String, String), Vec<u64>>,
}

impl Printer {
    /// Like grep, it prints overlapping context once, and separates the groups with `--`.
    fn lines(&mut self, matches: &[LogMatch]) -> Result<Vec<String>, Error> {
        let mut lines = Vec::new();
        for found in matches {
            let mut events =
                Vec::from_iter(found.before.iter().chain(&found.event).chain(&found.after));
            if self.has_context {
                let log = (found.task().to_owned(), found.container().to_owned());
                let all = events.len();
                let printed = self.printed.insert(
                    log.clone(),
                    events.iter().copied().map(LogEvent::offset).collect(),
                );
                events.retain(|event| {
                    printed
                        .as_ref()
                        .is_none_or(|printed| !printed.contains(&event.offset()))
                });
                if self.format == Format::Table
                    && self
                        .last
                        .replace(log.clone())
                        .is_some_and(|last| last != log || events.len() == all)
                {
                    lines.push("--".to_owned());
                }
            }
            for event in events {
                let context = self.has_context && !self.matcher.matches(event.message().as_bytes());
                lines.push(
                    Event {
                        timestamp: event.timestamp(),
                        message: event.message(),
                        log_stream_name: found.log_stream_name(),
                        stream: if event.stderr() { "stderr" } else { "stdout" },
                        context,
                    }
                    .render(self.format)?,
                );
            }
        }
        Ok(lines)
    }
}

fn histogram(histogram: &LogHistogram) -> String {
    let Some(max) = histogram.counts.iter().max().filter(|max| **max > 0) else {
        return "no matches".to_owned();
    };
    let rows = (0..).zip(&histogram.counts).map(|(index, count)| {
        let seconds = (histogram.start() + index * histogram.step()) / 1000;
        [
            grid::time(Some(seconds as f64)),
            count.to_string(),
            (0..(count * BAR_WIDTH).div_ceil(*max))
                .map(|_| '█')
                .collect(),
        ]
    });
    grid::grid(["FROM", "MATCHES", ""], rows)
}

fn objects(table: &LogTable) -> Vec<BTreeMap<&String, &String>> {
    table
        .rows
        .iter()
        .map(|row| table.columns.iter().zip(&row.cells).collect())
        .collect()
}

fn table(table: &LogTable) -> String {
    let rows = table.rows.iter().map(|row| row.cells.clone());
    grid::table(
        &Vec::from_iter(table.columns.iter().map(String::as_str)),
        rows,
    )
}
