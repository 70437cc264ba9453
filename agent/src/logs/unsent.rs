//! A reader's place in a container's log. The servers and each forwarding destination have their own.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

use super::spool::{self, Header};
use super::{FILE, Line, OLD_FILE, open};

/// The name of the servers' position. Those of other readers start with it.
pub(crate) const SERVERS: &str = "sent";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The file that was read last, and the offset in it. Only logs without headers need these.
    file: Identity,
    offset: u64,
    /// The offset in the whole log.
    pub(crate) total: u64,
    #[serde(default)]
    lines: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    inode: u64,
    /// In milliseconds since the epoch, where the file system knows it.
    created_at: u64,
    /// The timestamp of the first line. Unlike the inode, it survives a copy.
    #[serde(default)]
    first_line_at: Option<i64>,
}

struct LogFile {
    file: File,
    length: u64,
    header: Option<Header>,
    identity: Identity,
}

impl LogFile {
    fn open(path: &Path) -> io::Result<Option<Self>> {
        let Some(file) = open(path)? else {
            return Ok(None);
        };
        let (metadata, head) = (file.metadata()?, read(&file, 0, 96)?);
        let created = metadata
            .created()
            .ok()
            .and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let identity = Identity {
            inode: metadata.ino(),
            created_at: created.map_or(0, |since| since.as_millis().try_into().unwrap_or(0)),
            first_line_at: head
                .split(|byte| *byte == b'\n')
                .find_map(Line::parse)
                .map(|line| line.timestamp),
        };
        Ok(Some(Self {
            file,
            length: metadata.len(),
            header: Header::parse(&head),
            identity,
        }))
    }
}

/// Whole lines of a log.
#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) begin: u64,
    pub(crate) lines: Vec<u8>,
    /// The number of lines that were deleted before this reader reached them. The chunk then starts with a notice.
    pub(crate) dropped: u64,
    pub(crate) next: Position,
}

impl Position {
    /// Returns the start of the log if the reader has no stored position.
    pub(crate) fn load(directory: &Path, reader: &str) -> Self {
        let bytes = fs::read(directory.join(format!("{reader}.json"))).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    /// Stores the position, and deletes the files that no reader needs any more. It does nothing if the task has been forgotten.
    pub(crate) fn keep(&self, directory: &Path, reader: &str) -> io::Result<()> {
        let draft = directory.join(format!("{reader}.new"));
        match fs::write(&draft, serde_json::to_vec(self)?)
            .and_then(|()| fs::rename(&draft, draft.with_extension("json")))
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            result => result?,
        }
        if !spool::list(directory).is_empty() {
            let offsets = readers(directory)
                .into_iter()
                .map(|reader| Self::load(directory, &reader).total);
            spool::trim(
                directory,
                offsets.fold(Self::load(directory, SERVERS).total, u64::min),
            );
        }
        Ok(())
    }

    /// Returns the next lines, up to `max` bytes.
    pub(crate) fn next(&self, directory: &Path, max: usize) -> io::Result<Option<Chunk>> {
        for (start, file) in self.files(directory)? {
            let offset = self.total.saturating_sub(start);
            let mut lines = read(
                &file.file,
                offset,
                file.length.saturating_sub(offset).min(max as u64),
            )?;
            let is_cut = lines.len() == max;
            lines.truncate(memchr::memrchr(b'\n', &lines).map_or(0, |last| last + 1));
            let (count, length) = (spool::count_lines(&lines), lines.len() as u64);
            if count == 0 {
                // A line that needs more room must not be overtaken by the next file.
                if is_cut {
                    break;
                }
                continue;
            }
            let before = file
                .header
                .filter(|_| offset == 0)
                .map_or(self.lines, |header| header.lines);
            let next = Self {
                file: file.identity,
                offset: offset + length,
                total: start + offset + length,
                lines: before + count,
            };
            let dropped = if start > self.total {
                before.saturating_sub(self.lines)
            } else {
                0
            };
            let notice = spool::dropped_notice(
                file.identity.first_line_at.unwrap_or(0),
                dropped,
                "they could not be delivered in time",
            );
            // The notice takes the last offsets of the gap.
            if dropped > 0 && start - self.total >= notice.len() as u64 {
                lines.splice(..0, notice.bytes());
            }
            return Ok(Some(Chunk {
                begin: next.total - lines.len() as u64,
                lines,
                dropped,
                next,
            }));
        }
        Ok(None)
    }

    /// Returns the files from this position on, each with its offset in the whole log.
    fn files(&self, directory: &Path) -> io::Result<Vec<(u64, LogFile)>> {
        let mut files = Vec::<LogFile>::new();
        let spooled = std::iter::once_with(|| {
            spool::list(directory)
                .into_iter()
                .filter(|end| *end > self.total)
                .take(1)
        })
        .flatten();
        // Newest first, so that a rotation in between cannot hide a file. Of the spool, only the next file matters.
        for path in [FILE, OLD_FILE]
            .map(|name| directory.join(name))
            .into_iter()
            .chain(spooled.map(|end| spool::path(directory, end)))
        {
            files.extend(LogFile::open(&path)?);
            if files
                .last()
                .and_then(|file| file.header)
                .is_some_and(|header| header.offset <= self.total)
            {
                break;
            }
        }
        files.dedup_by_key(|file| file.identity);
        files.reverse();
        files.sort_by_key(|file| file.header.map(|header| header.offset));
        let known = self.find_without_header(&files);
        let mut next = self.total.saturating_sub(known.map_or(0, |_| self.offset));
        let placed = files.into_iter().skip(known.unwrap_or(0)).map(|file| {
            let start = file.header.map_or(next, |header| header.offset);
            next = start + file.length;
            (start, file)
        });
        Ok(placed.collect())
    }

