//! Persists the last known good table, which is served when starting without the control plane.
//!
//! The table contains private keys, so `durable` makes it readable only by its owner.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use prost::Message;
use roadstead_client::durable;
use roadstead_proto::lb::Table;
use tokio::sync::watch;
use tracing::warn;

const NAME: &str = "table.pb";
/// The time between two attempts to save the table.
const RETRY: Duration = Duration::from_secs(1);

/// Why the saved table could not be loaded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DiskError {
    #[error("cannot read {}", .path.display())]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is not a routing table", .path.display())]
    Decode {
        path: PathBuf,
        #[source]
        cause: prost::DecodeError,
    },
}

/// Returns the table that was saved last; `None` if none was.
pub(crate) fn load(data_dir: &Path) -> Result<Option<Table>, DiskError> {
    let path = data_dir.join(NAME);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(cause) => return Err(DiskError::Read { path, cause }),
    };
    match Table::decode(bytes.as_slice()) {
        Ok(table) => Ok(Some(table)),
        Err(cause) => Err(DiskError::Decode { path, cause }),
    }
}

/// An applied table. This process assigns its own numbers, because a different control plane could start at lower
/// revisions.
#[derive(Debug, Clone, Default)]
pub(crate) struct AppliedTable {
    pub(crate) number: u64,
    pub(crate) table: Arc<Table>,
}

/// The control loop's channels to the task that saves tables.
#[derive(Debug)]
pub(crate) struct Disk {
    /// The table to save.
    pub(crate) newest: watch::Sender<AppliedTable>,
    /// The number of the table that is saved.
    pub(crate) saved: watch::Receiver<u64>,
}

/// Saves each new table and publishes its number to `saved`. Returns when the sender is dropped.
///
/// Runs separately from the control loop, so that reports never wait for the disk.
pub(crate) async fn keep_saved(
    data_dir: PathBuf,
    mut newest: watch::Receiver<AppliedTable>,
    saved: watch::Sender<u64>,
) {
    while newest.changed().await.is_ok() {
        let AppliedTable { number, table } = newest.borrow_and_update().clone();
        let path = data_dir.join(NAME);
        let replaced =
            tokio::task::spawn_blocking(move || durable::replace(&path, &table.encode_to_vec()));
        match replaced.await {
            Ok(Ok(())) => {
                saved.send_replace(number);
            }
            Ok(Err(error)) => {
                warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot save the routing table: drains last until their deadline; retrying shortly"
                );
                tokio::time::sleep(RETRY).await;
                newest.mark_changed();
            }
            // The process is shutting down.
            Err(_) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_that_was_saved_last_is_loaded() {
        let directory = tempfile::tempdir().unwrap();
        assert!(load(directory.path()).unwrap().is_none());
        for revision in 1..=2 {
            let table = Table {
                revision,
                ..Table::default()
            };
            durable::replace(&directory.path().join(NAME), &table.encode_to_vec()).unwrap();
        }
        assert_eq!(load(directory.path()).unwrap().unwrap().revision, 2);
    }

    #[tokio::test]
    async fn only_the_owner_may_read_the_table_because_it_has_keys_in_it() {
        use std::os::unix::fs::PermissionsExt as _;
        let directory = tempfile::tempdir().unwrap();
        let (newest, to_save) = watch::channel(AppliedTable::default());
        let (saver, mut saved) = watch::channel(0);
        tokio::spawn(keep_saved(directory.path().to_owned(), to_save, saver));
        newest.send_replace(AppliedTable {
            number: 1,
            table: Arc::new(Table::default()),
        });
        saved.wait_for(|number| *number == 1).await.unwrap();
        let file = fs::metadata(directory.path().join(NAME)).unwrap();
        assert_eq!(file.permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_broken_file_is_refused_by_name() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(NAME), [0xff; 7]).unwrap();
        let error = load(directory.path()).unwrap_err();
        assert!(
            error
                .to_string()
                .ends_with("table.pb is not a routing table")
        );
    }
}
