//! Persists each task in a small file, so that a restarted agent can resume it.
//!
//! A record is written durably and atomically before a container is created, so it survives an agent crash or a power
//! failure. The record and logs outlive the task, so that users can investigate failures.
//!
//! Agents up to version 0.5.0 left an unversioned `record.json`, alone or beside `task.json`. It is still read, and the
//! task's next write deletes it.

mod advanced;
mod definition;
mod record;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use roadstead_client::durable;
use serde::Deserialize;

use crate::file::{FileError, failed, if_exists};
use crate::task::{Attachment, Task, TaskId};
use record::Record;

const RECORD: &str = "task.json";
const LEGACY_RECORD: &str = "record.json";

/// The directory of the tasks' records, small files and logs.
#[derive(Debug, Clone)]
pub(crate) struct Records {
    directory: PathBuf,
    revision: Arc<AtomicU64>,
}

/// All task records loaded from disk.
#[derive(Debug, Default)]
pub(crate) struct LoadedRecords {
    pub tasks: BTreeMap<TaskId, Task>,
    /// Tasks whose records this agent cannot read.
    pub unreadable: BTreeMap<TaskId, Unreadable>,
}

/// A record that cannot be read.
#[derive(Debug)]
pub(crate) struct Unreadable {
    pub path: PathBuf,
    pub error: FileError,
    /// The network attachments that could be recovered, by container index.
    pub places: BTreeMap<usize, Attachment>,
}

impl Records {
    /// Opens the records directory, creating it if necessary.
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub(crate) fn open(directory: PathBuf) -> Result<Self, FileError> {
        fs::create_dir_all(&directory).map_err(failed("create", &directory))?;
        Ok(Self {
            directory,
            revision: Arc::default(),
        })
    }

    /// Returns a number that changes whenever a record is written or deleted, and therefore after each start of a container.
    pub(crate) fn revision(&self) -> u64 {
        self.revision.load(Ordering::SeqCst)
    }

    /// Loads all tasks, and lists the unreadable records.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub(crate) fn load(&self) -> Result<LoadedRecords, FileError> {
        let error = &failed("read", &self.directory);
        let mut kept = LoadedRecords::default();
        for entry in fs::read_dir(&self.directory).map_err(error)? {
            let entry = entry.map_err(error)?;
            let directory = entry.path();
            let Some(id) = entry.file_name().to_str().and_then(TaskId::parse) else {
                // Not a task directory.
                continue;
            };
            match read(&directory) {
                Ok(Some(task)) => {
                    kept.tasks.insert(id, task);
                }
                // Records are deleted first, so this directory is left over from an interrupted deletion.
                Ok(None) => fs::remove_dir_all(&directory).map_err(error)?,
                Err(error) => {
                    let unreadable = Unreadable {
                        path: directory.join(RECORD),
                        places: places(&directory),
                        error,
                    };
                    kept.unreadable.insert(id, unreadable);
                }
            }
        }
        Ok(kept)
    }

    /// Returns the tasks with readable records. Read-only, so it is safe while an agent is running.
    pub(crate) fn peek(&self) -> io::Result<Vec<Task>> {
        let directories = fs::read_dir(&self.directory)?.flatten();
        Ok(directories
            .filter_map(|entry| read(&entry.path()).ok()?)
            .collect())
    }

    /// Persists a task's current state.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub(crate) fn keep(&self, task: &Task) -> Result<(), FileError> {
        self.revision.fetch_add(1, Ordering::SeqCst);

        let directory = self.task(&task.definition.id);
        let path = directory.join(RECORD);
        serde_json::to_vec(&Record::from(task))
            .map_err(io::Error::from)
            .and_then(|bytes| durable::replace(&path, &bytes))
            .map_err(failed("write", &path))?;

        remove_legacy_record(&directory)
    }

    /// Reads a task's record, or returns `None` if there is none.
    ///
    /// # Errors
    /// Fails if the record cannot be read.
    pub(crate) fn find(&self, task: &TaskId) -> Result<Option<Task>, FileError> {
        read(&self.task(task))
    }

    /// Deletes a task's record, logs and other files.
    ///
    /// # Errors
    /// Fails if a file cannot be removed.
    pub(crate) fn forget(&self, task: &TaskId) -> Result<(), FileError> {
        let path = self.task(task);
        let record = path.join(RECORD);
        if_exists(fs::remove_file(&record)).map_err(failed("remove", &record))?;
        remove_legacy_record(&path)?;
        let removed = fs::remove_dir_all(&path);
        self.revision.fetch_add(1, Ordering::SeqCst);

        if_exists(removed)
            .map(drop)
            .map_err(failed("remove", &path))
    }

    /// Returns the directory of a container's log and small files.
    #[must_use]
    pub(crate) fn container(&self, task: &TaskId, index: usize) -> PathBuf {
        self.task(task).join(index.to_string())
    }

    /// Returns the directories of all containers, each with its task and its index there.
    ///
    /// # Errors
    /// Fails when a directory cannot be read.
    pub(crate) fn containers(&self) -> io::Result<Vec<(TaskId, usize, PathBuf)>> {
        let mut containers = Vec::new();
        for task in fs::read_dir(&self.directory)? {
            let task = task?;
            let Some(id) = task.file_name().to_str().and_then(TaskId::parse) else {
                continue;
            };
            // The task may have been deleted concurrently.
            for entry in fs::read_dir(task.path()).into_iter().flatten().flatten() {
                let index = entry
                    .file_name()
                    .to_str()
                    .and_then(|name| name.parse().ok());
                containers.extend(index.map(|index| (id.clone(), index, entry.path())));
            }
        }
        Ok(containers)
    }

    fn task(&self, task: &TaskId) -> PathBuf {
        self.directory.join(task.as_str())
    }
}

