//! Deletes old lines, by retention and when space runs out, and counts the lines that were lost.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tracing::warn;

use super::{Entry, LogStore, LogStream, Span};
use crate::line::{self, Line};

const LOSSES: &str = "losses.json";
const MAX_STREAMS: u64 = 50_000;
/// An eviction frees this fraction beyond the excess, so that it does not run for every part.
const HEADROOM: u64 = 50;
const REMEMBERED_MS: i64 = 30 * 24 * 3_600_000;

/// Times are milliseconds since the epoch, or 0 for never.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Losses {
    /// Lines that hosts could not deliver.
    pub dropped_lines: u64,
    pub dropped_at: i64,
    /// Lines that were deleted to make room.
    pub evicted_lines: u64,
    pub evicted_at: i64,
    /// The timestamp of the newest evicted line.
    pub evicted_until: i64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupUsage {
    pub local_bytes: u64,
    pub archived_bytes: u64,
    pub oldest: Option<i64>,
    pub losses: Losses,
}

impl GroupUsage {
    /// Adds another server's figures. Each line is dropped once, but evicted from every server that has it.
    pub fn add(&mut self, other: &Self) {
        self.local_bytes += other.local_bytes;
        self.archived_bytes += other.archived_bytes;
        self.oldest = self.oldest.into_iter().chain(other.oldest).min();
        let (own, other) = (&mut self.losses, other.losses);
        own.dropped_lines = own.dropped_lines.saturating_add(other.dropped_lines);
        own.dropped_at = own.dropped_at.max(other.dropped_at);
        own.evicted_lines = own.evicted_lines.max(other.evicted_lines);
        own.evicted_at = own.evicted_at.max(other.evicted_at);
        own.evicted_until = own.evicted_until.max(other.evicted_until);
    }
}

#[derive(Debug, Clone, Copy)]
enum Limit {
    Bytes,
    Streams,
}

impl Limit {
    fn measure(self, entry: &Entry) -> u64 {
        let bytes = entry.log.lock().size();
        match self {
            Self::Bytes => bytes,
            Self::Streams => bytes.min(1),
        }
    }

    /// Returns the time by which a log's turn comes.
    fn age(self, entry: &Entry) -> Option<Reverse<i64>> {
        let log = entry.log.lock();
        let file = match self {
            Self::Bytes => log.files().next(),
            Self::Streams => log.files().next_back(),
        };
        file.map(|file| Reverse(file.written_at))
    }
}

impl LogStore {
    /// Deletes the files that were last written before their stream's cutoff.
    pub fn expire(&self, cutoff: impl Fn(&LogStream) -> Option<i64>, now: i64) {
        for entry in self.select(|_| true) {
            let cutoff = cutoff(&entry.stream);
            self.change(&entry, |log| {
                while log
                    .remove_oldest(&self.folder, |file| Some(file.written_at) < cutoff)
                    .is_some()
                {}
            });
        }
        self.forget_empty_logs();
        self.losses
            .lock()
            .retain(|_, losses| now - losses.dropped_at.max(losses.evicted_at) < REMEMBERED_MS);
    }

    /// Evicts lines until the store is within its capacity and within `max_bytes`.
    pub fn make_room(&self, max_bytes: u64, now: i64) {
        let mut losses = self.losses.lock();
        let streams = self.logs.lock().len() as u64;
        for (limit, used, max) in [
            (Limit::Bytes, self.size(), self.capacity.min(max_bytes)),
            (Limit::Streams, streams, MAX_STREAMS),
        ] {
            // A disabled store keeps its existing logs.
            if used > max && self.capacity > 0 {
                self.evict(limit, max - max / HEADROOM, |group, file| {
                    let losses = losses.entry(group.to_owned()).or_default();
                    losses.evicted_lines += file.lines;
                    losses.evicted_at = now;
                    losses.evicted_until = losses.evicted_until.max(file.newest);
                });
                self.forget_empty_logs();
                self.write_losses(&losses);
            }
        }
    }

    /// Repeatedly deletes the oldest file of the largest group.
    fn evict(&self, limit: Limit, target: u64, mut evicted: impl FnMut(&str, Span)) {
        let entries = self.select(|_| true);
        let mut groups = BTreeMap::<&str, (u64, BinaryHeap<_>)>::new();
        for (index, entry) in entries.iter().enumerate() {
            let (used, oldest) = groups.entry(&entry.stream.group).or_default();
            *used += limit.measure(entry);
            oldest.extend(limit.age(entry).map(|age| (age, index)));
        }
        while groups.values().map(|(used, _)| used).sum::<u64>() > target
            && let Some((used, oldest)) = groups.values_mut().max_by_key(|(used, _)| *used)
        {
            let Some((_, index)) = oldest.pop() else {
                *used = 0;
                continue;
            };
            let entry = &entries[index];
            let before = limit.measure(entry);
            if let Some(file) = self.change(entry, |log| log.remove_oldest(&self.folder, |_| true))
            {
                evicted(&entry.stream.group, file);
            }
            *used = (*used + limit.measure(entry)).saturating_sub(before);
            oldest.extend(limit.age(entry).map(|age| (age, index)));
        }
    }

    /// An entry that someone else holds may be about to receive lines.
    fn forget_empty_logs(&self) {
        self.logs.lock().retain(|_, entry| {
            Arc::get_mut(entry).is_none_or(|entry| entry.log.get_mut().size() > 0)
        });
    }

    /// Counts the lines that the agent's notices among `lines` report as dropped.
    pub fn count_dropped(&self, group: &str, lines: &[u8], now: i64) {
        let counts = line::split(lines).filter_map(|line| Line::parse(line)?.dropped_lines());
        if let Some(dropped) = counts.reduce(u64::saturating_add) {
            let mut all = self.losses.lock();
            let losses = all.entry(group.to_owned()).or_default();
            losses.dropped_lines = losses.dropped_lines.saturating_add(dropped);
            losses.dropped_at = now;
            self.write_losses(&all);
        }
    }

    #[must_use]
    pub fn usage(&self) -> BTreeMap<String, GroupUsage> {
        let mut groups = BTreeMap::from_iter(self.losses.lock().iter().map(|(group, losses)| {
            (
                group.clone(),
                GroupUsage {
                    losses: *losses,
                    ..GroupUsage::default()
                },
            )
        }));
        for entry in self.select(|_| true) {
            let log = entry.log.lock();
            groups
                .entry(entry.stream.group.clone())
                .or_default()
                .add(&GroupUsage {
                    local_bytes: log.size(),
                    archived_bytes: log
                        .segments
                        .iter()
                        .filter(|segment| segment.archived.is_some())
                        .map(|segment| segment.block_bytes())
                        .sum(),
                    oldest: log
                        .extent()
                        .filter(|extent| extent.lines > 0)
                        .map(|extent| extent.oldest),
                    losses: Losses::default(),
                });
        }
        groups
    }

    fn write_losses(&self, losses: &BTreeMap<String, Losses>) {
        let write = || -> io::Result<()> {
            let draft = self.folder.join("losses.new");
            fs::write(&draft, serde_json::to_vec(losses)?)?;
            fs::rename(draft, self.folder.join(LOSSES))
        };
        if let Err(error) = write() {
            warn!(%error, "cannot store the counts of lost log lines");
        }
    }
}

pub(super) fn read_losses(folder: &Path) -> BTreeMap<String, Losses> {
    fs::read(folder.join(LOSSES))
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default()
}
