//! Turns a snapshot back into a directory. Every chunk is authenticated and compared with its hash.

use std::collections::HashSet;
use std::io;

use rustix::fs::FileType;

use crate::draft::{Batch, Change, Draft, Sink as _};
use crate::restic::{BlobKind, Id, Reader, Repository, tree};
use crate::source::{Entry, is_zero};
use crate::work::{Progress, cannot, damage, parallel};

/// Zeros of this length become a hole.
const HOLE: usize = 64 << 10;

/// Fills a draft, which can then be committed.
pub fn restore(
    repository: &Repository,
    snapshot: Id,
    draft: &Draft,
    progress: &Progress,
) -> io::Result<()> {
    let mut entries = Vec::new();
    tree::walk(repository, snapshot, &mut |entry, chunks| {
        entries.push((entry, chunks));
    })?;
    let mut seen = HashSet::new();
    let mut files =
        Vec::from_iter(entries.iter().filter(|(entry, _)| {
            entry.file_type() == FileType::RegularFile && seen.insert(entry.id)
        }));
    // In the order of the packs, small files share their downloads.
    files.sort_by_cached_key(|(_, chunks)| {
        chunks.first().and_then(|chunk| repository.position(*chunk))
    });
    progress.start(
        files
            .iter()
            .fold(0, |sum, (entry, _)| sum.saturating_add(entry.stamp.size)),
    );
    parallel(files, |queue| {
        let (mut reader, mut batch) = (Reader::new(repository), Batch::default());
        for (entry, chunks) in queue {
            restore_file(entry, chunks, &mut reader, progress, &mut |change| {
                batch.push(change, draft)
            })
            .map_err(cannot("restore", entry.path()))?;
        }
        draft.apply(batch)
    })?;
    Batch::send_all(
        entries
            .into_iter()
            .map(|(entry, _)| Change::Add(Box::new(entry))),
        draft,
    )
}

fn restore_file(
    entry: &Entry,
    chunks: &[Id],
    reader: &mut Reader<'_>,
    progress: &Progress,
    apply: &mut dyn FnMut(Change) -> io::Result<()>,
) -> io::Result<()> {
    apply(Change::Resize(entry.id, entry.stamp.size))?;
    let mut offset = 0;
    for repeats in chunks.chunk_by(Id::eq) {
        let data = reader.read(BlobKind::Data, repeats[0])?;
        let parts = Vec::from_iter(
            data.chunks(HOLE)
                .enumerate()
                .filter(|(_, part)| !is_zero(part)),
        );
        for _ in repeats {
            for (index, part) in &parts {
                apply(Change::Write(
                    entry.id,
                    offset + (index * HOLE) as u64,
                    part.to_vec(),
                ))?;
            }
            offset += data.len() as u64;
            progress.advance(data.len())?;
        }
    }
    if offset != entry.stamp.size {
        return Err(damage(format!(
            "the snapshot has {offset} of its {} bytes",
            entry.stamp.size
        )));
    }
    Ok(())
}