/// Reads a task's record in whichever format was written last.
fn read(directory: &Path) -> Result<Option<Task>, FileError> {
    let record = parse(&directory.join(RECORD));
    let old_shape = parse(&directory.join(LEGACY_RECORD));
    let record = match (record, old_shape) {
        (Ok(Some(record)), Ok(Some(newer))) if !newer.is_copy() => record.overtaken_by(newer),
        (Ok(Some(record)), _) | (Ok(None) | Err(_), Ok(Some(record))) => record,
        (Ok(None), Ok(None)) => return Ok(None),
        (Err(error), Ok(None) | Err(_)) | (Ok(None), Err(error)) => return Err(error),
    };
    Ok(Some(record.into()))
}

fn parse(path: &Path) -> Result<Option<Record>, FileError> {
    let record = fs::read(path).and_then(|bytes| Record::parse(&bytes));
    if_exists(record).map_err(failed("read", path))
}

/// Recovers the network attachments from an otherwise unreadable record, so that its containers keep their addresses
/// and ports.
fn places(directory: &Path) -> BTreeMap<usize, Attachment> {
    #[derive(Deserialize)]
    struct Record {
        containers: Vec<Container>,
    }
    #[derive(Deserialize)]
    struct Container {
        network: Option<Attachment>,
    }
    let read = |name| {
        let bytes = fs::read(directory.join(name)).ok()?;
        serde_json::from_slice::<Record>(&bytes).ok()
    };
    let record = read(RECORD).or_else(|| read(LEGACY_RECORD));
    let containers = record.into_iter().flat_map(|record| record.containers);
    let places = containers.map(|container| container.network).enumerate();
    places
        .filter_map(|(index, network)| Some((index, network?)))
        .collect()
}

/// Deletes the unversioned record durably, because it could override later writes if it reappeared after a power failure.
fn remove_legacy_record(directory: &Path) -> Result<(), FileError> {
    let path = directory.join(LEGACY_RECORD);
    let removed = fs::remove_file(&path).and_then(|()| File::open(directory)?.sync_all());
    if_exists(removed)
        .map(drop)
        .map_err(failed("remove", &path))
}

#[cfg(test)]
mod tests;
