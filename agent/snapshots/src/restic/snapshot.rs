//! Snapshot files. Each points to a root tree.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use serde::{Deserialize, Serialize};

use super::{FileKind, Id, Repository, tree};
use crate::work::{damage, unless_damaged};

/// No volume's name has a colon.
const MANUAL_TAG: &str = "roadstead:manual";

/// Metadata recorded in a new snapshot.
#[derive(Debug, Clone, Copy, Default)]
pub struct Origin<'a> {
    pub taken_at_ms: i64,
    pub host: &'a str,
    pub volume: &'a str,
    pub is_manual: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SnapshotInfo {
    pub id: Id,
    pub taken_at_ms: i64,
    /// The size of its files.
    pub bytes: u64,
    /// How much it added to the repository.
    pub added_bytes: u64,
    pub is_damaged: bool,
    pub is_manual: bool,
    pub(super) tree: Id,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct SnapshotFile {
    time: String,
    tree: Id,
    paths: Vec<String>,
    hostname: String,
    tags: Vec<String>,
    summary: Summary,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Summary {
    total_bytes_processed: u64,
    data_added_packed: u64,
}

impl Repository {
    /// Lists the snapshots, oldest first. Only a snapshot whose own file is damaged is marked so; see [`Self::checked_snapshots`].
    pub(crate) fn snapshots(&self) -> io::Result<Vec<SnapshotInfo>> {
        let mut snapshots = Vec::new();
        for (id, size) in self.backend.list(FileKind::Snapshot)? {
            snapshots.push(
                match unless_damaged(
                    self.read_json::<SnapshotFile>(FileKind::Snapshot.file(id), size),
                )? {
                    Some(file) => SnapshotInfo {
                        id,
                        taken_at_ms: file
                            .time
                            .parse::<jiff::Timestamp>()
                            .map_err(io::Error::other)?
                            .as_millisecond(),
                        bytes: file.summary.total_bytes_processed,
                        added_bytes: file.summary.data_added_packed,
                        is_damaged: false,
                        is_manual: file.tags.iter().any(|tag| tag == MANUAL_TAG),
                        tree: file.tree,
                    },
                    None => SnapshotInfo {
                        id,
                        is_damaged: true,
                        ..SnapshotInfo::default()
                    },
                },
            );
        }
        snapshots.sort_by_key(|snapshot| snapshot.taken_at_ms);
        Ok(snapshots)
    }

    pub(super) fn root_tree(&self, snapshot: Id) -> io::Result<Id> {
        let found = self
            .backend
            .list(FileKind::Snapshot)?
            .into_iter()
            .find(|(id, _)| *id == snapshot);
        let (_, size) = found.ok_or_else(|| {
            damage(format!(
                "snapshot {snapshot:.8} is missing from its repository"
            ))
        })?;
        Ok(self
            .read_json::<SnapshotFile>(FileKind::Snapshot.file(snapshot), size)?
            .tree)
    }

    pub(crate) fn add_snapshot(&self, root: Id, bytes: u64, origin: Origin<'_>) -> io::Result<Id> {
        self.flush_packs()?;
        self.save_index()?;
        let sizes =
            std::collections::HashMap::<Id, u64>::from_iter(self.backend.list(FileKind::Pack)?);
        if let Some(pack) = self
            .index
            .lock()
            .packs
            .iter()
            .find(|pack| sizes.get(&pack.id) != Some(&pack.size()))
        {
            return Err(damage(format!(
                "pack {:.8} was deleted or damaged during the snapshot",
                pack.id
            )));
        }
        let file = SnapshotFile {
            time: jiff::Timestamp::from_millisecond(origin.taken_at_ms)
                .map_err(io::Error::other)?
                .to_string(),
            tree: root,
            paths: vec![format!("/{}", tree::ROOT)],
            hostname: origin.host.to_owned(),
            tags: [origin.volume]
                .into_iter()
                .chain(origin.is_manual.then_some(MANUAL_TAG))
                .map(str::to_owned)
                .collect(),
            summary: Summary {
                total_bytes_processed: bytes,
                data_added_packed: self.written_bytes.swap(0, Relaxed),
            },
        };
        self.write_json(FileKind::Snapshot, &file)
    }
}
