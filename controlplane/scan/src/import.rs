//! Converts OSV records into per-release advisories.
//!
//! Records are streamed, and only the fields needed for matching are kept. If two records share an ID, the more
//! recently modified one wins, even if it is a withdrawal.

mod cvss;
mod files;
mod ranges;
mod rating;
mod record;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use crate::{
    Advisories, ScanError,
    advisories::{Advisory, Affected, Entry},
    release::Release,
};
use record::Record;

/// The OSV records that were read so far.
#[derive(Debug, Default)]
pub struct Import {
    records: BTreeMap<String, ImportedRecord>,
    /// Interned entries. Ubuntu repeats identical data for a hundred kernels in thousands of records.
    shared: BTreeSet<Arc<Affected>>,
    count: usize,
}

#[derive(Debug)]
struct ImportedRecord {
    modified: String,
    entries: Vec<(Release, Entry)>,
}

impl Import {
    /// Reads a zip archive, a directory of JSON files, or a JSON file with one record or an array of them.
    ///
    /// `progress` is called after each record with their number so far, including earlier calls.
    pub fn read(&mut self, path: &Path, progress: &mut dyn FnMut(usize)) -> Result<(), ScanError> {
        files::read(path, &mut |record| {
            self.add(record);
            self.count += 1;
            progress(self.count);
        })
    }

    /// Returns the advisories of each supported release in the records, sorted by release.
    pub fn finish(self) -> Vec<Advisories> {
        let mut releases = BTreeMap::<_, Vec<_>>::new();
        for (release, entry) in self.records.into_values().flat_map(|kept| kept.entries) {
            releases.entry(release).or_default().push(entry);
        }
        releases
            .into_iter()
            .map(|(release, entries)| Advisories::new(release, entries))
            .collect()
    }

    fn add(&mut self, record: Record) {
        // Without the zone, which is always UTC, times of any precision compare as text.
        let modified = record
            .modified
            .as_deref()
            .unwrap_or_default()
            .trim_end_matches('Z')
            .to_owned();
        if self
            .records
            .get(&record.id)
            .is_none_or(|kept| kept.modified <= modified)
        {
            let entries = if record.is_vulnerability() {
                self.entries(&record)
            } else {
                Vec::new()
            };
            self.records
                .insert(record.id, ImportedRecord { modified, entries });
        }
    }

    fn entries(&mut self, record: &Record) -> Vec<(Release, Entry)> {
        let summary: Arc<str> = record.short_summary().into();
        let mut entries = BTreeMap::<_, Entry>::new();
        for (release, package, item) in record.packages() {
            let affected = self.share(Affected {
                package: package.to_owned(),
                severity: rating::severity(record, item),
                ranges: ranges::of(item, release.format),
            });
            let (_, packages) = entries.entry(release).or_insert_with(|| {
                let advisory = Advisory {
                    id: record.id.clone(),
                    cves: record.cves(Some(item)),
                    summary: Arc::clone(&summary),
                };
                (advisory, Vec::new())
            });
            packages.push(affected);
        }
        entries.into_iter().collect()
    }

    fn share(&mut self, mut affected: Affected) -> Arc<Affected> {
        if let Some(shared) = self.shared.get(&affected) {
            return Arc::clone(shared);
        }
        affected.ranges.shrink_to_fit();
        let shared = Arc::new(affected);
        self.shared.insert(Arc::clone(&shared));
        shared
    }
}
