//! Finds and repairs damage, and frees the space of deleted snapshots.

use std::collections::{HashMap, HashSet};
use std::io;

use rand::seq::SliceRandom as _;

use super::pack::{Blob, Pack};
use super::{BlobKind, FileKind, Id, Reader, Repository, SnapshotInfo, tree};
use crate::work::{Progress, damage, unless_damaged};

/// Bounds the extra space that pruning needs.
const REPACKED_AT_ONCE: usize = 64;

/// Every blob that the snapshots refer to, with whether it and all its descendants exist.
type References = HashMap<(BlobKind, Id), bool>;

impl Repository {
    /// Checks up to `sample` random packs, and returns how many of the repository's files were damaged or missing.
    ///
    /// The intact chunks of a damaged pack are saved. The next snapshot stores the lost chunks again if the volume still has them, which
    /// repairs earlier snapshots too.
    pub fn scrub(&self, sample: usize, progress: &Progress) -> io::Result<usize> {
        let mut sizes = Vec::from_iter(
            self.index
                .lock()
                .packs
                .iter()
                .map(|pack| (pack.id, pack.size())),
        );
        sizes.shuffle(&mut rand::rng());
        sizes.truncate(sample);
        progress.start(sizes.iter().map(|(_, size)| size).sum());
        let mut damaged = HashSet::from_iter(std::mem::take(&mut self.index.lock().truncated));
        for (id, size) in sizes {
            if !self.backend.is_intact(FileKind::Pack.file(id), size)? {
                damaged.insert(id);
            }
            progress.advance(crate::source::at_most(usize::MAX, size))?;
        }
        let packs = Vec::from_iter(
            self.index
                .lock()
                .packs
                .iter()
                .filter(|pack| damaged.contains(&pack.id))
                .cloned(),
        );
        for pack in &packs {
            self.copy_blobs(pack, &pack.blobs)?;
        }
        self.delete_packs(&damaged)?;
        Ok(damaged.len() + std::mem::take(&mut self.index.lock().damaged_files))
    }

    /// Lists the snapshots, oldest first, and marks those that lack a chunk as damaged.
    pub fn checked_snapshots(&self) -> io::Result<Vec<SnapshotInfo>> {
        Ok(self.references()?.0)
    }

    /// Deletes snapshots, and the data that no other snapshot needs. Returns the remaining snapshots.
    pub fn prune(&self, expired: &[Id], progress: &Progress) -> io::Result<Vec<SnapshotInfo>> {
        expired
            .iter()
            .try_for_each(|id| self.backend.remove(FileKind::Snapshot.file(*id)))?;
        let (snapshots, references) = self.references()?;
        progress.check()?;
        if snapshots.is_empty() {
            return self.backend.destroy().map(|()| snapshots);
        }
        let (mut unused, mut sparse) = (HashSet::new(), Vec::new());
        let index = self.index.lock();
        for pack in &index.packs {
            let is_used = |blob: &Blob| {
                references.contains_key(&(blob.kind, blob.id))
                    && index
                        .find(blob.kind, blob.id)
                        .is_some_and(|found| found.0 == pack.id)
            };
            let used = Vec::from_iter(pack.blobs.iter().copied().filter(is_used));
            let bytes =
                |blobs: &[Blob]| blobs.iter().map(|blob| u64::from(blob.length)).sum::<u64>();
            if used.is_empty() {
                unused.insert(pack.id);
            } else if bytes(&used) < bytes(&pack.blobs) / 2 {
                sparse.push((pack.clone(), used));
            }
        }
        drop(index);
        self.delete_packs(&unused)?;
        for batch in sparse.chunks(REPACKED_AT_ONCE) {
            for (pack, used) in batch {
                if self.copy_blobs(pack, used)? < used.len() {
                    return Err(damage(format!("pack {:.8} is damaged", pack.id)));
                }
                progress.check()?;
            }
            self.delete_packs(&batch.iter().map(|(pack, _)| pack.id).collect())?;
        }
        Ok(snapshots)
    }

    /// Copies blobs to a new pack, and returns how many of them were intact.
    fn copy_blobs(&self, pack: &Pack, blobs: &[Blob]) -> io::Result<usize> {
        let data = self
            .backend
            .read(FileKind::Pack.file(pack.id), 0..pack.size())?;
        let mut copied = 0;
        for blob in blobs {
            if let Some(plain) = blob.extract(&self.key, &data, 0) {
                self.append(blob.kind, blob.id, &plain)?;
                copied += 1;
            }
        }
        Ok(copied)
    }

    fn delete_packs(&self, packs: &HashSet<Id>) -> io::Result<()> {
        self.flush_packs()?;
        self.index.lock().discard(packs);
        self.save_index()
    }

    fn references(&self) -> io::Result<(Vec<SnapshotInfo>, References)> {
        let (mut snapshots, mut references, mut reader) =
            (self.snapshots()?, References::new(), Reader::new(self));
        for snapshot in &mut snapshots {
            snapshot.is_damaged =
                snapshot.is_damaged || !self.follow(snapshot.tree, &mut reader, &mut references)?;
        }
        Ok((snapshots, references))
    }

    /// Adds a tree and its descendants to the references, and returns whether all of them exist.
    fn follow(
        &self,
        id: Id,
        reader: &mut Reader<'_>,
        references: &mut References,
    ) -> io::Result<bool> {
        if let Some(is_complete) = references.get(&(BlobKind::Tree, id)) {
            return Ok(*is_complete);
        }
        let nodes = unless_damaged(tree::read(reader, id))?;
        let mut is_complete = nodes.is_some();
        for node in nodes.into_iter().flatten() {
            for chunk in node.content.into_iter().flatten() {
                is_complete &= *references
                    .entry((BlobKind::Data, chunk))
                    .or_insert_with(|| self.contains(BlobKind::Data, chunk));
            }
            if let Some(subtree) = node.subtree {
                is_complete &= self.follow(subtree, reader, references)?;
            }
        }
        references.insert((BlobKind::Tree, id), is_complete);
        Ok(is_complete)
    }
}
