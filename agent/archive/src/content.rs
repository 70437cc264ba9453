//! The content of a regular file in an archive. Sparse files use GNU tar's format.

use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, Read, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use tar::{Entry, EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

const CHUNK: usize = 32 << 10;

/// The unit of `st_blocks`, and the alignment that tar requires of regions.
const BLOCK: u64 = 512;
/// Bounds the memory for a file's map of holes.
const MAX_REGIONS: usize = 16_384;
static ZERO_PAGE: [u8; 4096] = [0; 4096];

/// Reads exactly the bytes that the header announces, even if the file grows or shrinks.
pub(super) struct Content<'a> {
    file: &'a File,
    size: u64,
    /// The unread ranges that hold data. None is empty.
    regions: VecDeque<Range<u64>>,
    /// The file has too many holes, so the last region includes some.
    pub(super) fills_holes: bool,
    /// The file ended early, and zeros replaced the rest.
    pub(super) padded: bool,
}

impl<'a> Content<'a> {
    pub(super) fn new(file: &'a File, metadata: &Metadata) -> io::Result<Self> {
        let size = metadata.len();
        let has_holes = metadata.blocks().saturating_mul(BLOCK) < size;
        let (mut regions, mut fills_holes, mut offset) = (VecDeque::new(), false, 0);
        while offset < size {
            let region = if !has_holes {
                offset..size
            } else if regions.len() == MAX_REGIONS {
                fills_holes = next_region(file, offset, size)?.is_some();
                if !fills_holes {
                    break;
                }
                offset..size
            } else if let Some(region) = next_region(file, offset, size)? {
                region
            } else {
                break;
            };
            offset = region.end;
            regions.push_back(region);
        }
        Ok(Self {
            file,
            size,
            regions,
            fills_holes,
            padded: false,
        })
    }

    /// Sets the size and the map of holes in a GNU header. Returns the rest of the map, which must precede the data.
    pub(super) fn describe(&self, header: &mut Header) -> Vec<u8> {
        let lengths = self.regions.iter().map(|region| region.end - region.start);
        let stored: u64 = lengths.sum();
        header.set_size(stored);
        let mut rest = Vec::new();
        if stored == self.size {
            return rest;
        }
        header.set_entry_type(EntryType::GNUSparse);
        // An empty region marks the end of the file.
        let mut map = self.regions.clone();
        map.push_back(self.size..self.size);
        let gnu = header.as_gnu_mut().expect("the packer writes GNU headers");
        gnu.set_real_size(self.size);
        fill(&mut gnu.sparse, &mut map);
        gnu.set_is_extended(!map.is_empty());
        while !map.is_empty() {
            let mut extension = GnuExtSparseHeader::new();
            fill(extension.sparse_mut(), &mut map);
            extension.set_is_extended(!map.is_empty());
            rest.extend_from_slice(extension.as_bytes());
        }
        rest
    }
}

impl Read for Content<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(region) = self.regions.front_mut() else {
            return Ok(0);
        };
        let left = usize::try_from(region.end - region.start).unwrap_or(usize::MAX);
        let wanted = left.min(buffer.len());
        let mut read = self.file.read_at(&mut buffer[..wanted], region.start)?;
        if read == 0 && wanted > 0 {
            buffer[..wanted].fill(0);
            read = wanted;
            self.padded = true;
        }
        region.start += read as u64;
        if region.start == region.end {
            self.regions.pop_front();
        }
        Ok(read)
    }
}

fn fill(slots: &mut [GnuSparseHeader], map: &mut VecDeque<Range<u64>>) {
    for slot in slots {
        let Some(region) = map.pop_front() else {
            return;
        };
        slot.set_offset(region.start);
        slot.set_length(region.end - region.start);
    }
}

/// Returns the first range of data at or after `offset`, which must be a multiple of [`BLOCK`].
fn next_region(file: &File, offset: u64, size: u64) -> io::Result<Option<Range<u64>>> {
    let start = match lseek(file, offset.cast_signed(), Whence::SeekData) {
        Ok(start) => start.cast_unsigned(),
        Err(Errno::ENXIO) => return Ok(None),
        // The file system cannot report holes.
        Err(Errno::EINVAL | Errno::EOPNOTSUPP) => return Ok(Some(offset..size)),
        Err(errno) => return Err(errno.into()),
    };
    if start >= size {
        return Ok(None);
    }
    let end = match lseek(file, start.cast_signed(), Whence::SeekHole) {
        Ok(end) => end.cast_unsigned(),
        // The file has shrunk.
        Err(Errno::ENXIO) => size,
        Err(errno) => return Err(errno.into()),
    };
    let start = (start - start % BLOCK).max(offset);
    let end = end.max(start + 1).next_multiple_of(BLOCK).min(size);
    Ok(Some(start..end))
}

/// Writes an entry's content to an empty file, and recreates the holes of a sparse file.
///
/// # Errors
/// Fails when the file cannot be written, or the archive ends within the entry.
pub fn extract_content(entry: &mut Entry<'_, impl Read>, file: &mut File) -> io::Result<()> {
    let sparse = entry.header().entry_type().is_gnu_sparse() && file.metadata()?.is_file();
    let written = if sparse {
        write_sparse(entry, file)?
    } else {
        io::copy(entry, file)?
    };
    if written != entry.size() {
        return Err(io::Error::other("the archive ends within this file"));
    }
    Ok(())
}

fn write_sparse(content: &mut impl Read, file: &mut File) -> io::Result<u64> {
    let (mut buffer, mut size) = (vec![0_u8; CHUNK], 0_u64);
    loop {
        let read = content.read(&mut buffer)?;
        if read == 0 {
            file.set_len(size)?;
            return Ok(size);
        }
        for page in buffer[..read].chunks(ZERO_PAGE.len()) {
            if page != &ZERO_PAGE[..page.len()] {
                file.seek(SeekFrom::Start(size))?;
                file.write_all(page)?;
            }
            size += page.len() as u64;
        }
    }
}
