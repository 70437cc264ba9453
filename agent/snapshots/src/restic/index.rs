//! The index, which finds the pack of each blob. Its files are only a cache of the packs' own headers.

use std::borrow::Cow;
use std::collections::HashMap;
use std::io;

use serde::{Deserialize, Serialize};

use super::pack::{Blob, Pack};
use super::{BlobKind, FileKind, Id, Repository};
use crate::work::unless_damaged;

const BLOBS_PER_FILE: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct Index {
    pub packs: Vec<Pack>,
    /// Positions in `packs` and in that pack's blobs. `None` while the blob's pack is being written.
    positions: HashMap<(BlobKind, Id), Option<(usize, usize)>>,
    /// How many of `packs` the index files list.
    saved: usize,
    /// Whether the index files are damaged, or list packs that are not in `packs`.
    is_outdated: bool,
    /// Pack files to delete once no index file lists them.
    garbage: Vec<Id>,
    /// Packs whose files have the wrong size.
    pub truncated: Vec<Id>,
    pub damaged_files: usize,
}

#[derive(Serialize, Deserialize)]
struct IndexFile<'a> {
    packs: Cow<'a, [Pack]>,
}

impl Index {
    pub(super) fn insert(&mut self, mut pack: Pack) {
        pack.blobs.sort_by_key(|blob| blob.offset);
        for (position, blob) in pack.blobs.iter().enumerate() {
            self.positions
                .insert((blob.kind, blob.id), Some((self.packs.len(), position)));
        }
        self.packs.push(pack);
    }

    /// Returns whether the blob is new. The caller must then store it.
    pub(super) fn claim(&mut self, kind: BlobKind, id: Id) -> bool {
        let known = self.positions.len();
        self.positions.entry((kind, id)).or_default();
        self.positions.len() > known
    }

    /// Returns a blob with the ID of its pack, and the end of that pack's blobs.
    pub(super) fn find(&self, kind: BlobKind, id: Id) -> Option<(Id, u64, Blob)> {
        let (pack, position) = (*self.positions.get(&(kind, id))?)?;
        let pack = &self.packs[pack];
        Some((
            pack.id,
            pack.blobs.last()?.range().end,
            pack.blobs[position],
        ))
    }

    /// Removes packs. [`Repository::save_index`] deletes their files.
    pub(super) fn discard(&mut self, ids: &std::collections::HashSet<Id>) {
        if ids.is_empty() {
            return;
        }
        self.positions.clear();
        for pack in std::mem::take(&mut self.packs)
            .into_iter()
            .filter(|pack| !ids.contains(&pack.id))
        {
            self.insert(pack);
        }
        self.garbage.extend(ids);
        self.is_outdated = true;
    }
}

impl Repository {
    pub(crate) fn contains(&self, kind: BlobKind, id: Id) -> bool {
        self.index.lock().find(kind, id).is_some()
    }

    /// Returns the uncompressed length of a stored chunk.
    pub(crate) fn chunk_length(&self, chunk: Id) -> Option<usize> {
        let (_, _, blob) = self.index.lock().find(BlobKind::Data, chunk)?;
        Some(blob.uncompressed_length? as usize)
    }

    /// Returns a key that sorts chunks as they are stored.
    pub(crate) fn position(&self, chunk: Id) -> Option<(usize, usize)> {
        *self.index.lock().positions.get(&(BlobKind::Data, chunk))?
    }

    pub(super) fn load_index(&self) -> io::Result<()> {
        let mut index = self.index.lock();
        let sizes = HashMap::<Id, u64>::from_iter(self.backend.list(FileKind::Pack)?);
        let mut unlisted = sizes.clone();
        for (id, size) in self.backend.list(FileKind::Index)? {
            let file =
                unless_damaged(self.read_json::<IndexFile<'_>>(FileKind::Index.file(id), size))?;
            index.damaged_files += usize::from(file.is_none());
            for pack in file.into_iter().flat_map(|file| file.packs.into_owned()) {
                if let Some(size) = unlisted.remove(&pack.id) {
                    index
                        .truncated
                        .extend((size != pack.size()).then_some(pack.id));
                    index.insert(pack);
                } else {
                    index.damaged_files += usize::from(!sizes.contains_key(&pack.id));
                    index.is_outdated = true;
                }
            }
        }
        index.is_outdated |= index.damaged_files > 0;
        index.saved = index.packs.len();
        // Left by an interrupted snapshot, or listed in a damaged index file.
        for (id, size) in unlisted {
            match unless_damaged(Pack::load(&*self.backend, &self.key, id, size))? {
                Some(pack) => index.insert(pack),
                None if self.backend.is_intact(FileKind::Pack.file(id), size)? => {
                    return Err(io::Error::other(
                        "the repository is encrypted with another key",
                    ));
                }
                None => index.garbage.push(id),
            }
        }
        Ok(())
    }

    pub(super) fn save_index(&self) -> io::Result<()> {
        let mut index = self.index.lock();
        let (first, replaced) = if index.is_outdated {
            (0, self.backend.list(FileKind::Index)?)
        } else {
            (index.saved, Vec::new())
        };
        let mut blobs = 0;
        for packs in index.packs[first..].split_inclusive(|pack| {
            blobs = if blobs >= BLOBS_PER_FILE { 0 } else { blobs } + pack.blobs.len();
            blobs >= BLOBS_PER_FILE
        }) {
            self.write_json(
                FileKind::Index,
                &IndexFile {
                    packs: packs.into(),
                },
            )?;
        }
        for (id, _) in replaced {
            self.backend.remove(FileKind::Index.file(id))?;
        }
        (index.saved, index.is_outdated) = (index.packs.len(), false);
        index
            .garbage
            .drain(..)
            .try_for_each(|id| self.backend.remove(FileKind::Pack.file(id)))
    }
}
