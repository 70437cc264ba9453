//! A time series store with three tiers: 10-second resolution for a day, 1 minute for two weeks, and 1 hour for a year.
//!
//! Batches are written to memory and a journal. `settle` flushes memory into the chunks of all tiers. Replicas merge in
//! any order (see `point`), so a server repairs its store by importing the windows whose digests differ from another
//! server's. The store never reads the clock, and any call may block on disk I/O.

mod batch;
mod chunk;
mod file;
mod point;
mod read;
mod series;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{fs, io};

use parking_lot::{Mutex, RwLock};
use tracing::warn;

pub use batch::Batch;
use chunk::Chunk;
use file::{Change, File};
pub use file::{Content, Window};
pub use point::{Point, Tier};
pub use read::{PointsBySeries, Selection};
pub use series::Series;

const FILE: &str = "metrics.redb";
const DAMAGED_FILE: &str = "metrics.damaged";
/// How many seconds of points stay in memory while the file is unwritable.
const KEPT_IN_MEMORY: u64 = 1800;
const PAGE_BYTES: usize = 1 << 20;
/// Maximum number of series per name that `add` accepts between calls to `settle`. Bounds the memory that clients can
/// consume.
const MAX_ADDED: usize = 10_000;

/// An error storing or reading metrics.
#[derive(Debug, thiserror::Error)]
pub enum MetricsError {
    #[error("cannot use {FILE}")]
    File(#[source] Box<redb::Error>),
    #[error("points of a metric are damaged or of a newer version")]
    Malformed,
    #[error("the disk is nearly full")]
    NoRoom,
    #[error(
        "the query reads more than {0} points; ask for fewer series, a shorter time or a longer step"
    )]
    TooManyPoints(usize),
    #[error("the query reads more than {0} series; name a metric, more labels or a shorter time")]
    TooManySeries(usize),
    #[error(
        "at most {MAX_ADDED} metrics can receive samples at a time; use fewer dimension values"
    )]
    TooManyAdded,
}

impl<E: Into<redb::Error>> From<E> for MetricsError {
    fn from(error: E) -> Self {
        Self::File(Box::new(error.into()))
    }
}

/// The metrics of one server.
#[derive(Debug)]
pub struct MetricStore {
    directory: PathBuf,
    most_bytes: u64,
    has_room: fn(&Path) -> bool,
    /// Opened when it is needed, and again after a failure.
    file: Mutex<Option<Arc<File>>>,
    /// The points since the last `settle`.
    recent: RwLock<BTreeMap<Series, Chunk>>,
    /// Repeating points are not continued beyond this time.
    newest: AtomicU64,
    /// Serializes writers. Readers do not take this lock.
    turn: Mutex<()>,
}

impl MetricStore {
    /// Returns the store in `directory`, with a size limit for points. The file only grows while `has_room` returns
    /// true.
    #[must_use]
    pub fn new(directory: PathBuf, most_bytes: u64, has_room: fn(&Path) -> bool) -> Self {
        Self {
            directory,
            most_bytes,
            has_room,
            file: Mutex::default(),
            recent: RwLock::default(),
            newest: AtomicU64::default(),
            turn: Mutex::default(),
        }
    }

    /// Records points in the finest tier.
    ///
    /// # Errors
    /// Fails if the points cannot be written to disk. They are still kept in memory.
    pub fn record(&self, batch: &Batch) -> Result<(), MetricsError> {
        let _turn = self.turn.lock();
        self.remember(batch)?;
        self.grow(|change| change.append_to_journal(batch))
    }

    /// Accumulates samples into their steps' existing points, and returns the results for other stores to `record`.
    /// Only one store may add to a series.
    ///
    /// # Errors
    /// Fails without adding anything if the disk write fails or the samples create too many series.
    pub fn add(&self, samples: Vec<(Series, Point)>) -> Result<Batch, MetricsError> {
        let _turn = self.turn.lock();
        self.admit(&samples)?;
        let (tier, mut steps) = (Tier::SECONDS, BTreeMap::<_, Point>::new());
        for (series, mut sample) in samples {
            sample.at -= sample.at % tier.step;
            steps.entry((series, sample.at)).or_default().add(&sample);
        }
        let mut points = Vec::new();
        for ((series, at), more) in steps {
            let known = self.read(&Selection::new(&series, tier, at..at + tier.step))?;
            let mut point = known
                .get(&series)
                .and_then(|known| known.first().copied())
                .unwrap_or_default();
            point.add(&more);
            points.push((series, point));
        }
        let batch = Batch::from_points(&points);
        self.grow(|change| change.append_to_journal(&batch))?;
        self.remember(&batch)?;
        Ok(batch)
    }

    /// Flushes in-memory points into the tiers, and enforces the retention and size limits.
    ///
    /// # Errors
    /// Fails if the points cannot be written to disk.
    pub fn settle(&self, now: u64) -> Result<(), MetricsError> {
        let _turn = self.turn.lock();
        let filed = self.grow(|change| {
            for (series, chunk) in self.recent.read().iter() {
                change.merge(Tier::SECONDS, series, &chunk::decode(&chunk.bytes)?)?;
            }
            change.clear_journal()
        });
        match filed {
            Ok(()) => self.recent.write().clear(),
            Err(_) => self.forget_before(now.saturating_sub(KEPT_IN_MEMORY))?,
        }
        let expired = expired(self.windows()?, now, self.most_bytes);
        if !expired.is_empty() {
            self.with_file(|file| {
                file.change(|change| expired.iter().try_for_each(|window| change.remove(*window)))
            })?;
        }
        filed
    }

