//! Reads container logs. `logger` installs the program that writes them, and `forwarding` and `firelens` send them to other systems.
//!
//! Files are read in batches, so memory use is bounded even with a large log or a slow client. Followers poll a few
//! times per second, and finish reading a rotated file before moving to the new one.

pub(crate) mod activity;
pub(crate) mod firelens;
pub(crate) mod forwarding;
pub(crate) mod logger;
pub(crate) mod unsent;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Seek as _, SeekFrom, Take};
use std::os::unix::fs::{FileExt as _, MetadataExt};
use std::path::{Path, PathBuf};

pub(crate) use roadstead_client::proto::container_log::{Line, Stream};
use roadstead_logger::spool::{self, Header};
pub(crate) use roadstead_logger::{FILE, OLD_FILE};

use crate::file::if_exists;
pub(crate) use unsent::Position;

const BATCH: usize = 256;
/// The search for the last lines reads backwards in blocks of this size.
const BLOCK: usize = 64 << 10;

/// A position in a container's log.
#[derive(Debug)]
pub(crate) struct Reader {
    directory: PathBuf,
    /// The files that are left to read, the current one last.
    files: Vec<BufReader<Take<File>>>,
    /// The current file's inode, used to detect rotation.
    inode: Option<u64>,
    /// A line that was not complete yet.
    partial: Vec<u8>,
    /// Whether to read lines that are written after the log was opened.
    follow: bool,
    /// The offset in the whole log, if the files have headers.
    offset: Option<u64>,
    /// The offset at which the files start and the lines that the tail still lacks, if the request reaches back further.
    pub(crate) history: Option<(u64, usize)>,
}

impl Reader {
    /// Opens the log in a directory at its beginning, or before its last `tail` lines unless 0.
    ///
    /// Without `follow`, the reader stops at the log's current end, however fast the container writes.
    pub(crate) fn open(directory: &Path, tail: usize, follow: bool) -> io::Result<Self> {
        let mut reader = Self {
            directory: directory.to_owned(),
            files: Vec::new(),
            inode: None,
            partial: Vec::new(),
            follow,
            offset: None,
            history: None,
        };
        let mut wanted = tail;
        // Newest first, so that a rotation in between shows one file twice instead of hiding one.
        for name in [FILE, OLD_FILE] {
            let Some(mut file) = open(&directory.join(name))? else {
                continue;
            };
            let metadata = file.metadata()?;
            if reader.inode == Some(metadata.ino()) {
                continue;
            }
            reader.inode = reader.inode.or(Some(metadata.ino()));
            let start = match tail {
                0 => None,
                _ => find_tail(&file, metadata.len(), &mut wanted)?,
            };
            let offset = file.seek(SeekFrom::Start(start.unwrap_or(0)))?;
            let header = Header::read(&file)?;
            // The header was counted as a line.
            wanted += usize::from(tail > 0 && header.is_some());
            reader.offset = header.map(|header| header.offset + offset);
            reader.history = header
                .filter(|_| start.is_none())
                .map(|header| (header.offset, wanted));
            let limit = if follow {
                u64::MAX
            } else {
                metadata.len() - offset
            };
            reader.files.insert(0, BufReader::new(file.take(limit)));
            if start.is_some() {
                break;
            }
        }
        Ok(reader)
    }

    /// Returns up to one batch of lines. Empty if no new lines are available.
    pub(crate) fn batch(&mut self) -> io::Result<Vec<Line>> {
        let mut lines = Vec::new();
        while lines.len() < BATCH {
            let Some(file) = self.files.first_mut() else {
                if self.follow_rotation()? {
                    continue;
                }
                break;
            };
            let length = file.read_until(b'\n', &mut self.partial)?;
            if self.partial.ends_with(b"\n") {
                lines.extend(self.complete_line());
                self.partial.clear();
            } else if length == 0 {
                if self.files.len() > 1 {
                    self.files.remove(0);
                    self.partial.clear();
                } else if !self.follow_rotation()? {
                    break;
                }
            }
        }
        Ok(lines)
    }

    /// Returns a notice in the place of a header if a follower has missed a whole file.
    fn complete_line(&mut self) -> Option<Line> {
        let start = Header::parse(&self.partial)
            .map(|header| header.offset)
            .or(self.offset);
        let skipped = start
            .zip(self.offset)
            .map_or(0, |(start, expected)| start.saturating_sub(expected));
        self.offset = start.map(|start| start + self.partial.len() as u64);
        if skipped == 0 {
            return Line::parse(&self.partial);
        }
        let text = format!(
            "[roadstead] skipped {skipped} bytes to keep up with the container; `ctl logs` without --follow shows them"
        );
        Some(Line {
            timestamp: roadstead_logger::now(),
            stream: Stream::Stderr,
            text,
        })
    }

    /// Queues the new current file if the log has been rotated.
    fn follow_rotation(&mut self) -> io::Result<bool> {
        if !self.follow {
            return Ok(false);
        }
        let Some(file) = open(&self.directory.join(FILE))? else {
            return Ok(false);
        };
        let inode = Some(file.metadata()?.ino());
        if inode == self.inode {
            return Ok(false);
        }
        self.inode = inode;
        self.files.push(BufReader::new(file.take(u64::MAX)));
        Ok(true)
    }
}

