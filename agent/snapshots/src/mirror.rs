//! Keeps a draft up to date with a directory, in passes that send only the changed blocks.
//!
//! A pass reads the files whose stamps have changed, and compares each block with the hash of the block that it sent before. The draft
//! is exact only after a pass during which nothing wrote to the directory.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use twox_hash::XxHash3_128;

use crate::draft::{Batch, Change, Sink};
use crate::source::{
    Entry, FileId, Source, Stamp, at_most, is_zero, next_data, read_padded, regular_files,
    total_size,
};
use crate::work::{Progress, cannot, parallel};

/// The unit of reading. It fits in a CPU's cache.
const SEGMENT: usize = 256 << 10;
/// A page of PostgreSQL.
const MIN_BLOCK: usize = 8 << 10;
/// Larger volumes use larger blocks, so that the hashes need about 32 MiB up to 512 GiB.
const MAX_BLOCKS: u64 = 2 << 20;
/// Stands for the hash of a block of zeros, which a new file has everywhere.
const ZEROS: u128 = 0;
const MAX_PASSES: usize = 6;
const QUICK_PASS: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Mirror {
    files: HashMap<FileId, SentFile>,
    seed: u64,
}

#[derive(Debug)]
struct SentFile {
    /// Present if the file has not changed while it has this stamp.
    stamp: Option<Stamp>,
    block: usize,
    /// The hashes of each segment's blocks, by offset. Holes have no entry.
    segments: BTreeMap<u64, Vec<u128>>,
}

/// One thread's part of a pass.
struct Sender<'a> {
    sink: &'a dyn Sink,
    progress: &'a Progress,
    seed: u64,
    batch: Batch,
    buffer: Vec<u8>,
}

impl Default for Mirror {
    fn default() -> Self {
        Self {
            files: HashMap::new(),
            seed: rand::random(),
        }
    }
}

/// Repeats a pass while that makes it quicker, and returns the duration of the last one.
pub(crate) fn converge(mut pass: impl FnMut() -> io::Result<()>) -> io::Result<Duration> {
    let mut last = Duration::MAX;
    for _ in 0..MAX_PASSES {
        let started = Instant::now();
        pass()?;
        let previous = std::mem::replace(&mut last, started.elapsed());
        if last < QUICK_PASS || last > previous / 4 * 3 {
            break;
        }
    }
    Ok(last)
}

impl Mirror {
    /// Copies a directory that is in use, until another pass would gain little.
    pub fn catch_up(
        &mut self,
        source: &mut Source,
        sink: &dyn Sink,
        progress: &Progress,
    ) -> io::Result<()> {
        converge(|| {
            source.observe()?;
            self.pass(
                source,
                regular_files(&source.list()?).collect(),
                sink,
                progress,
            )?;
            Batch::send_all([Change::Flush], sink)
        })
        .map(drop)
    }

    /// Sends the last changes and all names. Nothing may write to the directory. The draft can then be committed.
    pub fn finish(
        mut self,
        source: &Source,
        sink: &dyn Sink,
        progress: &Progress,
    ) -> io::Result<()> {
        let listing = source.list()?;
        let is_complete = self.pass(source, regular_files(&listing).collect(), sink, progress)?;
        let version = |entry: &Entry| (entry.id, entry.stamp);
        if !is_complete
            || !source
                .list()?
                .iter()
                .map(version)
                .eq(listing.iter().map(version))
        {
            return Err(foreign_writer());
        }
        Batch::send_all(
            listing
                .into_iter()
                .map(|entry| Change::Add(Box::new(entry))),
            sink,
        )
    }

