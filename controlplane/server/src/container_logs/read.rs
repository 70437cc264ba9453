//! Lists stored logs, and streams one of them line by line.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, TaskId};
use roadstead_logs::search::Plan;
use roadstead_logs::store::{self, Listing, Selector, Span};
use roadstead_logs::{LogStream, Part, Prefilter};
use roadstead_proto::console::LogChunk;
use roadstead_proto::container_log::Line;
use roadstead_proto::raft;
use tokio::sync::mpsc;
use tonic::{Code, Status};

use super::ContainerLogs;
use super::peer::List;
use super::stream::{self, from_proto, to_proto};

/// Number of lines buffered per caller.
const QUEUE: usize = 256;
/// A client can read hundreds of logs at once, each of which holds one piece.
const PIECE_BYTES: u64 = 256 << 10;

pub(crate) type Lines = mpsc::Receiver<Result<LogChunk, Status>>;

#[derive(Debug, Clone)]
pub(crate) struct LogReadOptions {
    pub(crate) task: TaskId,
    pub(crate) container: String,
    /// Return only the last N lines, or all lines if 0.
    pub(crate) tail: u32,
    /// Starts at the first line written at or after this time, in milliseconds since the epoch.
    pub(crate) since: i64,
    /// Stops at this offset.
    pub(crate) end: u64,
    /// Starts about this many bytes before the end at the earliest.
    pub(crate) max_bytes: u64,
    /// The error that ends the stream, if more lines may exist elsewhere.
    pub(crate) goes_on: Option<Status>,
}

impl LogReadOptions {
    /// Returns an offset at or before the first wanted line.
    fn start(&self, spans: impl Iterator<Item = Span>) -> u64 {
        let mut spans = Vec::from_iter(spans.filter(|span| span.begin < self.end));
        spans.sort_by_key(|span| Reverse(span.begin));
        let (mut lines, mut bytes) = (0, 0);
        let enough = spans
            .iter()
            .filter(|span| span.end <= self.end)
            .find(|span| {
                lines += span.lines;
                bytes += span.end - span.begin;
                self.tail > 0 && lines >= u64::from(self.tail) || bytes >= self.max_bytes
            });
        let recent = spans
            .iter()
            .rfind(|span| span.newest >= self.since)
            .or(spans.first());
        enough
            .into_iter()
            .chain(recent)
            .map(|span| span.begin)
            .max()
            .unwrap_or(0)
    }
}

impl ContainerLogs {
    /// Returns this server's log streams that match `name`.
    pub(crate) async fn streams_here(
        &self,
        cluster: String,
        name: String,
    ) -> Result<Vec<raft::LogStream>, Status> {
        let listings = self
            .list_here(List::Streams(Selector::Names {
                cluster: cluster.clone(),
                names: vec![name],
            }))
            .await?;
        let dated = |Listing { stream, spans }| raft::LogStream {
            written_at: spans
                .last()
                .map_or(0, |span| span.written_at.unsigned_abs()),
            ..to_proto(stream)
        };
        Ok(listings
            .into_iter()
            .filter(|listing| listing.stream.cluster == cluster)
            .map(dated)
            .collect())
    }

    /// Returns each server's copies of the selected logs, with one span for all their lines.
    pub(crate) async fn extents(&self, selector: Selector) -> Result<Vec<Listing>, Status> {
        Ok(self
            .list_everywhere(List::Streams(selector))
            .await?
            .1
            .concat())
    }

