//! Sends a log that servers keep, from its first line that is left or from its last ones.

use std::sync::Arc;

use roadstead_core::id::TaskId;
use roadstead_proto::console::LogChunk;
use roadstead_proto::container_log::Line;
use roadstead_store::Part;
use tokio::sync::mpsc;
use tonic::Status;

use super::ContainerLogs;

/// Lines on their way to one caller.
const QUEUE: usize = 256;

pub(crate) type Lines = mpsc::Receiver<Result<LogChunk, Status>>;

/// Which log is wanted, and how much of it.
#[derive(Debug, Clone)]
pub(crate) struct Wanted {
    pub(crate) task: TaskId,
    pub(crate) container: String,
    /// The last so many lines, or all with 0.
    pub(crate) tail: u32,
    /// Starts at the first line that was written then or later, in milliseconds since the epoch.
    pub(crate) since: i64,
    /// What to say at the end, when more may come from elsewhere.
    pub(crate) goes_on: Option<Status>,
}

impl ContainerLogs {
    /// Sends a log from wherever it is kept; `None` when nobody has it.
    pub(crate) async fn open(self: &Arc<Self>, wanted: Wanted) -> Result<Option<Lines>, Status> {
        let mut log = LogCursor {
            logs: Arc::clone(self),
            task: wanted.task.to_string(),
            container: wanted.container,
            since: wanted.since,
            from: 0,
        };
        let Some(first) = log.next().await? else {
            return Ok(None);
        };
        let tail = usize::try_from(wanted.tail).unwrap_or(usize::MAX);
        let (lines, receiver) = mpsc::channel(QUEUE);
        tokio::spawn(async move {
            let sent = log.send(first, tail, &lines).await;
            if let Some(end) = sent.err().or(wanted.goes_on) {
                // A caller that has hung up needs no answer.
                drop(lines.send(Err(end)).await);
            }
        });
        Ok(Some(receiver))
    }
}

/// A position in a log that servers keep.
struct LogCursor {
    logs: Arc<ContainerLogs>,
    task: String,
    container: String,
    since: i64,
    from: u64,
}

impl LogCursor {
    async fn next(&mut self) -> Result<Option<Part>, Status> {
        let part = self.logs.read(&self.task, &self.container, self.from);
        let part = part.await?;
        if let Some(part) = &part {
            self.from = part.begin + part.lines.len() as u64;
        }
        Ok(part)
    }

    async fn send(
        mut self,
        first: Part,
        tail: usize,
        to: &mpsc::Sender<Result<LogChunk, Status>>,
    ) -> Result<(), Status> {
        let begin = self.from;
        let (mut skip, mut left) = (0, usize::MAX);
        if tail > 0 {
            let mut lines = count(&first);
            while let Some(part) = self.next().await? {
                lines += count(&part);
            }
            skip = lines.saturating_sub(tail);
            // Lines that arrive from now on are not part of the tail.
            left = lines - skip;
            self.from = begin;
        }
        let mut part = Some(first);
        while let Some(lines) = part {
            for line in lines.lines.split_inclusive(|byte| *byte == b'\n') {
                if skip > 0 {
                    skip -= 1;
                    continue;
                }
                if let Some(line) = Line::parse(line)
                    && line.timestamp >= self.since
                {
                    // Later lines are sent even if the host's clock was set back.
                    self.since = i64::MIN;
                    if to.send(Ok(chunk(line))).await.is_err() {
                        return Ok(());
                    }
                }
                left = left.saturating_sub(1);
                if left == 0 {
                    return Ok(());
                }
            }
            part = self.next().await?;
        }
        Ok(())
    }
}

fn count(part: &Part) -> usize {
    part.lines.iter().filter(|byte| **byte == b'\n').count()
}

#[expect(
    clippy::cast_precision_loss,
    reason = "milliseconds since the epoch fit a double exactly"
)]
fn chunk(line: Line) -> LogChunk {
    LogChunk {
        stream: Some(line.stream.name().to_owned()),
        timestamp: Some(line.timestamp as f64 / 1000.0),
        message: Some(line.text),
    }
}
