//! Appends to a container's log, and rotates its files. It never waits for a reader.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use super::spool::{self, Header};
use super::{FILE, OLD_FILE, system};

pub(crate) const MAX_FILE_BYTES: u64 = 10 << 20;
const MAX_SPOOL_BYTES: u64 = 500 << 20;
/// The spool leaves this much of the disk free, so that it never causes disk pressure.
const RESERVED_BYTES: u64 = 3 << 30;

#[derive(Debug)]
pub struct Writer {
    directory: PathBuf,
    file: File,
    header: Option<Header>,
    size: u64,
    lines: u64,
    /// Lines that could not be written, and have no notice yet.
    dropped: u64,
}

impl Writer {
    pub fn open(directory: &Path) -> io::Result<Self> {
        let read = |name| match File::options()
            .read(true)
            .write(true)
            .open(directory.join(name))
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => Self::resume(directory, file?).map(Some),
        };
        if let Some(writer) = read(FILE)? {
            return Ok(writer);
        }
        // The previous writer may have died during a rotation.
        let header = read(OLD_FILE)?.map_or(Some(Header::default()), |old| old.next_header());
        Self::create(directory, header, || Ok(()))
    }

    /// Continues after the last complete line.
    fn resume(directory: &Path, file: File) -> io::Result<Self> {
        let (mut reader, mut line, mut size, mut lines) = (BufReader::new(&file), Vec::new(), 0, 0);
        while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            size += line.len() as u64;
            lines += spool::count_lines(&line);
            line.clear();
        }
        file.set_len(size)?;
        Ok(Self {
            directory: directory.to_owned(),
            header: Header::read(&file)?,
            file,
            size,
            lines,
            dropped: (!line.is_empty()).into(),
        })
    }

    /// Readers never see the new file without its header.
    fn create(
        directory: &Path,
        header: Option<Header>,
        move_old_files: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<Self> {
        let (draft, text) = (
            directory.join("log.new"),
            header.map_or_else(String::new, Header::encode),
        );
        let file = File::create(&draft)?;
        file.write_all_at(text.as_bytes(), 0)?;
        move_old_files()?;
        fs::rename(draft, directory.join(FILE))?;
        Ok(Self {
            directory: directory.to_owned(),
            file,
            header,
            size: text.len() as u64,
            lines: 0,
            dropped: 0,
        })
    }

    /// Lines that cannot be written are dropped, and reported as soon as the disk accepts a write.
    pub fn write(&mut self, lines: &[u8], now: i64) {
        if self.size + lines.len() as u64 > MAX_FILE_BYTES {
            // After a failure the file grows, and the next write tries again.
            drop(self.rotate());
        }
        if self.dropped > 0
            && self.append(
                spool::dropped_notice(
                    now,
                    self.dropped,
                    "the host could not write them to its disk",
                )
                .as_bytes(),
            ) == 0
        {
            self.dropped = 0;
        }
        self.dropped += self.append(lines);
    }

    /// Returns the number of lines that were not written.
    fn append(&mut self, lines: &[u8]) -> u64 {
        let written = self.file.write_at(lines, self.size).unwrap_or(0);
        let last = lines[..written].iter().rposition(|byte| *byte == b'\n');
        let (kept, lost) = lines.split_at(last.map_or(0, |end| end + 1));
        self.size += kept.len() as u64;
        self.lines += spool::count_lines(kept);
        if written > kept.len() {
            drop(self.file.set_len(self.size));
        }
        spool::count_lines(lost)
    }

    pub fn rotate(&mut self) -> io::Result<()> {
        let (directory, old) = (&self.directory, self.directory.join(OLD_FILE));
        let next = Self::create(directory, self.next_header(), || {
            if let Some(Header { offset, .. }) = self.header
                && old.exists()
            {
                fs::rename(&old, spool::path(directory, offset))?;
                let free = system::available_bytes(directory).unwrap_or(0);
                spool::trim(
                    directory,
                    offset.saturating_sub(free.saturating_sub(RESERVED_BYTES).min(MAX_SPOOL_BYTES)),
                );
            }
            fs::rename(directory.join(FILE), &old)
        })?;
        *self = Self {
            dropped: self.dropped,
            ..next
        };
        Ok(())
    }

    fn next_header(&self) -> Option<Header> {
        self.header.map(|header| Header {
            offset: header.offset + self.size,
            lines: header.lines + self.lines,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_the_disk_rejects_are_counted_in_the_log() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::open(directory.path()).unwrap();
        let file = std::mem::replace(&mut writer.file, File::create("/dev/full").unwrap());
        writer.write(b"1 stdout a\n1 stdout b\n", 1);
        writer.file = file;
        writer.write(b"2 stdout c\n", 2);
        let log = fs::read_to_string(directory.path().join(FILE)).unwrap();
        assert!(
            log.starts_with("# 0 0\n2 dropped [roadstead] 2 lines")
                && log.ends_with("disk\n2 stdout c\n"),
            "{log}"
        );
    }

    #[test]
    fn a_writer_that_died_during_a_rotation_is_continued() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(OLD_FILE), "# 100 7\n1 stdout a\n").unwrap();
        Writer::open(directory.path()).unwrap();
        assert_eq!(
            fs::read_to_string(directory.path().join(FILE)).unwrap(),
            "# 119 8\n"
        );
    }
}