/// Returns the offset of the last `wanted` whole lines before `end`. If the file has no more lines than that, returns `None` and
/// subtracts its lines from `wanted`.
fn find_tail(file: &File, mut end: u64, wanted: &mut usize) -> io::Result<Option<u64>> {
    let mut buffer = vec![0_u8; BLOCK];
    while end > 0 {
        let length = usize::try_from(end).map_or(BLOCK, |end| end.min(BLOCK));
        end -= length as u64;
        file.read_exact_at(&mut buffer[..length], end)?;
        let mut block = &buffer[..length];
        while let Some(newline) = block.iter().rposition(|byte| *byte == b'\n') {
            if *wanted == 0 {
                return Ok(Some(end + newline as u64 + 1));
            }
            *wanted -= 1;
            block = &block[..newline];
        }
    }
    Ok(None)
}

/// Reads or writes log files on another thread.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    roadstead_client::spawn_blocking(work).await?
}

fn open(path: &Path) -> io::Result<Option<File>> {
    if_exists(File::open(path))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use std::io::Write;

    fn texts(lines: &[Line]) -> Vec<&str> {
        lines.iter().map(|line| line.text.as_str()).collect()
    }

    fn append(directory: &Path, name: &str, text: &str) {
        let path = directory.join(name);
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(path)
            .unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }

    #[test]
    fn the_tail_includes_the_rotated_file() {
        let directory = tempfile::tempdir().unwrap();
        append(directory.path(), OLD_FILE, "1 stdout a\n2 stdout b\n");
        append(directory.path(), FILE, "3 stderr c\n");
        let mut all = Reader::open(directory.path(), 0, false).unwrap();
        assert_eq!(texts(&all.batch().unwrap()), ["a", "b", "c"]);
        let mut tail = Reader::open(directory.path(), 2, false).unwrap();
        assert_eq!(texts(&tail.batch().unwrap()), ["b", "c"]);
    }

    #[test]
    fn a_reader_says_how_much_of_the_tail_only_the_servers_have() {
        let directory = tempfile::tempdir().unwrap();
        append(directory.path(), OLD_FILE, "# 100 9\n1 stdout a\n");
        append(directory.path(), FILE, "# 119 10\n2 stdout b\n");
        for (tail, expected, history) in [
            (1, "b", None),
            (2, "ab", None),
            (5, "ab", Some((100, 3))),
            (0, "ab", Some((100, 0))),
        ] {
            let mut reader = Reader::open(directory.path(), tail, false).unwrap();
            assert_eq!(
                (
                    texts(&reader.batch().unwrap()).concat().as_str(),
                    reader.history
                ),
                (expected, history)
            );
        }
    }

    #[test]
    fn a_follower_gets_whole_lines_across_a_rotation() {
        let directory = tempfile::tempdir().unwrap();
        let mut reader = Reader::open(directory.path(), 0, true).unwrap();
        assert!(reader.batch().unwrap().is_empty());
        append(directory.path(), FILE, "1 stdout a\n2 stdo");
        assert_eq!(texts(&reader.batch().unwrap()), ["a"]);
        append(directory.path(), FILE, "ut b\n3 stdout c\n");
        fs::rename(directory.path().join(FILE), directory.path().join(OLD_FILE)).unwrap();
        append(directory.path(), FILE, "4 stdout d\n");
        assert_eq!(texts(&reader.batch().unwrap()), ["b", "c", "d"]);
    }

    #[test]
    fn only_a_follower_reads_past_the_end_that_the_log_had() {
        let directory = tempfile::tempdir().unwrap();
        append(directory.path(), FILE, "1 stdout a\n2 stdout b\n3 stdo");
        let reader = |tail, follow| Reader::open(directory.path(), tail, follow).unwrap();
        let (mut all, mut tail, mut follower) =
            (reader(0, false), reader(1, false), reader(1, true));
        append(directory.path(), FILE, "ut c\n");
        fs::rename(directory.path().join(FILE), directory.path().join(OLD_FILE)).unwrap();
        append(directory.path(), FILE, "4 stdout d\n");
        assert_eq!(texts(&all.batch().unwrap()), ["a", "b"]);
        assert_eq!(texts(&tail.batch().unwrap()), ["b"]);
        assert!(tail.batch().unwrap().is_empty());
        assert_eq!(texts(&follower.batch().unwrap()), ["b", "c", "d"]);
    }

    #[test]
    fn the_tail_can_span_several_blocks() {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("1 stdout {}\n", "x".repeat(1000));
        append(directory.path(), FILE, &line.repeat(200));
        for (tail, expected) in [(1, 1), (150, 150), (200, 200), (201, 200)] {
            let mut reader = Reader::open(directory.path(), tail, false).unwrap();
            assert_eq!(reader.batch().unwrap().len(), expected);
        }
    }

    #[test]
    fn a_line_reads_back_as_it_was_written() {
        let line = Line::parse(b"12 stderr two words \n").unwrap();
        assert_eq!((line.timestamp, line.stream), (12, Stream::Stderr));
        assert_eq!(line.text, "two words ");
        assert_eq!(Line::parse(b"garbage\n"), None);
    }

    #[test]
    fn bytes_that_are_not_text_are_replaced() {
        let line = Line::parse(b"1 stdout \xff\n").unwrap();
        assert_eq!(line.text, "\u{fffd}");
    }
}
