//! Persists the last known good table, which is served when starting without the control plane.
//!
//! A rollout or a new site rewrites only a second file, with what has changed since.
//!
//! The table contains private keys, so `durable` makes it readable only by its owner.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fs, io};

use prost::Message;
use roadstead_client::durable;
use roadstead_proto::lb::Table;
use tokio::sync::watch;
use tracing::warn;

use super::received::ReceivedTable;

const NAME: &str = "table.pb";
const CHANGES: &str = "table-changes.pb";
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
    let Some(mut table) = read(data_dir.join(NAME))?.map(ReceivedTable::new) else {
        return Ok(None);
    };
    // After a crash, the changes may belong to an earlier table.
    if let Some(changes) = read(data_dir.join(CHANGES))?.filter(|changes| table.is_base_of(changes))
    {
        table.add(changes);
    }
    Ok(Some(table.into_whole()))
}

fn read(path: PathBuf) -> Result<Option<Table>, DiskError> {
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
    pub(crate) table: ReceivedTable,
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
    let mut on_disk = Weak::new();
    while newest.changed().await.is_ok() {
        let AppliedTable { number, table } = newest.borrow_and_update().clone();
        let (whole, directory) = (Arc::downgrade(&table.whole), data_dir.clone());
        let has_whole = on_disk.ptr_eq(&whole);
        match tokio::task::spawn_blocking(move || save(&directory, &table, has_whole)).await {
            Ok(Ok(())) => {
                on_disk = whole;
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

fn save(data_dir: &Path, table: &ReceivedTable, has_whole: bool) -> io::Result<()> {
    if !has_whole {
        durable::replace(&data_dir.join(NAME), &table.whole.encode_to_vec())?;
    }
    let path = data_dir.join(CHANGES);
    match &table.changes {
        Some(changes) => durable::replace(&path, &changes.encode_to_vec()),
        None if path.exists() => fs::remove_file(path),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use roadstead_proto::lb::{Certificate, Listener, TargetGroup};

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
            table: ReceivedTable::default(),
        });
        saved.wait_for(|number| *number == 1).await.unwrap();
        let file = fs::metadata(directory.path().join(NAME)).unwrap();
        assert_eq!(file.permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn changes_are_loaded_only_with_their_own_table() {
        let table =
            |revision, base_revision, groups: std::ops::Range<u32>, deployment: &str| Table {
                revision,
                base_revision,
                target_groups: Vec::from_iter(groups.map(|number| TargetGroup {
                    target_group_arn: number.to_string(),
                    deployment: deployment.to_owned(),
                    ..TargetGroup::default()
                })),
                ..Table::default()
            };
        let directory = tempfile::tempdir().unwrap();
        let loaded = || {
            let table = load(directory.path()).unwrap().unwrap();
            let groups = table.target_groups.iter().take(3);
            (
                table.revision,
                String::from_iter(groups.map(|group| group.deployment.as_str())),
            )
        };

        let mut received = ReceivedTable::new(table(5, 0, 0..20, "a"));
        received.add(table(6, 5, 0..2, "b"));
        save(directory.path(), &received, false).unwrap();
        received.add(table(7, 6, 1..2, "c"));
        save(directory.path(), &received, true).unwrap();
        assert_eq!(
            read(directory.path().join(NAME)).unwrap().unwrap().revision,
            5
        );
        assert_eq!(loaded(), (7, "bca".to_owned()));

        // As an older version would, or a process that crashed before it removed the changes.
        durable::replace(
            &directory.path().join(NAME),
            &table(9, 0, 0..20, "d").encode_to_vec(),
        )
        .unwrap();
        assert_eq!(loaded(), (9, "ddd".to_owned()));
    }

    #[test]
    fn changed_listeners_keep_their_place_after_a_crash_and_new_ones_come_last() {
        let listener = |arn: &str, burst: u32| Listener {
            listener_arn: arn.to_owned(),
            burst,
            ..Listener::default()
        };
        let changes = |revision: u64, listeners: Vec<Listener>| Table {
            revision,
            base_revision: revision - 1,
            listeners,
            certificates: vec![Certificate::default()],
            ..Table::default()
        };
        let directory = tempfile::tempdir().unwrap();
        let mut received = ReceivedTable::new(Table {
            revision: 1,
            listeners: Vec::from_iter((0..40).map(|number| listener(&number.to_string(), 0))),
            ..Table::default()
        });
        save(directory.path(), &received, false).unwrap();

        received.add(changes(2, vec![listener("z", 1), listener("0", 1)]));
        received.add(changes(3, vec![listener("a", 2), listener("z", 2)]));
        assert!(received.has_changed_listeners());
        save(directory.path(), &received, true).unwrap();

        let table = load(directory.path()).unwrap().unwrap();
        assert_eq!((table.revision, table.base_revision), (3, 0));
        assert_eq!(table.listeners[0], listener("0", 1));
        assert_eq!(table.listeners[40..], [listener("z", 2), listener("a", 2)]);
        assert_eq!(table.certificates.len(), 1);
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
