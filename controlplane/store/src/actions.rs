//! Action log storage: numbered lines in segment files, each named after its first line number.
//!
//! One writer appends, and readers need no lock. The writer starts a new segment after a restart or a failed write, so
//! a torn line is always the last in its file, and readers skip it.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size limit is divided into this many segments.
const SEGMENTS: u64 = 64;

/// Appends lines, and removes segments that exceed the age or size limit.
#[derive(Debug)]
pub struct Writer {
    directory: PathBuf,
    most_bytes: u64,
    retention: Duration,
    /// The open segment and its size.
    segment: Option<(BufWriter<File>, u64)>,
}

impl Writer {
    #[must_use]
    pub fn new(directory: PathBuf, most_bytes: u64, retention: Duration) -> Self {
        Self {
            directory,
            most_bytes,
            retention,
            segment: None,
        }
    }

    /// Appends a line. `text` must not contain line breaks, and `position` must exceed all earlier positions.
    ///
    /// # Errors
    /// Fails on an I/O error. The writer remains usable.
    pub fn append(&mut self, position: u64, text: &str) -> io::Result<()> {
        self.append_all([(position, text)])
    }

    /// Appends several lines with buffered writes.
    ///
    /// # Errors
    /// Fails on an I/O error. The writer remains usable.
    pub fn append_all(
        &mut self,
        texts: impl IntoIterator<Item = (u64, impl Display)>,
    ) -> io::Result<()> {
        let mut segment = self.segment.take();
        for (position, text) in texts {
            let line = format!("{position} {text}\n");
            let length = line.len() as u64;
            let (mut file, size) = match segment {
                Some((file, size)) if size + length <= self.most_bytes / SEGMENTS => (file, size),
                Some((mut full, _)) => {
                    full.flush()?;
                    (self.begin_segment(position)?, 0)
                }
                None => (self.begin_segment(position)?, 0),
            };
            file.write_all(line.as_bytes())?;
            segment = Some((file, size + length));
        }
        if let Some((file, _)) = &mut segment {
            file.flush()?;
        }
        self.segment = segment;
        Ok(())
    }

    fn begin_segment(&self, position: u64) -> io::Result<BufWriter<File>> {
        fs::create_dir_all(&self.directory)?;
        self.make_room()?;
        File::create(self.directory.join(format!("{position:020}.log"))).map(BufWriter::new)
    }

    fn make_room(&self) -> io::Result<()> {
        let mut bytes = self.most_bytes / SEGMENTS;
        for path in segments(&self.directory)? {
            let metadata = fs::metadata(&path)?;
            bytes += metadata.len();
            let age = metadata.modified()?.elapsed().unwrap_or_default();
            if bytes > self.most_bytes || age > self.retention {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }
}

/// Calls `visit` with each line and its position, newest first, until it breaks.
///
/// # Errors
/// Fails if a segment cannot be read.
pub fn read(
    directory: &Path,
    mut visit: impl FnMut(u64, &str) -> ControlFlow<()>,
) -> io::Result<()> {
    for path in segments(directory)? {
        let bytes = match fs::read(path) {
            // The writer has just removed this segment.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            read => read?,
        };
        let text = String::from_utf8_lossy(&bytes);
        let mut lines = text.rsplit('\n').skip(1).filter_map(|line| {
            let (position, text) = line.split_once(' ')?;
            Some((position.parse().ok()?, text))
        });
        if lines
            .try_for_each(|(position, text)| visit(position, text))
            .is_break()
        {
            break;
        }
    }
    Ok(())
}

/// Returns the segments, newest first.
fn segments(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut paths = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    paths.sort_unstable_by(|one, other| other.cmp(one));
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    fn writer(directory: &Path) -> Writer {
        Writer::new(directory.to_owned(), 6400, DAY)
    }

    fn positions(directory: &Path) -> Vec<u64> {
        let mut all = Vec::new();
        let visit = |position, _: &str| {
            all.push(position);
            ControlFlow::Continue(())
        };
        read(directory, visit).unwrap();
        all
    }

    fn newest_segment(directory: &Path) -> File {
        File::options()
            .append(true)
            .open(&segments(directory).unwrap()[0])
            .unwrap()
    }

    #[test]
    fn the_oldest_lines_make_room() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = writer(directory.path());
        for position in 1000..2500 {
            writer.append(position, "text").unwrap();
        }
        let together = (2500..3000).map(|position| (position, "text"));
        writer.append_all(together).unwrap();
        // Each line has ten bytes.
        assert_eq!(
            positions(directory.path()),
            Vec::from_iter((2360..3000).rev())
        );
    }

    #[test]
    fn a_torn_line_costs_no_other() {
        let directory = tempfile::tempdir().unwrap();
        writer(directory.path()).append(1, "whole").unwrap();
        newest_segment(directory.path()).write_all(b"2 to").unwrap();
        writer(directory.path()).append(3, "whole").unwrap();
        assert_eq!(positions(directory.path()), [3, 1]);
    }

    #[test]
    fn an_old_segment_goes_when_a_new_one_begins() {
        let directory = tempfile::tempdir().unwrap();
        writer(directory.path()).append(1, "old").unwrap();
        newest_segment(directory.path())
            .set_modified(SystemTime::now() - 2 * DAY)
            .unwrap();
        writer(directory.path()).append(2, "new").unwrap();
        assert_eq!(positions(directory.path()), [2]);
    }
}
