//! The logs on one server's disk.
//!
//! ```text
//! TASK/CONTAINER/stream.json      the log's names
//! TASK/CONTAINER/OFFSET           plain lines, starting at that byte of the whole log
//! TASK/CONTAINER/OFFSET.*         a segment of compressed blocks
//! losses.json                     counts of dropped and evicted lines
//! deleted.archive/                archived segments that have yet to be deleted from their bucket
//! ```
//!
//! A part that arrives twice, or overlaps stored lines, is stored once. A missing part leaves a gap, which another server may fill.
//! New lines are not synced, so a power cut loses the last seconds of one copy.

mod archive;
mod log;
mod segment;
mod space;

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{fs, io};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tracing::warn;

pub use self::archive::{Object, Upload};
use self::log::Log;
pub use self::space::{GroupUsage, Losses};
use crate::index::{Prefilter, Probe};
use crate::line::{self, Line};

/// Bounds the memory of a search. A block has about a mebibyte of text.
pub const MAX_LISTED_BLOCKS: usize = 200_000;
/// Matches every name in a [`Selector`].
pub const EVERY_NAME: &str = "*";

/// The names of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogStream {
    /// Empty for a stream that a client created.
    pub cluster: String,
    pub group: String,
    /// `prefix/container/task`
    pub name: String,
    pub service: Option<String>,
    pub family: String,
    pub task: String,
    pub container: String,
    /// A regular expression that matches the first line of each event.
    #[serde(default)]
    pub multiline: Option<String>,
}

impl LogStream {
    /// Returns whether `name` matches the stream's service, group, family or task.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        [EVERY_NAME, &self.group, &self.family, &self.task].contains(&name)
            || self.service.as_deref() == Some(name)
    }

    /// Identifies the log on every server.
    #[must_use]
    pub fn key(&self) -> String {
        key(&self.task, &self.container)
    }
}

#[must_use]
pub fn key(task: &str, container: &str) -> String {
    format!("{task}/{container}")
}

/// Whole lines of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Part {
    /// The number of bytes that were written before them.
    pub begin: u64,
    pub lines: Vec<u8>,
}

impl Part {
    /// Returns the lines from an offset on, up to the first line end after `bytes`.
    #[must_use]
    pub fn slice(&self, from: u64, bytes: u64) -> Self {
        let start = line::next_start(&self.lines, from.saturating_sub(self.begin));
        let rest = &self.lines[start..];
        Self {
            begin: self.begin + start as u64,
            lines: rest[..line::next_start(rest, bytes)].to_vec(),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Selector {
    /// The logs of services, groups, families or tasks in a cluster, and the streams that clients have created in those groups.
    Names {
        cluster: String,
        names: Vec<String>,
    },
    Groups {
        groups: Vec<String>,
        stream_prefix: String,
    },
    Log {
        task: String,
        container: String,
    },
}

impl Selector {
    #[must_use]
    pub fn selects(&self, stream: &LogStream) -> bool {
        match self {
            Self::Names { cluster, names } => {
                let is_named = |name: &String| stream.has_name(name);
                stream.cluster == *cluster && names.iter().any(is_named)
                    || stream.cluster.is_empty() && names.contains(&stream.group)
            }
            Self::Groups {
                groups,
                stream_prefix,
            } => groups.contains(&stream.group) && stream.name.starts_with(stream_prefix),
            Self::Log { task, container } => stream.task == *task && stream.container == *container,
        }
    }
}

/// Describes a block or a plain file. Times are milliseconds since the epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub begin: u64,
    pub end: u64,
    pub oldest: i64,
    pub newest: i64,
    pub lines: u64,
    /// When this server received the last line. Retention counts from here, because a host's clock can be wrong.
    pub written_at: i64,
}

impl Span {
    fn empty(begin: u64) -> Self {
        Self {
            begin,
            end: begin,
            oldest: i64::MAX,
            newest: i64::MIN,
            lines: 0,
            written_at: 0,
        }
    }

    fn extend(&mut self, lines: &[u8], now: i64) {
        for line in line::split(lines).filter_map(Line::parse) {
            self.oldest = self.oldest.min(line.timestamp);
            self.newest = self.newest.max(line.timestamp);
            self.lines += 1;
        }
        self.end += lines.len() as u64;
        self.written_at = now;
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.end - self.begin
    }

    fn overlaps(&self, times: &RangeInclusive<i64>) -> bool {
        self.lines > 0 && self.oldest <= *times.end() && self.newest >= *times.start()
    }

    /// Returns the span that covers both.
    #[must_use]
    pub fn join(self, other: Self) -> Self {
        Self {
            begin: self.begin.min(other.begin),
            end: self.end.max(other.end),
            oldest: self.oldest.min(other.oldest),
            newest: self.newest.max(other.newest),
            lines: self.lines + other.lines,
            written_at: self.written_at.max(other.written_at),
        }
    }
}

/// The parts of one log that a server has.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Listing {
    pub stream: LogStream,
    pub spans: Vec<Span>,
}

/// A block or a plain file, as it is stored.
#[derive(Debug)]
pub enum Stored {
    Plain(Part),
    Compressed {
        offsets: Range<u64>,
        bytes: Vec<u8>,
    },
    Archived {
        offsets: Range<u64>,
        object: Object,
        bytes: Range<u64>,
    },
}

#[derive(Debug)]
pub struct LogStore {
    folder: PathBuf,
    capacity: u64,
    size: AtomicU64,
    /// Lock this before a log, never after.
    logs: Mutex<BTreeMap<String, Arc<Entry>>>,
    /// By group. An eviction holds the lock, so that only one runs at a time.
    losses: Mutex<BTreeMap<String, Losses>>,
}

#[derive(Debug)]
struct Entry {
    stream: LogStream,
    log: Mutex<Log>,
}

impl LogStore {
    /// Reads the index of the logs in a folder, which need not exist. A capacity of 0 turns the store off.
    ///
    /// # Errors
    /// Fails if the folder cannot be read.
    pub fn open(folder: PathBuf, capacity: u64) -> io::Result<Self> {
        let (mut logs, mut size) = (BTreeMap::new(), 0);
        let tasks = entries(&folder)?
            .into_iter()
            .filter(|path| path.extension().is_none());
        for path in tasks.flat_map(|task| entries(&task)).flatten() {
            match Log::open(path.clone()) {
                Ok((stream, log)) => {
                    size += log.size();
                    logs.insert(
                        stream.key(),
                        Arc::new(Entry {
                            stream,
                            log: log.into(),
                        }),
                    );
                }
                Err(error) => {
                    warn!(path = %path.display(), %error, "skipping a log that cannot be read");
                }
            }
        }
        Ok(Self {
            losses: space::read_losses(&folder).into(),
            folder,
            capacity,
            size: size.into(),
            logs: logs.into(),
        })
    }

