//! The access log: one line per request, in JSON or ALB format, written by a dedicated thread.
//!
//! The queue is bounded and never blocks requests. If the disk is slow, lines are dropped and their number is logged.

mod alb;
mod entry;
mod line;
mod span;
mod writer;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use tracing::warn;

use crate::config::AccessLogFormat;
pub(crate) use entry::{Entry, Sender};
use line::Line;
use writer::Output;

const QUEUE: usize = 8192;

/// When the file must be open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Open {
    Now,
    /// As soon as possible. Lines are dropped until then.
    Sometime,
}

/// A handle for submitting lines. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct AccessLog {
    messages: SyncSender<Message>,
    lost: DroppedLines,
}

/// Messages to the writer.
#[derive(Debug)]
enum Message {
    Line(Box<Line>),
    /// Reopen the file, which may have been rotated.
    Reopen,
    End,
}

/// Counts dropped lines.
#[derive(Debug, Clone, Default)]
struct DroppedLines(Arc<LostCounts>);

#[derive(Debug, Default)]
struct LostCounts {
    ever: AtomicU64,
    /// Dropped lines not yet reported in the journal.
    untold: AtomicU64,
}

impl DroppedLines {
    fn add(&self, lines: u64) {
        self.0.ever.fetch_add(lines, Relaxed);
        self.0.untold.fetch_add(lines, Relaxed);
    }

    fn take_unreported(&self) -> u64 {
        self.0.untold.swap(0, Relaxed)
    }
}

/// A handle to the writer thread.
#[derive(Debug)]
pub(crate) struct Writer {
    thread: JoinHandle<()>,
    messages: SyncSender<Message>,
}

impl AccessLog {
    /// Starts appending lines in `format` to the file. A failed open is retried, and lines are dropped until it
    /// succeeds.
    ///
    /// # Errors
    /// Fails if the file cannot be opened with `Open::Now`, or if the thread cannot be spawned.
    pub(crate) fn open(
        path: &Path,
        format: AccessLogFormat,
        open: Open,
    ) -> io::Result<(Self, Writer)> {
        let file = match writer::open(path) {
            Ok(file) => Some(file),
            Err(error) if open == Open::Now => return Err(error),
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                warn!(path = %path.display(), error, "serving without the access log until it can be opened");
                None
            }
        };
        let (messages, queue) = sync_channel(QUEUE);
        let lost = DroppedLines::default();
        let output = Output::new(path, format, file, lost.clone());
        let thread = std::thread::Builder::new()
            .name("access-log".to_owned())
            .spawn(move || output.run(&queue))?;
        let log = Self {
            messages: messages.clone(),
            lost,
        };
        Ok((log, Writer { thread, messages }))
    }

    /// Queues a line, or counts it as dropped.
    fn take(&self, line: Box<Line>) {
        if self.messages.try_send(Message::Line(line)).is_err() {
            self.lost.add(1);
        }
    }

    /// Returns how many lines were lost since the start.
    pub(crate) fn lost(&self) -> u64 {
        self.lost.0.ever.load(Relaxed)
    }

    /// Asks the writer to reopen the file after writing the queued lines. Blocks while the queue is full.
    pub(crate) fn reopen(&self) {
        // An error means that the writer has ended.
        self.messages.send(Message::Reopen).ok();
    }
}

impl Writer {
    /// Blocks until the queue is flushed and the thread has exited.
    pub(crate) fn finish(self) {
        // An error means that the thread has ended already.
        if self.messages.send(Message::End).is_ok() && self.thread.join().is_err() {
            warn!("the access log's writer panicked");
        }
    }
}