    /// Makes the draft hold exactly these files. Returns false if one of them disappeared.
    pub(crate) fn pass(
        &mut self,
        source: &Source,
        files: Vec<&Entry>,
        sink: &dyn Sink,
        progress: &Progress,
    ) -> io::Result<bool> {
        let total = total_size(&files);
        let (count, block) = (
            files.len(),
            at_most(SEGMENT, total / MAX_BLOCKS)
                .next_power_of_two()
                .max(MIN_BLOCK),
        );
        let mut previous = std::mem::take(&mut self.files);
        let (mut changed, mut new_bytes) = (Vec::new(), 0);
        for entry in files {
            match previous.remove(&entry.id) {
                Some(sent) if sent.stamp == Some(entry.stamp) => {
                    drop(self.files.insert(entry.id, sent));
                }
                sent => {
                    if sent.is_none()
                        && entry.stamp.size > SEGMENT as u64
                        && let Some(file) = source.open_file(entry)?
                    {
                        new_bytes += file.metadata()?.blocks() * 512;
                    }
                    changed.push((entry, sent));
                }
            }
        }
        Batch::send_all(
            previous
                .into_keys()
                .map(Change::Remove)
                .chain([Change::Reserve(new_bytes)]),
            sink,
        )?;
        progress.start(
            changed
                .iter()
                .fold(0, |sum, (entry, _)| sum.saturating_add(entry.stamp.size)),
        );
        changed.sort_by_key(|(entry, _)| std::cmp::Reverse(entry.stamp.size));

        let (seed, results) = (self.seed, Mutex::new(&mut self.files));
        parallel(changed, |queue| {
            let mut sender = Sender {
                sink,
                progress,
                seed,
                batch: Batch::default(),
                buffer: vec![0; SEGMENT],
            };
            for (entry, sent) in queue {
                if let Some(file) = source.open_file(entry)? {
                    let mut sent = sent.unwrap_or(SentFile {
                        stamp: None,
                        block,
                        segments: BTreeMap::new(),
                    });
                    sender
                        .send_file(entry, &file, &mut sent)
                        .map_err(cannot("copy", entry.path()))?;
                    results.lock().insert(entry.id, sent);
                } else if sent.is_some() {
                    sender.batch.push(Change::Remove(entry.id), sink)?;
                }
            }
            sink.apply(sender.batch)
        })?;
        Ok(self.files.len() == count)
    }
}

impl Sender<'_> {
    fn send_file(&mut self, entry: &Entry, file: &File, sent: &mut SentFile) -> io::Result<()> {
        let size = entry.stamp.size;
        self.batch.push(Change::Resize(entry.id, size), self.sink)?;
        sent.segments.split_off(&size);
        let mut offset = 0;
        while offset < size {
            // A segment that was sent before is read even if it has become a hole.
            if offset == 0 || !sent.segments.contains_key(&offset) {
                let next_sent = sent
                    .segments
                    .range(offset..)
                    .next()
                    .map_or(u64::MAX, |(start, _)| *start);
                offset = next_data(file, offset)?.min(next_sent) / SEGMENT as u64 * SEGMENT as u64;
            }
            if offset < size {
                self.send_segment(entry, file, offset, sent)?;
                offset += SEGMENT as u64;
            }
        }
        sent.stamp = entry.is_settled.then_some(entry.stamp);
        Ok(())
    }

    fn send_segment(
        &mut self,
        entry: &Entry,
        file: &File,
        offset: u64,
        sent: &mut SentFile,
    ) -> io::Result<()> {
        let data = &mut self.buffer[..at_most(SEGMENT, entry.stamp.size - offset)];
        read_padded(file, data, offset)?;
        let hashes = sent.segments.entry(offset).or_default();
        hashes.resize(data.len().div_ceil(sent.block), ZEROS);
        let changed = Vec::from_iter(data.chunks(sent.block).zip(hashes).map(|(block, known)| {
            let hash = if is_zero(block) {
                ZEROS
            } else {
                XxHash3_128::oneshot_with_seed(self.seed, block)
            };
            std::mem::replace(known, hash) != hash
        }));
        let mut start = 0;
        for run in changed.chunk_by(bool::eq) {
            let end = data.len().min(start + run.len() * sent.block);
            if run[0] {
                self.batch.push(
                    Change::Write(entry.id, offset + start as u64, data[start..end].to_vec()),
                    self.sink,
                )?;
            }
            start = end;
        }
        self.progress.advance(data.len())
    }
}

pub(crate) fn foreign_writer() -> io::Error {
    io::Error::other(
        "files changed while no task could write to them; stop any other process on the host that writes to the volume",
    )
}
