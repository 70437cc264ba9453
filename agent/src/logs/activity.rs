//! Finds the containers whose logs may have new lines. A quiet container costs one system call.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use super::FILE;
use crate::records::Records;
use crate::task::TaskId;

/// How often everything is read again, although nothing seems to have changed.
pub(crate) const RESCAN_INTERVAL: Duration = Duration::from_mins(1);

/// One reader's knowledge of which logs it has read to their end.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// The revision of the records when the containers were listed.
    listed_revision: Option<u64>,
    rescanned_at: Option<Instant>,
    containers: Vec<(TaskId, usize, PathBuf)>,
    finished: BTreeMap<PathBuf, Stamp>,
}

/// A container whose log has changed since the reader last reached its end.
#[derive(Debug)]
pub(crate) struct ChangedLog {
    pub(crate) task: TaskId,
    pub(crate) index: usize,
    pub(crate) directory: PathBuf,
    /// Taken before the log is read, so that a line written meanwhile counts as a change.
    stamp: Stamp,
}

/// The inode, length and modification time of the newest file, if it exists. Each write and each rotation changes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stamp(Option<(u64, u64, i64, i64)>);

impl Stamp {
    fn read(directory: &Path) -> Self {
        let file = fs::metadata(directory.join(FILE)).ok();
        Self(file.map(|file| (file.ino(), file.len(), file.mtime(), file.mtime_nsec())))
    }
}

impl Activity {
    /// Returns the changed logs, in a stable order.
    pub(crate) fn changed(&mut self, records: &Records) -> io::Result<Vec<ChangedLog>> {
        if self
            .rescanned_at
            .is_none_or(|at| at.elapsed() >= RESCAN_INTERVAL)
        {
            *self = Self {
                rescanned_at: Some(Instant::now()),
                ..Self::default()
            };
        }

        let revision = records.revision();
        if self.listed_revision != Some(revision) {
            self.containers = records.containers()?;
            self.containers.sort();
            self.listed_revision = Some(revision);
        }

        let changed = self
            .containers
            .iter()
            .filter_map(|(task, index, directory)| {
                let stamp = Stamp::read(directory);
                (self.finished.get(directory) != Some(&stamp)).then(|| ChangedLog {
                    task: task.clone(),
                    index: *index,
                    directory: directory.clone(),
                    stamp,
                })
            });
        Ok(changed.collect())
    }

    /// Makes the next call of [`Self::changed`] list the containers.
    pub(crate) fn list_again(&mut self) {
        self.listed_revision = None;
    }

    /// Records that the log has no unread lines.
    pub(crate) fn finish(&mut self, log: &ChangedLog) {
        self.finished.insert(log.directory.clone(), log.stamp);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::fixture::task;

    #[test]
    fn a_finished_log_is_skipped_until_it_grows_or_rotates() {
        let folder = tempfile::tempdir().unwrap();
        let records = Records::open(folder.path().to_owned()).unwrap();
        let mut activity = Activity::default();
        let mut read_all = || {
            let changed = activity.changed(&records).unwrap();
            for log in &changed {
                activity.finish(log);
            }
            changed.len()
        };
        assert_eq!(read_all(), 0);

        let file = folder.path().join("a1/0").join(FILE);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        records.keep(&task("a1", &["web"])).unwrap();
        assert_eq!([read_all(), read_all()], [1, 0]);

        for text in ["1 stdout a\n", "1 stdout a\n2 stdout b\n"] {
            fs::write(&file, text).unwrap();
            assert_eq!([read_all(), read_all()], [1, 0]);
        }

        fs::rename(&file, file.with_extension("1")).unwrap();
        fs::write(&file, "3 stdout c\n4 stdout d\n").unwrap();
        assert_eq!([read_all(), read_all()], [1, 0]);
    }
}
