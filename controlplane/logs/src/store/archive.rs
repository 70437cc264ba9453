//! Tracks the segments whose blocks are in a bucket. Their filters stay on the disk. The caller transfers the bytes.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tracing::warn;

use super::segment::{ARCHIVED, BLOCKS, write_at};
use super::{LogStore, entries, remove_file};

const DELETED: &str = "deleted.archive";
/// Above this share of the capacity, segments are archived early, so that they are not evicted.
const FULL_PERCENT: u64 = 70;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// The caller's description of the bucket. It stays valid when later segments go to another bucket.
    pub bucket: String,
    /// Unique, and valid as a file name.
    pub name: String,
}

impl Object {
    pub(super) fn read(path: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(path).ok()?).ok()
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        write_at(path, 0, &serde_json::to_vec(self)?)?.sync_all()
    }

    pub(super) fn delete_later(&self, root: &Path) {
        let folder = root.join(DELETED);
        if let Err(error) =
            fs::create_dir_all(&folder).and_then(|()| self.write(&folder.join(&self.name)))
        {
            warn!(object = self.name, %error, "an expired log segment stays in its bucket");
        }
    }
}

/// A segment that is due to be archived. It receives no further blocks.
#[derive(Debug, Clone)]
pub struct Upload {
    pub file: PathBuf,
    key: String,
    begin: u64,
}

impl LogStore {
    /// Returns the oldest segment on the disk, if it was last written before `cutoff` or the store is filling up.
    #[must_use]
    pub fn next_upload(&self, cutoff: i64) -> Option<Upload> {
        let is_full = self.size() > self.capacity / 100 * FULL_PERCENT;
        let oldest = self.select(|_| true).into_iter().filter_map(|entry| {
            let written_at = entry
                .log
                .lock()
                .segments
                .iter()
                .find(|segment| segment.archived.is_none())?
                .extent
                .written_at;
            (is_full || written_at < cutoff).then_some((written_at, entry))
        });
        let (_, entry) = oldest.min_by_key(|(written_at, _)| *written_at)?;
        let mut log = entry.log.lock();
        let segment = Arc::make_mut(
            log.segments
                .iter_mut()
                .find(|segment| segment.archived.is_none())?,
        );
        segment.is_open = false;
        Some(Upload {
            file: segment.path.with_extension(BLOCKS),
            key: entry.stream.key(),
            begin: segment.extent.begin,
        })
    }

    /// Records that a segment's blocks are in a bucket, and deletes them from the disk.
    ///
    /// # Errors
    /// Fails if the location cannot be stored.
    pub fn finish_upload(&self, upload: &Upload, object: &Object) -> io::Result<()> {
        let recorded = self.find(&upload.key).and_then(|entry| {
            self.change(&entry, |log| {
                let segment = log
                    .segments
                    .iter_mut()
                    .find(|segment| segment.extent.begin == upload.begin)?;
                Some(
                    object
                        .write(&segment.path.with_extension(ARCHIVED))
                        .map(|()| {
                            Arc::make_mut(segment).archived = Some(object.clone());
                            remove_file(&upload.file);
                        }),
                )
            })
        });
        if !matches!(recorded, Some(Ok(()))) {
            object.delete_later(&self.folder);
        }
        recorded.unwrap_or(Ok(()))
    }

    /// Returns the objects of segments that no longer exist.
    ///
    /// # Errors
    /// Fails if the list cannot be read.
    pub fn pending_deletions(&self) -> io::Result<Vec<Object>> {
        Ok(entries(&self.folder.join(DELETED))?
            .iter()
            .filter_map(|path| Object::read(path))
            .collect())
    }

    pub fn finish_deletion(&self, object: &Object) {
        remove_file(&self.folder.join(DELETED).join(&object.name));
    }
}
