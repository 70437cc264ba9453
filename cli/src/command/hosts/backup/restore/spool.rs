//! Holds selected entries of a backup on disk, so that nothing is restored before the whole file is verified.

use std::collections::BTreeMap;
use std::env;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Take, Write as _};
use std::ops::Range;
use std::path::PathBuf;

use anyhow::Context as _;
use roadstead_base::backup_file::Opened;
use roadstead_base::error::Error;

pub(super) struct Spool {
    /// Has no name, so decrypted data does not outlive the process.
    file: File,
    entries: BTreeMap<String, Range<u64>>,
}

impl Spool {
    pub(super) fn extract(
        backup: &Opened,
        mut is_wanted: impl FnMut(&str) -> bool,
    ) -> Result<Self, Error> {
        // /tmp is often in memory.
        let directory =
            env::var_os("TMPDIR").map_or_else(|| PathBuf::from("/var/tmp"), PathBuf::from);
        let explain = |error: io::Error| {
            io::Error::other(format!(
                "cannot write a temporary file in {}: {error}; set TMPDIR to another directory",
                directory.display()
            ))
        };
        backup.read(|source, key| {
            let mut file = tempfile::tempfile_in(&directory).map_err(explain)?;
            let mut entries: BTreeMap<String, Range<u64>> = BTreeMap::new();
            let mut length = 0;
            roadstead_backup::read(source, key, |name, data| {
                if is_wanted(name) {
                    file.write_all(data).map_err(explain)?;
                    let range = entries.entry(name.to_owned()).or_insert(length..length);
                    length += data.len() as u64;
                    range.end = length;
                }
                Ok(())
            })?;
            Ok(Self { file, entries })
        })
    }

    /// Readers share one file position, so finish an entry before you open the next.
    pub(super) fn open(&self, name: &str) -> anyhow::Result<Take<File>> {
        let range = self
            .entries
            .get(name)
            .with_context(|| format!("the backup has no entry {name}"))?;
        let mut file = self.file.try_clone()?;
        file.seek(SeekFrom::Start(range.start))?;
        Ok(file.take(range.end - range.start))
    }
}
