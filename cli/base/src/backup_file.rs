//! An open backup file with its key, and the description of the data that it does not cover.

use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_backup::Key;
use roadstead_client::proto::console::BackupGaps;

use crate::error::Error;
use crate::output::grid::{MAX_LISTED, name_list, time};
use crate::output::progress::byte_counter;

/// The key that opens a cluster's automatic backups.
pub struct RecoveryKey {
    /// Shown to the user once, and never stored.
    pub secret: String,
    pub recipient: String,
}

impl std::fmt::Debug for RecoveryKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("RecoveryKey")
            .finish_non_exhaustive()
    }
}

impl RecoveryKey {
    pub const PREFIX: &str = "AGE-SECRET-KEY-1";

    #[must_use]
    pub fn generate() -> Self {
        let (file, recipient) = Key::generate();
        let secret = file.lines().find(|line| line.starts_with(Self::PREFIX));
        Self {
            secret: secret.expect("a key file has a key").to_owned(),
            recipient,
        }
    }

    /// Returns the text that hands over a key. Saved to a file, it works with `--key-file`.
    #[must_use]
    pub fn notice(secret: &str) -> String {
        format!(
            "This is the cluster's recovery key. It is shown only once, and the servers do not keep it:\n\n  {secret}\n\n\
             Store it outside the cluster, such as in a password manager. You need it to restore a backup."
        )
    }
}

/// An open backup file and its key.
#[derive(Debug)]
pub struct Opened {
    path: PathBuf,
    file: File,
    key: Key,
}

impl Opened {
    pub fn new(path: &Path, key: impl FnOnce() -> Result<Key, Error>) -> Result<Self, Error> {
        let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
        Ok(Self {
            path: path.to_owned(),
            file,
            key: key()?,
        })
    }

    /// Rewinds the file and passes it to `read`.
    ///
    /// # Errors
    /// Fails if `read` fails.
    pub fn read<T>(
        &self,
        read: impl FnOnce(Box<dyn Read>, &Key) -> io::Result<T>,
    ) -> Result<T, Error> {
        let opened = self
            .file
            .try_clone()
            .and_then(|mut file| file.rewind().map(|()| file));
        let outcome =
            opened.and_then(|file| read(Box::new(byte_counter("read").wrap_read(file)), &self.key));
        Ok(outcome.with_context(|| format!("cannot use {}", self.path.display()))?)
    }
}

/// Appends the data that a backup does not cover.
pub fn with_gaps(summary: String, gaps: Option<&BackupGaps>) -> String {
    let Some(gaps) = gaps else {
        return summary;
    };
    let volumes = Vec::from_iter(
        gaps.volumes
            .iter()
            .map(|volume| match &volume.newest_snapshot {
                Some(snapshot) => format!(
                    "{} (newest off-host snapshot: {}, {})",
                    volume.name(),
                    time(snapshot.taken_at),
                    snapshot.location()
                ),
                None => format!("{} (no off-host snapshot)", volume.name()),
            }),
    );
    let paths = Vec::from_iter(gaps.host_paths.iter().map(|path| {
        format!(
            "{} (used by {:.200})",
            path.path(),
            path.families.join(", ")
        )
    }));
    let mut sections = vec![summary];
    for (kind, names, advice) in [
        (
            "Volumes",
            &volumes,
            "Back up with --volumes while their hosts are reachable, or keep off-host snapshots.",
        ),
        (
            "Writable host paths",
            &paths,
            "Back them up on each host, or move the data to a volume.",
        ),
        (
            "Images",
            &gaps.images,
            "Back up with --registry. If the registry has lost an image, push it again.",
        ),
    ] {
        if !names.is_empty() {
            let hint = if names.len() > MAX_LISTED {
                " (`ctl backup verify FILE --output json` lists all)"
            } else {
                ""
            };
            sections.push(format!(
                "{kind} NOT in the backup:{}{hint}\n{advice}",
                name_list(names)
            ));
        }
    }
    sections.join("\n\n")
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::console::{OffHostSnapshot, UncoveredVolume};

    use super::*;

    #[test]
    fn the_notice_of_a_recovery_key_is_a_key_file() {
        let key = RecoveryKey::generate();
        let read = Key::identity(&RecoveryKey::notice(&key.secret)).unwrap();
        assert_eq!(read.public(), Some(key.recipient));
    }

    #[test]
    fn gaps_are_named_and_long_lists_are_truncated() {
        let gaps = BackupGaps {
            volumes: vec![UncoveredVolume {
                name: Some("default/data".to_owned()),
                newest_snapshot: Some(OffHostSnapshot {
                    taken_at: Some(0.0),
                    location: Some("host b".to_owned()),
                }),
            }],
            host_paths: Vec::new(),
            images: (1..=25).map(|tag| format!("web:{tag}")).collect(),
        };
        let text = with_gaps(String::new(), Some(&gaps));
        assert!(text.contains("default/data (newest off-host") && text.contains(", host b)"));
        assert!(text.contains("web:20\n  and 5 more") && !text.contains("host paths"));
    }
}
