//! A binary that is uploaded in chunks. Each chunk is hashed and synced on arrival, so that no single command takes
//! long on a slow host.

use std::fmt;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use roadstead_base::checksum::digest_of;

const MAX_BINARY_BYTES: u64 = 1 << 30;

pub(super) struct Draft {
    path: PathBuf,
    /// The file's length and running hash, as long as chunks have arrived in order.
    hashed: Mutex<Option<(u64, Context)>>,
}

impl fmt::Debug for Draft {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(formatter)
    }
}

impl Draft {
    pub(super) fn new(path: PathBuf) -> Self {
        let hashed = Mutex::default();
        Self { path, hashed }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Truncates the file to `offset` and appends a chunk.
    pub(super) fn receive(&self, offset: u64, data: &[u8]) -> anyhow::Result<()> {
        let end = offset.saturating_add(data.len() as u64);
        ensure!(
            end <= MAX_BINARY_BYTES,
            "the binary must be at most {} MiB",
            MAX_BINARY_BYTES >> 20
        );
        let mut hashed = self.hashed.lock();
        let before = match hashed.take() {
            _ if offset == 0 => Some(Context::new(&SHA256)),
            Some((length, hash)) if length == offset => Some(hash),
            Some(_) | None => None,
        };
        let mut file = OpenOptions::new()
            .append(true)
            .create(true)
            .mode(0o755)
            .open(&self.path)?;
        ensure!(
            offset <= file.metadata()?.len(),
            "the data before byte {offset} was not received"
        );
        file.set_len(offset)?;
        let written = file.write_all(data).and_then(|()| file.sync_data());
        // Truncate on failure, in case the upload filled the disk.
        written
            .or_else(|error| file.set_len(0).and(Err(error)))
            .context("cannot write the binary")?;
        *hashed = before.map(|mut hash| {
            hash.update(data);
            (end, hash)
        });
        Ok(())
    }

    /// Returns the digest of the received data.
    pub(super) fn digest(&self) -> io::Result<String> {
        match self.hashed.lock().take() {
            Some((_, hash)) => Ok(hex::encode(hash.finish())),
            None => digest_of(&self.path),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_matches_the_file_after_repeated_or_restarted_parts() {
        let directory = tempfile::tempdir().unwrap();
        let draft = Draft::new(directory.path().join("draft"));
        let in_order: &[(u64, &str)] = &[(0, "ab"), (2, "cd")];
        let repeated = &[(0, "ab"), (2, "xx"), (2, "c"), (3, "d")];
        let begun_anew = &[(0, "other"), (0, "a"), (1, "bcd")];
        for parts in [in_order, repeated, begun_anew] {
            for (offset, part) in parts {
                draft.receive(*offset, part.as_bytes()).unwrap();
            }
            assert_eq!(std::fs::read(draft.path()).unwrap(), b"abcd");
            assert_eq!(draft.digest().unwrap(), digest_of(draft.path()).unwrap());
        }
        let gap = draft.receive(5, b"f").unwrap_err();
        assert_eq!(gap.to_string(), "the data before byte 5 was not received");
    }
}