    /// Returns every log by a name: those of running tasks, of stopped ones and of forgotten ones, the newest of each first.
    pub(crate) async fn list(
        &self,
        state: &ClusterState,
        cluster: &ClusterName,
        name: &str,
    ) -> Result<Vec<LogStream>, Status> {
        let mut stored = self
            .streams_here(cluster.to_string(), name.to_owned())
            .await?;
        let calls = self
            .node
            .other_endpoints()
            .into_iter()
            .map(|member| async move {
                let request = raft::ListLogsRequest {
                    cluster: cluster.to_string(),
                    name: name.to_owned(),
                };
                self.call(&member, |mut client| async move {
                    client.list_logs(request).await
                })
                .await
            });
        stored.extend(
            join_all(calls)
                .await
                .into_iter()
                .flatten()
                .flat_map(|response| response.streams),
        );
        stored.sort_by_key(|stream| Reverse(stream.written_at));
        let all = stream::named(state, cluster, name)
            .into_iter()
            .chain(stored.into_iter().map(from_proto));
        let mut seen = BTreeSet::new();
        Ok(all.filter(|stream| seen.insert(stream.key())).collect())
    }

    /// Returns the named or the only container with a log of a task that may be forgotten, if the task was in this cluster.
    pub(crate) async fn container_of(
        &self,
        state: &ClusterState,
        cluster: &ClusterName,
        task: &TaskId,
        named: Option<&str>,
    ) -> Result<Option<String>, Status> {
        let logs = self
            .list(state, cluster, task.as_str())
            .await?
            .into_iter()
            .filter(|log| log.task == task.as_str());
        let mut names = logs
            .map(|log| log.container)
            .filter(|name| named.is_none_or(|named| named == name));
        Ok(names.next().filter(|_| names.next().is_none()))
    }

    /// Returns the first lines at or after an offset of a log that this server has.
    pub(crate) async fn read_here(
        &self,
        task: &str,
        container: &str,
        from: u64,
    ) -> Result<Option<Part>, Status> {
        let Some(block) = self.block_here(store::key(task, container), from).await? else {
            return Ok(None);
        };
        self.with_store(&self.readers, move |_| {
            let begin = block.offsets.start;
            let lines = if block.is_compressed {
                block.decode(None)?.to_lines()
            } else {
                block.bytes
            };
            Ok(Some(Part { begin, lines }.slice(from, PIECE_BYTES))
                .filter(|part| !part.lines.is_empty()))
        })
        .await
    }

    /// Does the same with the copies of all servers.
    pub(crate) async fn read(
        &self,
        task: &str,
        container: &str,
        from: u64,
    ) -> Result<Option<Part>, Status> {
        let here = self.read_here(task, container, from).await;
        if matches!(&here, Ok(Some(part)) if part.begin == from) {
            return here;
        }
        let mut calls = FuturesUnordered::from_iter(self.node.other_endpoints().into_iter().map(
            |member| async move {
                let request = raft::ReadLogRequest {
                    task_id: task.to_owned(),
                    container: container.to_owned(),
                    from,
                };
                self.call(&member, |mut client| async move {
                    client.read_log(request).await
                })
                .await
            },
        ));
        let (mut later, mut failures) = (Vec::new(), Vec::new());
        while let Some(response) = calls.next().await {
            match response.map(|part| Part {
                begin: part.begin,
                lines: part.lines,
            }) {
                Ok(part) if part.lines.is_empty() => {}
                Ok(part) if part.begin == from => return Ok(Some(part)),
                Ok(part) => later.push(part),
                Err(status) => failures.push(status),
            }
        }
        // A copy that cannot be read must not look like the end of the log.
        if let Some(failure) = failures
            .iter()
            .find(|status| status.code() == Code::Internal)
            .or(failures.get(1))
        {
            return Err(Status::data_loss(format!(
                "Other servers cannot read the rest of the log: {}.",
                failure.message()
            )));
        }
        Ok(here?.into_iter().chain(later).min_by_key(|part| part.begin))
    }