    /// Returns the windows as of the last `settle` or `import`.
    ///
    /// # Errors
    /// Fails when the file cannot be read.
    pub fn windows(&self) -> Result<BTreeMap<Window, Content>, MetricsError> {
        self.with_file(File::windows)
    }

    /// Returns a page of a window and the cursor for the next page. Pass an empty string for the first page.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn export(
        &self,
        window: Window,
        from: String,
    ) -> Result<(Batch, Option<String>), MetricsError> {
        let (mut plain, mut next) = (Vec::new(), None);
        self.with_file(|file| {
            file.scan(window, &Series(from), |series, chunk| {
                if plain.len() >= PAGE_BYTES {
                    next = Some(series.0);
                    return Ok(ControlFlow::Break(()));
                }
                batch::append(&mut plain, &series, chunk);
                Ok(ControlFlow::Continue(()))
            })
        })?;
        Ok((Batch::pack(&plain), next))
    }

    /// Merges a page exported by another store.
    ///
    /// # Errors
    /// Fails if the page is corrupt or cannot be written to disk.
    pub fn import(&self, tier: Tier, page: &Batch) -> Result<(), MetricsError> {
        let chunks = page.unpack()?;
        let _turn = self.turn.lock();
        self.grow(|change| {
            chunks
                .iter()
                .try_for_each(|(series, chunk)| change.merge(tier, series, &chunk::decode(chunk)?))
        })
    }

    fn admit(&self, samples: &[(Series, Point)]) -> Result<(), MetricsError> {
        let recent = self.recent.read();
        let series = samples.iter().map(|(series, _)| series);
        let new: BTreeSet<_> = series
            .filter(|series| !recent.contains_key(series))
            .collect();
        for name in new
            .iter()
            .map(|series| Series::new(series.name(), &[]))
            .collect::<BTreeSet<_>>()
        {
            let known = recent
                .range(&name..)
                .take_while(|(series, _)| series.begins_with(&name));
            if known.count() + new.len() > MAX_ADDED {
                return Err(MetricsError::TooManyAdded);
            }
        }
        Ok(())
    }

    fn remember(&self, batch: &Batch) -> Result<(), MetricsError> {
        let chunks = batch.unpack()?;
        let mut recent = self.recent.write();
        for (series, chunk) in chunks {
            let known = recent.entry(series).or_default();
            for point in chunk::decode(&chunk)? {
                known.insert(&point)?;
                self.newest.fetch_max(point.time(), Relaxed);
            }
        }
        Ok(())
    }

    fn forget_before(&self, oldest: u64) -> Result<(), MetricsError> {
        let mut recent = self.recent.write();
        for chunk in recent.values_mut() {
            let mut points = chunk::decode(&chunk.bytes)?;
            points.retain(|point| point.at >= oldest);
            *chunk = Chunk::from_points(&points);
        }
        recent.retain(|_, chunk| !chunk.bytes.is_empty());
        Ok(())
    }

    fn grow(
        &self,
        make: impl FnOnce(&Change) -> Result<(), MetricsError>,
    ) -> Result<(), MetricsError> {
        if !(self.has_room)(&self.directory) {
            return Err(MetricsError::NoRoom);
        }
        self.with_file(|file| file.change(make))
    }

    fn with_file<T>(
        &self,
        work: impl FnOnce(&File) -> Result<T, MetricsError>,
    ) -> Result<T, MetricsError> {
        let file = match &mut *self.file.lock() {
            Some(file) => Arc::clone(file),
            closed => Arc::clone(closed.insert(Arc::new(self.open()?))),
        };
        let done = work(&file);
        // After an I/O error, redb fails every operation until it is reopened.
        if matches!(done, Err(MetricsError::File(_))) {
            *self.file.lock() = None;
        }
        done
    }

    fn open(&self) -> Result<File, MetricsError> {
        let path = self.directory.join(FILE);
        let opened = File::open(&path).and_then(|file| {
            file.journal()?
                .iter()
                .try_for_each(|batch| self.remember(batch))?;
            Ok(file)
        });
        match opened {
            Err(error) if is_damage(&error) => {
                warn!(
                    error = &error as &dyn std::error::Error,
                    "starting with empty metrics; the old file is now {DAMAGED_FILE}"
                );
                fs::rename(&path, self.directory.join(DAMAGED_FILE))?;
                File::open(&path)
            }
            opened => opened,
        }
    }
}

fn is_damage(error: &MetricsError) -> bool {
    let MetricsError::File(error) = error else {
        return matches!(error, MetricsError::Malformed);
    };
    match &**error {
        redb::Error::Io(error) => matches!(
            error.kind(),
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof
        ),
        other => matches!(other, redb::Error::Corrupted(_)),
    }
}

/// Returns the windows to remove: those past retention, then the oldest of the largest tier until the rest fit.
fn expired(mut windows: BTreeMap<Window, Content>, now: u64, most_bytes: u64) -> Vec<Window> {
    let over = windows.extract_if(.., |window, _| window.is_over(now));
    let mut expired: Vec<Window> = over.map(|(window, _)| window).collect();
    loop {
        let mut tiers = BTreeMap::new();
        for (window, content) in &windows {
            tiers.entry(window.tier).or_insert((0, *window)).0 += content.bytes;
        }
        let bytes: u64 = tiers.values().map(|(bytes, _)| bytes).sum();
        let Some((_, oldest)) = tiers.into_values().max().filter(|_| bytes > most_bytes) else {
            return expired;
        };
        windows.remove(&oldest);
        expired.push(oldest);
    }
}

#[cfg(test)]
mod tests;
