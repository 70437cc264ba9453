//! Takes a crash-consistent snapshot, with as little work as possible while the writers are paused.
//!
//! 1. `store_quiet_files` stores the files that do not change while they are read. The others are *busy*.
//! 2. `prepare_pause` copies the busy files to a local draft. With reflinks, it flushes them and prepares their clones.
//! 3. `freeze`, during the pause, lists the directory and brings the draft up to date.
//! 4. `finish` stores the draft's files and the listing.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use parking_lot::Mutex;

use crate::chunker::{Chunker, OpenFile};
use crate::draft::Draft;
use crate::mirror::{Mirror, converge, foreign_writer};
use crate::reflink;
use crate::restic::{BlobKind, Id, Origin, Repository, tree};
use crate::source::{Entry, FileId, Source, Stamp, regular_files, total_size};
use crate::work::{Progress, cannot, parallel, unless_damaged};

#[derive(Debug)]
pub struct Capture<'a> {
    source: Source,
    repository: &'a Repository,
    progress: &'a Progress,
    /// The files whose chunks are in the repository.
    stored: HashMap<FileId, (Stamp, Vec<Id>)>,
    /// The chunks of the previous snapshot's large files, by path.
    previous: HashMap<Vec<u8>, Vec<Id>>,
    draft: Draft,
    /// `None` if the file system has reflinks.
    mirror: Option<Mirror>,
    listing: Vec<Entry>,
}

impl<'a> Capture<'a> {
    /// `scratch` is a new directory on the same file system.
    pub fn new(
        directory: &Path,
        scratch: &Path,
        repository: &'a Repository,
        progress: &'a Progress,
    ) -> io::Result<Self> {
        let draft = Draft::create(scratch.to_owned())?;
        let (mut stored, mut previous) = (HashMap::new(), HashMap::new());
        if let Some(parent) = repository
            .snapshots()?
            .iter()
            .rfind(|snapshot| !snapshot.is_damaged)
        {
            // Files in a damaged part of the previous snapshot are read again.
            unless_damaged(tree::walk(repository, parent.id, &mut |entry, chunks| {
                if chunks.len() > 1 {
                    previous.insert(entry.path.clone(), chunks.clone());
                }
                if entry.is_settled
                    && chunks
                        .iter()
                        .all(|chunk| repository.contains(BlobKind::Data, *chunk))
                {
                    stored.insert(entry.id, (entry.stamp, chunks));
                }
            }))?;
        }
        Ok(Self {
            source: Source::open(directory)?,
            mirror: (!reflink::is_supported(scratch)?).then(Mirror::default),
            listing: Vec::new(),
            repository,
            progress,
            stored,
            previous,
            draft,
        })
    }

    pub fn uses_reflinks(&self) -> bool {
        self.mirror.is_none()
    }

    pub fn store_quiet_files(&mut self) -> io::Result<()> {
        self.source.observe()?;
        let listing = self.source.list()?;
        let mut files = self.unstored(&listing);
        files.retain(|entry| entry.is_settled);
        let stored = self.store(
            files,
            &|entry| self.source.open_file(entry),
            &|entry, file| Ok(Stamp::from_metadata(&file.metadata()?) == entry.stamp),
        )?;
        self.stored.extend(stored);
        Ok(())
    }

    /// Returns an estimate of the time that [`Self::freeze`] will take.
    pub fn prepare_pause(&mut self) -> io::Result<Duration> {
        self.source.observe()?;
        if self.uses_reflinks() {
            converge(|| self.prepare_clones())?;
            // Cloning a file waits for its dirty pages. The flush includes other volumes, so its duration predicts nothing.
            return converge(|| self.source.flush()).map(|_| Duration::ZERO);
        }
        converge(|| {
            self.source.observe()?;
            self.update_draft().map(drop)
        })
    }

    fn prepare_clones(&self) -> io::Result<()> {
        self.source.flush()?;
        let listing = self.source.list()?;
        let mut busy = self.unstored(&listing);
        busy.retain(|entry| entry.stamp.size >= reflink::RANGE as u64);
        self.progress.start(total_size(&busy));
        parallel(busy, |queue| {
            for entry in queue {
                if let Some(original) = self.source.open_file(entry)? {
                    reflink::prepare(&original, &self.draft.path(entry.id), self.progress)
                        .map_err(cannot("clone", entry.path()))?;
                }
            }
            Ok(())
        })
    }

    /// Records the directory's state. Nothing may write to it meanwhile.
    pub fn freeze(&mut self) -> io::Result<()> {
        if self.update_draft()? {
            Ok(())
        } else {
            Err(foreign_writer())
        }
    }

    /// Stores the frozen state, and returns the snapshot's ID.
    pub fn finish(mut self, origin: Origin<'_>) -> io::Result<Id> {
        self.mirror = None;
        let open = |entry: &Entry| {
            let file = File::open(self.draft.path(entry.id))?;
            // Frees the space, and ends copy-on-write for the original, as soon as this file is stored.
            std::fs::remove_file(self.draft.path(entry.id))?;
            Ok(Some(file))
        };
        let stored = self.store(self.unstored(&self.listing), &open, &|_, _| Ok(true))?;
        self.stored.extend(stored);
        let root = tree::save(self.repository, &self.listing, &|file| {
            self.stored[&file].1.clone()
        })?;
        self.progress.check()?;
        let bytes = regular_files(&self.listing)
            .fold(0_u64, |sum, entry| sum.saturating_add(entry.stamp.size));
        self.repository.add_snapshot(root, bytes, origin)
    }

    fn unstored<'l>(&self, listing: &'l [Entry]) -> Vec<&'l Entry> {
        regular_files(listing)
            .filter(|entry| {
                self.stored
                    .get(&entry.id)
                    .is_none_or(|(stamp, _)| *stamp != entry.stamp)
            })
            .collect()
    }

    /// Returns false if a file disappeared meanwhile.
    fn update_draft(&mut self) -> io::Result<bool> {
        self.listing = Vec::new();
        self.listing = self.source.list()?;
        let busy = self.unstored(&self.listing);
        if let Some(mirror) = &mut self.mirror {
            return mirror.pass(&self.source, busy, &self.draft, self.progress);
        }
        parallel(busy, |queue| {
            for entry in queue {
                self.progress.check()?;
                let original = self.source.open_file(entry)?.ok_or_else(foreign_writer)?;
                reflink::clone(&original, &self.draft.path(entry.id))
                    .map_err(cannot("clone", entry.path()))?;
            }
            Ok(())
        })?;
        Ok(true)
    }

    fn store(
        &self,
        files: Vec<&Entry>,
        open: &(dyn Fn(&Entry) -> io::Result<Option<File>> + Sync),
        is_unchanged: &(dyn Fn(&Entry, &File) -> io::Result<bool> + Sync),
    ) -> io::Result<HashMap<FileId, (Stamp, Vec<Id>)>> {
        self.progress.start(total_size(&files));
        let stored = Mutex::new(HashMap::new());
        parallel(files, |queue| {
            let mut chunker = Chunker::new(self.repository, self.progress);
            for entry in queue {
                let Some(file) = open(entry)? else { continue };
                let previous = self
                    .previous
                    .get(&entry.path)
                    .map_or(&[][..], Vec::as_slice);
                let opened = OpenFile {
                    entry,
                    file: &file,
                    is_unchanged: &|| is_unchanged(entry, &file),
                };
                if let Some(chunks) = chunker.store(&opened, previous)? {
                    stored.lock().insert(entry.id, (entry.stamp, chunks));
                }
            }
            Ok(())
        })?;
        Ok(stored.into_inner())
    }
}
