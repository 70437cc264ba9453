//! The files of a container's log: `log`, `log.1`, and older files that a reader still needs.
//!
//! Each file starts with the line `# OFFSET LINES`, which gives its place in the whole log. Positions therefore survive a copy to
//! another disk, and the lines of a deleted file can be counted. The files of a container that version 0.2.0 started have no headers.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// Followed by the offset at which the file ends.
const PREFIX: &str = "spool.";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Header {
    /// The bytes before this file, including headers.
    pub offset: u64,
    /// The lines before this file, without headers.
    pub lines: u64,
}

impl Header {
    pub fn encode(self) -> String {
        format!("# {} {}\n", self.offset, self.lines)
    }

    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let line = bytes
            .strip_prefix(b"# ")?
            .split(|byte| *byte == b'\n')
            .next()?;
        let (offset, lines) = str::from_utf8(line).ok()?.split_once(' ')?;
        Some(Self {
            offset: offset.parse().ok()?,
            lines: lines.parse().ok()?,
        })
    }

    pub fn read(file: &File) -> io::Result<Option<Self>> {
        let mut bytes = [0; 48];
        let length = file.read_at(&mut bytes, 0)?;
        Ok(Self::parse(&bytes[..length]))
    }
}

pub fn count_lines(bytes: &[u8]) -> u64 {
    // The compiler vectorises a sum that fits in one byte.
    let count = |chunk: &[u8]| {
        chunk
            .iter()
            .fold(0_u8, |sum, byte| sum.wrapping_add((*byte == b'\n').into()))
    };
    bytes
        .chunks(128)
        .map(|chunk| u64::from(count(chunk)))
        .sum::<u64>()
        .saturating_sub(bytes.starts_with(b"#").into())
}

/// The servers count these notices by their second word.
pub fn dropped_notice(timestamp: i64, lines: u64, reason: &str) -> String {
    format!("{timestamp} dropped [roadstead] {lines} lines were dropped because {reason}\n")
}

pub fn path(directory: &Path, end: u64) -> PathBuf {
    directory.join(format!("{PREFIX}{end}"))
}

/// Returns the end offsets of the older files, in order.
pub fn list(directory: &Path) -> Vec<u64> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut ends = Vec::from_iter(entries.filter_map(|entry| {
        entry
            .file_name()
            .to_str()?
            .strip_prefix(PREFIX)?
            .parse()
            .ok()
    }));
    ends.sort_unstable();
    ends
}

/// Deletes the older files that end at or before `offset`.
pub fn trim(directory: &Path, offset: u64) {
    for end in list(directory).into_iter().filter(|end| *end <= offset) {
        // The logger and the agent both do this.
        drop(fs::remove_file(path(directory, end)));
    }
}
