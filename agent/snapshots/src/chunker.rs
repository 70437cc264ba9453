//! Splits files into chunks, and stores the new ones.
//!
//! A file keeps the chunks of its previous version that are unchanged in place. Only the gaps between them are cut by content. Database
//! pages offer few cut points, so otherwise one changed page can shift the boundaries of many later chunks.

use std::fs::File;
use std::io;
use std::ops::Range;

use fastcdc::v2020::FastCDC;

use crate::restic::{BlobKind, Id, Repository};
use crate::source::{Entry, at_most, next_data, read_padded};
use crate::work::{Progress, cannot};

const MIN_CHUNK: usize = 256 << 10;
const MAX_CHUNK: usize = 512 << 10;
/// A gap is read twice, so it is stored while it is still in the page cache.
const MAX_GAP: u64 = 64 << 20;

pub(crate) struct Chunker<'a> {
    repository: &'a Repository,
    progress: &'a Progress,
    buffer: Vec<u8>,
    /// A full chunk of zeros, once it is stored.
    hole: Option<Id>,
}

pub(crate) struct OpenFile<'a> {
    pub entry: &'a Entry,
    pub file: &'a File,
    pub is_unchanged: &'a dyn Fn() -> io::Result<bool>,
}

impl OpenFile<'_> {
    fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        read_padded(self.file, buffer, offset).map_err(cannot("read", self.entry.path()))
    }

    fn is_hole(&self, offset: u64, length: usize) -> io::Result<bool> {
        Ok(length == MAX_CHUNK && next_data(self.file, offset)? >= offset + MAX_CHUNK as u64)
    }
}

impl<'a> Chunker<'a> {
    pub(crate) fn new(repository: &'a Repository, progress: &'a Progress) -> Self {
        Self {
            repository,
            progress,
            buffer: vec![0; MAX_CHUNK],
            hole: None,
        }
    }

    /// Returns a file's chunks, or `None` as soon as the file changes.
    pub(crate) fn store(
        &mut self,
        file: &OpenFile<'_>,
        previous: &[Id],
    ) -> io::Result<Option<Vec<Id>>> {
        let (size, mut chunks, mut gap) = (file.entry.stamp.size, Vec::new(), 0..0);
        // The last chunk is cut again, or a growing file would collect small chunks.
        for &chunk in &previous[..previous.len().saturating_sub(1)] {
            let fits = |length: &usize| *length <= at_most(MAX_CHUNK, size - gap.end);
            let Some(length) = self.repository.chunk_length(chunk).filter(fits) else {
                break;
            };
            let end = gap.end + length as u64;
            let is_kept = self.has_chunk_at(file, gap.end, length, chunk)?;
            if !is_kept {
                gap.end = end;
            }
            if is_kept || gap.end - gap.start >= MAX_GAP {
                if !self.store_gap(file, gap, &mut chunks)? {
                    return Ok(None);
                }
                gap = end..end;
            }
            if is_kept {
                chunks.push(chunk);
                self.progress.advance(length)?;
            }
        }
        Ok(self
            .store_gap(file, gap.start..size, &mut chunks)?
            .then_some(chunks))
    }

    fn has_chunk_at(
        &mut self,
        file: &OpenFile<'_>,
        offset: u64,
        length: usize,
        chunk: Id,
    ) -> io::Result<bool> {
        // A hole is cheaper to store again than to read.
        if file.is_hole(offset, length)? {
            return Ok(false);
        }
        file.read(&mut self.buffer[..length], offset)?;
        Ok(Id::hash(&self.buffer[..length]) == chunk)
    }

    /// Appends the chunks of a range. Returns false if the file has changed, even if the range is empty.
    fn store_gap(
        &mut self,
        file: &OpenFile<'_>,
        gap: Range<u64>,
        chunks: &mut Vec<Id>,
    ) -> io::Result<bool> {
        let (mut offset, mut buffered) = (gap.start, 0);
        while (file.is_unchanged)()? {
            let window = at_most(MAX_CHUNK, gap.end - offset);
            if window == 0 {
                return Ok(true);
            }
            let (chunk, length) = if file.is_hole(offset, window)? {
                (self.store_hole()?, window)
            } else {
                let data = &mut self.buffer[..window];
                file.read(&mut data[buffered..], offset + buffered as u64)?;
                let (_, length) =
                    FastCDC::new(data, MIN_CHUNK, MIN_CHUNK, MAX_CHUNK).cut(0, window);
                (
                    self.repository.add_blob(BlobKind::Data, &data[..length])?,
                    length,
                )
            };
            chunks.push(chunk);
            self.buffer.copy_within(length..window, 0);
            (offset, buffered) = (offset + length as u64, window - length);
            self.progress.advance(length)?;
        }
        Ok(false)
    }

    fn store_hole(&mut self) -> io::Result<Id> {
        if let Some(chunk) = self.hole {
            return Ok(chunk);
        }
        self.buffer.fill(0);
        Ok(*self
            .hole
            .insert(self.repository.add_blob(BlobKind::Data, &self.buffer)?))
    }
}