    /// Streams a log from wherever it is stored. Returns `None` if no server has it.
    pub(crate) async fn open(
        self: &Arc<Self>,
        wanted: LogReadOptions,
    ) -> Result<Option<Lines>, Status> {
        let mut from = 0;
        if wanted.tail > 0 || wanted.since > 0 || wanted.max_bytes < u64::MAX {
            let selector = Selector::Log {
                task: wanted.task.to_string(),
                container: wanted.container.clone(),
            };
            let (_, listings) = self
                .list_everywhere(List::Blocks(selector, 0..=i64::MAX, Prefilter::default()))
                .await?;
            from = wanted.start(
                Plan::new(listings, |_| Some(0))
                    .map_err(super::unusable)?
                    .spans(),
            );
        }
        let Some(first) = self
            .read(wanted.task.as_str(), &wanted.container, from)
            .await?
        else {
            return Ok(None);
        };
        let (logs, (lines, receiver)) = (Arc::clone(self), mpsc::channel(QUEUE));
        roadstead_client::spawn(async move {
            if let Some(end) = logs
                .send(&wanted, first, &lines)
                .await
                .err()
                .or(wanted.goes_on)
            {
                // The caller may have disconnected.
                drop(lines.send(Err(end)).await);
            }
        });
        Ok(Some(receiver))
    }

    async fn send(
        &self,
        wanted: &LogReadOptions,
        first: Part,
        to: &mpsc::Sender<Result<LogChunk, Status>>,
    ) -> Result<(), Status> {
        let (mut skip, mut left, mut since) = (0, usize::MAX, wanted.since);
        let mut next = Some(first);
        if wanted.tail > 0 {
            // The offset and the number of lines of each part that the tail needs.
            let (mut parts, mut total) = (VecDeque::new(), 0);
            while let Some(part) = next {
                let count = lines(&part, wanted.end).count();
                parts.push_back((part.begin, count));
                total += count;
                next = self.next_part(wanted, &part).await?;
            }
            left = total.min(wanted.tail as usize);
            skip = total - left;
            while let Some((_, count)) = parts.pop_front_if(|(_, count)| *count <= skip) {
                skip -= count;
            }
            let Some((begin, _)) = parts.front() else {
                return Ok(());
            };
            next = self
                .read(wanted.task.as_str(), &wanted.container, *begin)
                .await?;
        }
        while let Some(part) = next {
            for line in lines(&part, wanted.end).skip(std::mem::take(&mut skip)) {
                if line.timestamp >= since {
                    // Later lines are sent even if the host's clock was set back.
                    since = i64::MIN;
                    drop(to.send(Ok(chunk(line))).await);
                }
                left -= 1;
                if left == 0 || to.is_closed() {
                    return Ok(());
                }
            }
            next = self.next_part(wanted, &part).await?;
        }
        Ok(())
    }

    async fn next_part(
        &self,
        wanted: &LogReadOptions,
        previous: &Part,
    ) -> Result<Option<Part>, Status> {
        match previous.begin + previous.lines.len() as u64 {
            from if from < wanted.end => {
                let next = self
                    .read(wanted.task.as_str(), &wanted.container, from)
                    .await?;
                Ok(next.or_else(|| backlog_notice(previous, from..wanted.end)))
            }
            _ => Ok(None),
        }
    }
}

/// Stands for the lines between the stored history and those that the host streams.
fn backlog_notice(previous: &Part, gap: Range<u64>) -> Option<Part> {
    if gap.end == u64::MAX {
        return None;
    }
    let timestamp = lines(previous, gap.end).last()?.timestamp;
    let bytes = gap.end - gap.start;
    let notice = format!(
        "{timestamp} stderr [roadstead] skipped {bytes} bytes that the host has not delivered yet\n"
    );
    Some(Part {
        begin: gap.end.checked_sub(notice.len() as u64)?,
        lines: notice.into(),
    })
}

fn lines(part: &Part, end: u64) -> impl Iterator<Item = Line> {
    let length = usize::try_from(end.saturating_sub(part.begin))
        .unwrap_or(usize::MAX)
        .min(part.lines.len());
    part.lines[..length]
        .split_inclusive(|byte| *byte == b'\n')
        .filter_map(Line::parse)
}

fn chunk(line: Line) -> LogChunk {
    LogChunk {
        stream: Some(line.stream.name().to_owned()),
        timestamp: Some(line.timestamp as f64 / 1000.0),
        message: Some(line.text),
    }
}