    fn find_without_header(&self, files: &[LogFile]) -> Option<usize> {
        let find = |is_it: &dyn Fn(&LogFile) -> bool| {
            files
                .iter()
                .rposition(|file| file.header.is_none() && is_it(file))
        };
        if self.file.first_line_at.is_some() {
            return find(&|file| file.identity.first_line_at == self.file.first_line_at);
        }
        // Version 0.2.0 stored only the inode. After a copy, the file is the one in which a line ends at the offset.
        let ends_line = |file: &LogFile| {
            self.offset > 0 && read(&file.file, self.offset - 1, 1).is_ok_and(|byte| byte == b"\n")
        };
        find(&|file| {
            Identity {
                first_line_at: None,
                ..file.identity
            } == self.file
        })
        .or_else(|| find(&ends_line))
    }
}

/// Returns the readers that have a stored position.
pub(crate) fn readers(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| {
        Some(
            entry
                .file_name()
                .to_str()?
                .strip_suffix(".json")?
                .to_owned(),
        )
    });
    names.filter(|name| name.starts_with(SERVERS)).collect()
}

fn read(mut file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or(0));
    file.seek(SeekFrom::Start(offset))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use roadstead_logger::Writer;

    /// Reads to the end, and returns the first two words of each line.
    fn drain(directory: &Path, reader: &str) -> Vec<String> {
        let mut texts = Vec::new();
        while let Some(chunk) = Position::load(directory, reader)
            .next(directory, 300)
            .unwrap()
        {
            assert!(chunk.begin >= Position::load(directory, reader).total);
            chunk.next.keep(directory, reader).unwrap();
            let lines = chunk
                .lines
                .split(|byte| *byte == b'\n')
                .filter_map(Line::parse);
            texts.extend(
                lines.map(|line| Vec::from_iter(line.text.split_whitespace().take(2)).join(" ")),
            );
        }
        texts
    }

    fn copy(from: &Path) -> tempfile::TempDir {
        let to = tempfile::tempdir().unwrap();
        for entry in fs::read_dir(from).unwrap().flatten() {
            fs::copy(entry.path(), to.path().join(entry.file_name())).unwrap();
        }
        to
    }

    /// Writes four files of one line each, of which the first two are in the spool.
    fn spooled() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        let mut offset = 0;
        for (lines, text) in (0..).zip(["a", "b", "c", "d"]) {
            let content = Header { offset, lines }.encode() + &format!("1 stdout {text:99}\n");
            offset += content.len() as u64;
            let path = match text {
                "c" => folder.path().join(OLD_FILE),
                "d" => folder.path().join(FILE),
                _ => spool::path(folder.path(), offset),
            };
            fs::write(path, content).unwrap();
        }
        folder
    }

    #[test]
    fn the_spool_waits_for_the_slowest_reader_and_deleted_lines_are_counted() {
        let folder = spooled();
        let directory = folder.path();
        Position::default().keep(directory, "sent-slow").unwrap();
        assert_eq!(drain(directory, SERVERS), ["a", "b", "c", "d"]);
        assert_eq!(drain(directory, "sent-slow"), ["a", "b", "c", "d"]);
        assert!(spool::list(directory).is_empty());
        assert_eq!(drain(directory, "sent-late"), ["[roadstead] 2", "c", "d"]);
    }

    #[test]
    fn no_line_is_sent_again_from_a_copy_of_the_directory() {
        for (first, position) in [
            ("# 0 0\n1 stdout a\n", None),
            ("1 stdout a\n", None),
            (
                "1 stdout a\n",
                Some(r#"{"file":{"inode":1,"created_at":1},"offset":11,"total":900}"#),
            ),
        ] {
            let folder = tempfile::tempdir().unwrap();
            fs::write(folder.path().join(FILE), first).unwrap();
            assert_eq!(drain(folder.path(), SERVERS), ["a"]);
            if let Some(position) = position {
                fs::write(folder.path().join("sent.json"), position).unwrap();
            }
            let copy = copy(folder.path());
            let mut writer = Writer::open(copy.path()).unwrap();
            writer.write(b"2 stdout b\n", 2);
            writer.rotate().unwrap();
            writer.write(b"3 stdout cc\n", 3);
            assert_eq!(drain(copy.path(), SERVERS), ["b", "cc"], "{first}");
        }
    }

    #[test]
    fn a_line_that_does_not_fit_is_not_skipped_and_a_damaged_position_starts_over() {
        let folder = spooled();
        fs::write(folder.path().join("sent.json"), "{").unwrap();
        let position = Position::load(folder.path(), SERVERS);
        assert!(position.next(folder.path(), 20).unwrap().is_none());
        assert_eq!(position.next(folder.path(), 300).unwrap().unwrap().begin, 0);
    }
}
