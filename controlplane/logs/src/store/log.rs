//! The files of one log: compressed segments, followed by plain files.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use super::segment::{self, Segment, write_at};
use super::{LogStream, Part, Span, Stored, entries, remove_file};
use crate::Block;
use crate::index::Probe;
use crate::line::{self, Line};
use crate::multiline::{Grouping, MAX_EVENT_BYTES};

const STREAM: &str = "stream.json";
const BLOCK_BYTES: u64 = 1 << 20;
const MAX_SEGMENT_BYTES: u64 = 8 << 20;
/// Files are deleted whole, so they must be small beside the store's capacity, and short beside a retention period.
const MIN_SEGMENTS: u64 = 64;
const MAX_FILE_MS: i64 = 12 * 3_600_000;
const IDLE_MS: i64 = 600_000;
/// The three files of a segment would not be smaller.
const MIN_IDLE_BYTES: u64 = 32 << 10;
/// The kernel has written older lines to the disk, so their block is synced before their plain file is deleted.
const WRITEBACK_MS: i64 = 30_000;

#[derive(Debug, Clone)]
pub(super) struct Log {
    folder: PathBuf,
    pub(super) segments: VecDeque<Arc<Segment>>,
    plain: VecDeque<Span>,
}

impl Log {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            segments: VecDeque::new(),
            plain: VecDeque::new(),
        }
    }

    pub(super) fn open(folder: PathBuf) -> io::Result<(LogStream, Self)> {
        let stream = serde_json::from_slice(&fs::read(folder.join(STREAM))?)?;
        let (paths, mut log) = (entries(&folder)?, Self::new(folder));
        for path in paths.iter().filter(|path| {
            path.extension()
                .is_some_and(|extension| extension == segment::INDEX)
        }) {
            log.segments
                .extend(Segment::open(path.with_extension(""))?.map(Arc::new));
        }
        for path in &paths {
            let Some(begin) = path
                .file_name()
                .and_then(|name| name.to_str()?.parse().ok())
            else {
                continue;
            };
            let written = fs::metadata(path)?
                .modified()?
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default();
            let mut span = Span::empty(begin);
            // A crash can leave half a line, or a file that is already compressed.
            span.extend(
                line::complete(&fs::read(path)?),
                written.as_millis().try_into().unwrap_or(i64::MAX),
            );
            if span.bytes() > 0 && span.end > log.end() {
                log.plain.push_back(span);
            } else {
                remove_file(path);
            }
        }
        Ok((stream, log))
    }

    pub(super) fn size(&self) -> u64 {
        self.segments
            .iter()
            .map(|segment| segment.local_bytes())
            .chain(self.plain.iter().map(Span::bytes))
            .sum()
    }

    /// Returns the span of each segment and plain file, oldest first.
    pub(super) fn files(&self) -> impl DoubleEndedIterator<Item = Span> {
        self.segments
            .iter()
            .map(|segment| segment.extent)
            .chain(self.plain.iter().copied())
    }

    pub(super) fn extent(&self) -> Option<Span> {
        self.files().reduce(Span::join)
    }

    fn end(&self) -> u64 {
        self.files().next_back().map_or(0, |span| span.end)
    }

    pub(super) fn append<'a>(
        &mut self,
        stream: &LogStream,
        part: &'a Part,
        now: i64,
    ) -> io::Result<&'a [u8]> {
        if self.end() == 0 || !self.folder.exists() {
            *self = Self::new(self.folder.clone());
            fs::create_dir_all(&self.folder)?;
            File::create(self.folder.join(STREAM))?.write_all(&serde_json::to_vec(stream)?)?;
        }
        let lines = line::complete(&part.lines);
        let new = &lines[line::next_start(lines, self.end().saturating_sub(part.begin))..];
        let mut rest = new;
        while !rest.is_empty() {
            let begin = part.begin + (lines.len() - rest.len()) as u64;
            let last = self.plain.back().filter(|last| {
                last.end == begin && !is_old(last, now) && fitting(rest, last, stream) > 0
            });
            let mut span = last.copied().unwrap_or(Span::empty(begin));
            let (head, tail) = rest.split_at(fitting(rest, &span, stream));
            write_at(&self.path(span.begin), span.bytes(), head)?;
            span.extend(head, now);
            self.plain.retain(|other| other.begin != span.begin);
            self.plain.push_back(span);
            rest = tail;
        }
        Ok(new)
    }

    pub(super) fn compress(
        &mut self,
        stream: &LogStream,
        capacity: u64,
        now: i64,
    ) -> io::Result<()> {
        let is_idle =
            |span: &Span| span.bytes() >= MIN_IDLE_BYTES && now - span.written_at >= IDLE_MS;
        while let Some(span) = self
            .plain
            .front()
            .copied()
            .filter(|span| self.plain.len() > 1 || is_idle(span))
        {
            let path = self.path(span.begin);
            let lines = match segment::read_range(&path, 0..span.bytes()) {
                // A file that was deleted by hand must not keep the later ones from being compressed.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    self.plain.pop_front();
                    continue;
                }
                lines => lines?,
            };
            let block = Block::from_lines(span.begin, &lines, stream.multiline.as_deref());
            let max_bytes = MAX_SEGMENT_BYTES.min(capacity / MIN_SEGMENTS);
            let syncs = now.saturating_sub(span.oldest) > WRITEBACK_MS;
            match self.segments.back_mut().filter(|last| {
                last.is_open
                    && last.local_bytes() < max_bytes
                    && !is_old(&last.extent, span.written_at)
            }) {
                Some(last) => Arc::make_mut(last).append(span, &block, syncs)?,
                None => {
                    let mut segment = Segment::new(path.clone(), span.begin);
                    segment.append(span, &block, syncs)?;
                    self.segments.push_back(Arc::new(segment));
                }
            }
            self.plain.pop_front();
            remove_file(&path);
        }
        Ok(())
    }

    pub(super) fn read(&self, offset: u64) -> Option<io::Result<Stored>> {
        if let Some(segment) = self.segments.get(
            self.segments
                .partition_point(|segment| segment.extent.end <= offset),
        ) {
            return segment.read(offset);
        }
        let span = self.plain.iter().find(|span| span.end > offset)?;
        Some(
            segment::read_range(&self.path(span.begin), 0..span.bytes()).map(|lines| {
                Stored::Plain(Part {
                    begin: span.begin,
                    lines,
                })
            }),
        )
    }

    pub(super) fn candidates(
        &self,
        times: &RangeInclusive<i64>,
        probe: &Probe,
    ) -> impl Iterator<Item = Span> {
        let segments = self
            .segments
            .iter()
            .filter(|segment| segment.extent.overlaps(times));
        segments
            .flat_map(|segment| segment.candidates(times, probe))
            .chain(
                self.plain
                    .iter()
                    .copied()
                    .filter(|span| span.overlaps(times)),
            )
    }

    /// Deletes the oldest file if it satisfies a condition. `root` is the store's folder.
    pub(super) fn remove_oldest(
        &mut self,
        root: &Path,
        condition: impl Fn(&Span) -> bool,
    ) -> Option<Span> {
        let span = self.files().next().filter(condition)?;
        if let Some(segment) = self.segments.pop_front() {
            segment.remove(root);
        } else {
            self.plain.pop_front();
            remove_file(&self.path(span.begin));
        }
        if self.end() == 0 {
            drop(fs::remove_dir_all(&self.folder));
            // This fails while the task has other containers.
            drop(self.folder.parent().map(fs::remove_dir));
        }
        Some(span)
    }

    fn path(&self, begin: u64) -> PathBuf {
        self.folder.join(format!("{begin:020}"))
    }
}

/// Returns whether a file would cover too long a time if it received lines now. The host's clock need not agree with the server's.
fn is_old(file: &Span, now: i64) -> bool {
    file.newest.saturating_sub(file.oldest).max(0) + (now - file.written_at) > MAX_FILE_MS
}

/// Returns how many bytes of `lines` belong in a plain file. A file ends between two events.
fn fitting(lines: &[u8], file: &Span, stream: &LogStream) -> usize {
    let up_to = |bytes: u64| line::next_start(lines, bytes.saturating_sub(file.bytes()));
    let min = up_to(BLOCK_BYTES);
    let max = up_to(BLOCK_BYTES + 2 * MAX_EVENT_BYTES as u64);
    if min == max {
        return min;
    }
    let grouping = Grouping::new(stream.multiline.as_deref());
    let rest_of_event = line::split(&lines[min..max])
        .take_while(|line| Line::parse(line).is_none_or(|line| grouping.continues(&line)));
    min + rest_of_event.map(<[u8]>::len).sum::<usize>()
}
