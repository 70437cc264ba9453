//! Consecutive blocks of one log, which are archived and deleted together.
//!
//! ```text
//! OFFSET.blocks       the compressed blocks, unless they are archived
//! OFFSET.filters      their Bloom filters
//! OFFSET.index        a record of nine little-endian u64 for each block; the last is a CRC-32
//! OFFSET.archived     the location of the blocks in a bucket
//! ```
//!
//! The index is written last. A restarted server appends to a new segment, so nothing needs repair after a crash.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _};
use std::ops::{Range, RangeInclusive};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use tracing::warn;

use super::{Object, Span, Stored, remove_file};
use crate::Block;
use crate::index::{self, Probe};

pub(super) const INDEX: &str = "index";
pub(super) const BLOCKS: &str = "blocks";
pub(super) const ARCHIVED: &str = "archived";
const FILTERS: &str = "filters";
const RECORD_BYTES: usize = 72;
/// The filter adds at most a sixth to the size of a block.
const BLOCK_TO_FILTER: usize = 6;

#[derive(Debug, Clone)]
pub(super) struct Segment {
    /// Without an extension.
    pub(super) path: PathBuf,
    pub(super) extent: Span,
    pub(super) is_open: bool,
    pub(super) archived: Option<Object>,
    records: Vec<Record>,
}

#[derive(Debug, Clone, Copy)]
struct Record {
    span: Span,
    block_end: u64,
    filter_end: u64,
}

impl Record {
    fn encode(&self) -> Vec<u8> {
        let Span {
            begin,
            end,
            oldest,
            newest,
            lines,
            written_at,
        } = self.span;
        let [oldest, newest, written_at] = [oldest, newest, written_at].map(i64::cast_unsigned);
        let mut bytes = [
            begin,
            end,
            oldest,
            newest,
            lines,
            written_at,
            self.block_end,
            self.filter_end,
        ]
        .map(u64::to_le_bytes)
        .concat();
        bytes.extend(u64::from(crc32fast::hash(&bytes)).to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let words: [[u8; 8]; 9] = bytes.as_chunks().0.try_into().ok()?;
        let [
            begin,
            end,
            oldest,
            newest,
            lines,
            written_at,
            block_end,
            filter_end,
            crc,
        ] = words.map(u64::from_le_bytes);
        let [oldest, newest, written_at] = [oldest, newest, written_at].map(u64::cast_signed);
        let span = Span {
            begin,
            end,
            oldest,
            newest,
            lines,
            written_at,
        };
        (crc == u64::from(crc32fast::hash(&bytes[..RECORD_BYTES - 8]))).then_some(Self {
            span,
            block_end,
            filter_end,
        })
    }
}

impl Segment {
    pub(super) fn new(path: PathBuf, begin: u64) -> Self {
        Self {
            path,
            extent: Span::empty(begin),
            is_open: true,
            archived: None,
            records: Vec::new(),
        }
    }

    /// Returns `None` if no block is complete.
    pub(super) fn open(path: PathBuf) -> io::Result<Option<Self>> {
        let length = fs::metadata(path.with_extension(BLOCKS))
            .map(|metadata| metadata.len())
            .ok();
        let archived = Object::read(&path.with_extension(ARCHIVED)).filter(|_| length.is_none());
        let index = fs::read(path.with_extension(INDEX))?;
        let records = index.chunks(RECORD_BYTES).map_while(Record::decode);
        let records = Vec::from_iter(
            records.take_while(|record| archived.is_some() || Some(record.block_end) <= length),
        );
        if records.len() * RECORD_BYTES < index.len() {
            warn!(path = %path.display(), "the end of a log segment is damaged");
        }
        let extent = records.iter().map(|record| record.span).reduce(Span::join);
        Ok(extent.map(|extent| Self {
            path,
            extent,
            is_open: false,
            archived,
            records,
        }))
    }