    /// Stores a part in plain files, and returns the lines that were new.
    ///
    /// # Errors
    /// Fails if the stream's names are not valid, or the disk cannot be written.
    pub fn append<'a>(&self, stream: &LogStream, part: &'a Part, now: i64) -> io::Result<&'a [u8]> {
        let is_name = |name: &str| {
            (1..=255).contains(&name.len())
                && name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        if !is_name(&stream.task)
            || !is_name(&stream.container)
            || i64::try_from(part.begin).is_err()
        {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("log {:?} has an invalid name or offset", stream.name),
            ));
        }
        if self.capacity == 0 {
            return Ok(&part.lines);
        }
        let create = |key: &String| {
            Arc::new(Entry {
                stream: stream.clone(),
                log: Log::new(self.folder.join(key)).into(),
            })
        };
        let entry = Arc::clone(
            self.logs
                .lock()
                .entry(stream.key())
                .or_insert_with_key(create),
        );
        self.change(&entry, |log| log.append(&entry.stream, part, now))
    }

    /// Compresses the plain files of the selected logs that are full or idle.
    ///
    /// # Errors
    /// Returns the last failure. The lines then stay in their plain file.
    pub fn compress(&self, key: Option<&str>, now: i64) -> io::Result<()> {
        let entries = key.map_or_else(
            || self.select(|_| true),
            |key| Vec::from_iter(self.find(key)),
        );
        let failures = entries.iter().filter_map(|entry| {
            self.change(entry, |log| log.compress(&entry.stream, self.capacity, now))
                .err()
        });
        Vec::from_iter(failures).pop().map_or(Ok(()), Err)
    }

    /// Returns the block or file that contains an offset of a log, or else the next one.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read(&self, key: &str, offset: u64) -> io::Result<Option<Stored>> {
        self.find(key)
            .and_then(|entry| entry.log.lock().read(offset))
            .transpose()
    }

    /// Returns the selected logs, each with one span that covers all its lines.
    #[must_use]
    pub fn streams(&self, selector: &Selector) -> Vec<Listing> {
        let entries = self.select(|stream| selector.selects(stream));
        entries
            .iter()
            .filter_map(|entry| {
                Some(Listing {
                    spans: vec![entry.log.lock().extent()?],
                    stream: entry.stream.clone(),
                })
            })
            .collect()
    }

    /// Returns the selected logs, with the blocks that may contain a match. It stops just above [`MAX_LISTED_BLOCKS`].
    #[must_use]
    pub fn list(
        &self,
        selector: &Selector,
        times: &RangeInclusive<i64>,
        prefilter: &Prefilter,
    ) -> Vec<Listing> {
        let (probe, mut room) = (Probe::new(prefilter), MAX_LISTED_BLOCKS + 1);
        let list = |entry: Arc<Entry>| {
            // The filters are read without the lock, so that a slow disk does not hold up the intake.
            let log = entry.log.lock().clone();
            let spans = Vec::from_iter(log.candidates(times, &probe).take(room));
            room -= spans.len();
            Listing {
                stream: entry.stream.clone(),
                spans,
            }
        };
        self.select(|stream| selector.selects(stream))
            .into_iter()
            .map(list)
            .collect()
    }

    /// Returns the bytes on this server's disk.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size.load(Relaxed)
    }

    fn find(&self, key: &str) -> Option<Arc<Entry>> {
        self.logs.lock().get(key).cloned()
    }

    fn select(&self, is_wanted: impl Fn(&LogStream) -> bool) -> Vec<Arc<Entry>> {
        self.logs
            .lock()
            .values()
            .filter(|entry| is_wanted(&entry.stream))
            .cloned()
            .collect()
    }

    /// Every change of a log's size goes through here.
    fn change<T>(&self, entry: &Entry, change: impl FnOnce(&mut Log) -> T) -> T {
        let mut log = entry.log.lock();
        let before = log.size();
        let result = change(&mut log);
        self.size
            .fetch_add(log.size().wrapping_sub(before), Relaxed);
        result
    }
}

/// Returns the sorted entries of a folder, or none if it does not exist.
fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths: Vec<_> = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        entries => entries?
            .map(|entry| Ok(entry?.path()))
            .collect::<io::Result<_>>()?,
    };
    paths.sort();
    Ok(paths)
}

fn remove_file(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        warn!(path = %path.display(), %error, "cannot delete a log file");
    }
}

#[cfg(test)]
pub(crate) mod tests;
