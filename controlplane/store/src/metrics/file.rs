//! The file of the metrics, in redb: a journal of the newest batches, and a table of chunks for each window of each tier.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::path::Path;

use redb::{
    Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, TableError,
    WriteTransaction,
};

use super::chunk::{self, Chunk};
use super::{Batch, MetricsError, Point, Series, Tier};

const JOURNAL: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("journal");
/// Maps a window's (step, start) to its (size, digest).
const WINDOWS: TableDefinition<'_, (u64, u64), (u64, u64)> = TableDefinition::new("windows");
type Chunks<'a> = TableDefinition<'a, &'static str, &'static [u8]>;
/// Small, because the kernel's page cache also holds the file and is reclaimable.
const CACHE_BYTES: usize = 4 << 20;

/// A time span within a tier: the unit of expiry and of comparison between servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Window {
    pub tier: Tier,
    pub start: u64,
}

impl Window {
    fn around(tier: Tier, at: u64) -> Self {
        Self {
            tier,
            start: at - at % tier.window,
        }
    }

    pub(super) fn is_over(self, now: u64) -> bool {
        now.saturating_sub(self.start) > self.tier.window + self.tier.kept()
    }

    fn key(self) -> (u64, u64) {
        (self.tier.step, self.start)
    }

    fn table(self) -> String {
        format!("{}/{}", self.tier.step, self.start)
    }
}

/// The size and digest of a window.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Content {
    pub bytes: u64,
    /// The sum of the checksums of its chunks: equal on servers that have the same points.
    pub digest: u64,
}

impl Content {
    fn from_chunk(series: &Series, chunk: &[u8]) -> Self {
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(series.0.as_bytes());
        checksum.update(chunk);
        Self {
            bytes: (series.0.len() + chunk.len()) as u64,
            digest: checksum.finalize().into(),
        }
    }
}

#[derive(Debug)]
pub(super) struct File(Database);

impl File {
    pub(super) fn open(path: &Path) -> Result<Self, MetricsError> {
        let file = Self(
            Database::builder()
                .set_cache_size(CACHE_BYTES)
                .create(path)?,
        );
        file.change(|change| {
            change.0.open_table(JOURNAL)?;
            change.0.open_table(WINDOWS)?;
            Ok(())
        })?;
        Ok(file)
    }

    /// Commits a change atomically and durably.
    pub(super) fn change(
        &self,
        make: impl FnOnce(&Change) -> Result<(), MetricsError>,
    ) -> Result<(), MetricsError> {
        let mut change = Change(self.0.begin_write()?);
        // Without it, the whole file is read after a crash.
        change.0.set_quick_repair(true);
        make(&change)?;
        Ok(change.0.commit()?)
    }

    pub(super) fn journal(&self) -> Result<Vec<Batch>, MetricsError> {
        let journal = self.0.begin_read()?.open_table(JOURNAL)?;
        journal
            .iter()?
            .map(|entry| Ok(Batch(entry?.1.value().to_vec())))
            .collect()
    }

    pub(super) fn windows(&self) -> Result<BTreeMap<Window, Content>, MetricsError> {
        let table = self.0.begin_read()?.open_table(WINDOWS)?;
        let mut windows = BTreeMap::new();
        for entry in table.iter()? {
            let (key, value) = entry?;
            let ((step, start), (bytes, digest)) = (key.value(), value.value());
            let window = Tier::of_step(step).map(|tier| Window { tier, start });
            windows.extend(window.map(|window| (window, Content { bytes, digest })));
        }
        Ok(windows)
    }

    /// Returns the windows of a tier that overlap a span of time, oldest first.
    pub(super) fn windows_in(
        &self,
        tier: Tier,
        range: &Range<u64>,
    ) -> Result<Vec<Window>, MetricsError> {
        let table = self.0.begin_read()?.open_table(WINDOWS)?;
        let keys = Window::around(tier, range.start).key()..(tier.step, range.end.max(range.start));
        table
            .range(keys)?
            .map(|entry| Ok(Window::around(tier, entry?.0.value().1)))
            .collect()
    }

    /// Visits the chunks of a window in the order of their series, beginning at `from`.
    pub(super) fn scan(
        &self,
        window: Window,
        from: &Series,
        mut visit: impl FnMut(Series, &[u8]) -> Result<ControlFlow<()>, MetricsError>,
    ) -> Result<(), MetricsError> {
        let table = match self
            .0
            .begin_read()?
            .open_table(Chunks::new(&window.table()))
        {
            // It has just expired.
            Err(TableError::TableDoesNotExist(_)) => return Ok(()),
            table => table?,
        };
        for entry in table.range(from.0.as_str()..)? {
            let (series, chunk) = entry?;
            if visit(Series(series.value().to_owned()), chunk.value())?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// One transaction.
pub(super) struct Change(WriteTransaction);

impl Change {
    pub(super) fn append_to_journal(&self, batch: &Batch) -> Result<(), MetricsError> {
        let mut journal = self.0.open_table(JOURNAL)?;
        let next = journal.last()?.map_or(0, |(last, _)| last.value() + 1);
        journal.insert(next, batch.0.as_slice())?;
        Ok(())
    }

    pub(super) fn clear_journal(&self) -> Result<(), MetricsError> {
        self.0.delete_table(JOURNAL)?;
        self.0.open_table(JOURNAL)?;
        Ok(())
    }

    pub(super) fn remove(&self, window: Window) -> Result<(), MetricsError> {
        self.0.delete_table(Chunks::new(&window.table()))?;
        self.0.open_table(WINDOWS)?.remove(window.key())?;
        Ok(())
    }

    /// Merges points into a tier and rolls them up into the coarser tiers.
    pub(super) fn merge(
        &self,
        tier: Tier,
        series: &Series,
        points: &[Point],
    ) -> Result<(), MetricsError> {
        for some in points.chunk_by(|point, next| point.at / tier.window == next.at / tier.window) {
            let changed = self.merge_chunk(Window::around(tier, some[0].at), series, some)?;
            if let (Some(whole), Some(coarser)) = (changed, tier.coarser()) {
                self.merge(
                    coarser,
                    series,
                    &coarser.roll_up(&tier.expand(&whole, 0, None)),
                )?;
            }
        }
        Ok(())
    }

    /// Returns all points of the chunk if it has changed.
    fn merge_chunk(
        &self,
        window: Window,
        series: &Series,
        more: &[Point],
    ) -> Result<Option<Vec<Point>>, MetricsError> {
        let mut chunks = self.0.open_table(Chunks::new(&window.table()))?;
        let old = chunks
            .get(series.0.as_str())?
            .map(|old| old.value().to_vec());
        let mut points = chunk::decode(old.as_deref().unwrap_or_default())?;
        window.tier.merge(&mut points, more);
        let new = Chunk::from_points(&points).bytes;
        if old.as_ref() == Some(&new) {
            return Ok(None);
        }
        chunks.insert(series.0.as_str(), new.as_slice())?;

        let old = old
            .map(|old| Content::from_chunk(series, &old))
            .unwrap_or_default();
        let new = Content::from_chunk(series, &new);
        let mut windows = self.0.open_table(WINDOWS)?;
        let (bytes, digest) = windows
            .get(window.key())?
            .map_or((0, 0), |known| known.value());
        let content = (
            (bytes + new.bytes).saturating_sub(old.bytes),
            (digest + new.digest).saturating_sub(old.digest),
        );
        windows.insert(window.key(), content)?;
        Ok(Some(points))
    }
}