    pub(super) fn append(&mut self, span: Span, block: &Block, syncs: bool) -> io::Result<()> {
        let compressed = block.compress()?;
        let filter = index::build(&block.text, compressed.len() / BLOCK_TO_FILTER);
        let (block_start, filter_start) = self.starts(self.records.len());
        let record = Record {
            span,
            block_end: block_start + compressed.len() as u64,
            filter_end: filter_start + filter.len() as u64,
        };
        for (extension, offset, bytes) in [
            (BLOCKS, block_start, compressed),
            (FILTERS, filter_start, filter),
            (INDEX, self.index_bytes(), record.encode()),
        ] {
            let file = write_at(&self.path.with_extension(extension), offset, &bytes)?;
            // Without its filter, a block is only slower to search.
            if syncs && extension != FILTERS {
                file.sync_data()?;
            }
        }
        self.records.push(record);
        self.extent = self.extent.join(span);
        Ok(())
    }

    pub(super) fn read(&self, offset: u64) -> Option<io::Result<Stored>> {
        let index = self
            .records
            .partition_point(|record| record.span.end <= offset);
        let record = self.records.get(index)?;
        let offsets = record.span.begin..record.span.end;
        let bytes = self.starts(index).0..record.block_end;
        Some(match self.archived.clone() {
            Some(object) => Ok(Stored::Archived {
                offsets,
                object,
                bytes,
            }),
            None => read_range(&self.path.with_extension(BLOCKS), bytes)
                .map(|bytes| Stored::Compressed { offsets, bytes }),
        })
    }

    /// A filter that cannot be read excludes nothing.
    pub(super) fn candidates(&self, times: &RangeInclusive<i64>, probe: &Probe) -> Vec<Span> {
        let filters =
            std::cell::LazyCell::new(|| File::open(self.path.with_extension(FILTERS)).ok());
        let byte_at = |offset| {
            let mut byte = [0];
            filters
                .as_ref()
                .and_then(|file| file.read_exact_at(&mut byte, offset).ok())
                .map_or(u8::MAX, |()| byte[0])
        };
        let passing = self.records.iter().enumerate().filter(|(index, record)| {
            let (_, start) = self.starts(*index);
            record.span.overlaps(times)
                && probe.may_match(record.filter_end - start, &mut |offset| {
                    byte_at(start + offset)
                })
        });
        passing.map(|(_, record)| record.span).collect()
    }

    pub(super) fn block_bytes(&self) -> u64 {
        self.starts(self.records.len()).0
    }

    pub(super) fn local_bytes(&self) -> u64 {
        let (blocks, filters) = self.starts(self.records.len());
        self.index_bytes() + filters + if self.archived.is_some() { 0 } else { blocks }
    }

    pub(super) fn remove(&self, root: &Path) {
        if let Some(object) = &self.archived {
            object.delete_later(root);
        }
        for extension in [BLOCKS, FILTERS, ARCHIVED, INDEX] {
            remove_file(&self.path.with_extension(extension));
        }
    }

    fn index_bytes(&self) -> u64 {
        (self.records.len() * RECORD_BYTES) as u64
    }

    /// Returns where a block and its filter start in their files.
    fn starts(&self, index: usize) -> (u64, u64) {
        self.records[..index]
            .last()
            .map_or((0, 0), |previous| (previous.block_end, previous.filter_end))
    }
}

/// Writes at `offset`, discarding any trailing bytes left by a failed write.
pub(super) fn write_at(path: &Path, offset: u64, bytes: &[u8]) -> io::Result<File> {
    let file = File::options()
        .create(true)
        .write(true)
        .truncate(false)
        .open(path)?;
    if file.metadata()?.len() > offset {
        file.set_len(offset)?;
    }
    file.write_all_at(bytes, offset)?;
    Ok(file)
}

pub(super) fn read_range(path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
    let (mut file, length) = (File::open(path)?, range.end - range.start);
    let mut bytes = Vec::with_capacity(usize::try_from(length).map_err(io::Error::other)?);
    file.seek(io::SeekFrom::Start(range.start))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}
