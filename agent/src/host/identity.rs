//! The agent's identity, stored in its data directory: the container instance ID, and the control plane ID pinned at
//! first contact.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::fcntl::{Flock, FlockArg};
use roadstead_client::durable;

use crate::file::{FileError, failed, if_exists};

const INSTANCE: &str = "container-instance-id";
const CONTROL_PLANE: &str = "control-plane-id";
const LOCK: &str = "lock";
/// How long to wait for the lock. A child forked by a killed agent holds it until the child calls `exec`.
const LOCK_TIMEOUT: Duration = Duration::from_millis(500);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// An error loading or storing the agent's identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{path} does not hold 32 hex digits")]
    Damaged { path: PathBuf },
    #[error("another agent is using {directory}")]
    InUse { directory: PathBuf },
}

/// An agent's identity. Holds an exclusive lock on the data directory.
#[derive(Debug)]
pub(crate) struct Identity {
    directory: PathBuf,
    pub(crate) container_instance_id: String,
    control_plane_id: Option<String>,
    _lock: Flock<File>,
}

impl Identity {
    /// Loads the identity from a directory, or creates one.
    pub(crate) fn load(directory: &Path) -> Result<Self, IdentityError> {
        let lock = lock(directory)?;
        let path = directory.join(INSTANCE);
        let container_instance_id = match read(&path)? {
            Some(id) if id.len() == 32 && id.bytes().all(|b| b.is_ascii_hexdigit()) => id,
            Some(_) => return Err(IdentityError::Damaged { path }),
            None => {
                let id = format!("{:032x}", rand::random::<u128>());
                write(&path, &id)?;
                id
            }
        };
        Ok(Self {
            container_instance_id,
            control_plane_id: read(&directory.join(CONTROL_PLANE))?,
            directory: directory.to_owned(),
            _lock: lock,
        })
    }

    /// Returns whether this agent belongs to the control plane. The first ID seen is pinned.
    pub(crate) fn belongs_to(&mut self, control_plane_id: &str) -> Result<bool, IdentityError> {
        if let Some(own) = &self.control_plane_id {
            return Ok(own == control_plane_id);
        }
        write(&self.directory.join(CONTROL_PLANE), control_plane_id)?;
        self.control_plane_id = Some(control_plane_id.to_owned());
        Ok(true)
    }
}

/// Returns the container instance ID stored in a data directory, creating it on first use.
///
/// # Errors
/// Fails if an agent is running there or the directory is unusable.
pub fn container_instance_id(directory: &Path) -> Result<String, IdentityError> {
    Ok(Identity::load(directory)?.container_instance_id)
}

/// Locks a data directory exclusively, creating it if necessary.
pub(crate) fn lock(directory: &Path) -> Result<Flock<File>, IdentityError> {
    fs::create_dir_all(directory).map_err(failed("create", directory))?;
    let path = directory.join(LOCK);
    let mut opened = File::create(&path).map_err(failed("create", &path))?;
    let began = Instant::now();
    loop {
        match Flock::lock(opened, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Ok(lock),
            Err((file, _)) if began.elapsed() < LOCK_TIMEOUT => opened = file,
            Err(_) => {
                return Err(IdentityError::InUse {
                    directory: directory.to_owned(),
                });
            }
        }
        std::thread::sleep(LOCK_RETRY_INTERVAL);
    }
}

fn read(path: &Path) -> Result<Option<String>, FileError> {
    let text = if_exists(fs::read_to_string(path)).map_err(failed("read", path))?;
    Ok(text.map(|text| text.trim().to_owned()))
}

fn write(path: &Path, text: &str) -> Result<(), FileError> {
    durable::replace(path, format!("{text}\n").as_bytes()).map_err(failed("write", path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_made_once_and_kept() {
        let directory = tempfile::tempdir().unwrap();
        let first = Identity::load(directory.path()).unwrap();
        let id = first.container_instance_id.clone();
        drop(first);
        let second = Identity::load(directory.path()).unwrap();
        assert_eq!((id.len(), second.container_instance_id), (32, id));
    }

    #[test]
    fn the_first_control_plane_is_the_only_one() {
        let directory = tempfile::tempdir().unwrap();
        let mut identity = Identity::load(directory.path()).unwrap();
        assert!(identity.belongs_to("one").unwrap());
        drop(identity);
        let mut identity = Identity::load(directory.path()).unwrap();
        assert!(!identity.belongs_to("two").unwrap());
        assert!(identity.belongs_to("one").unwrap());
    }

    #[test]
    fn two_agents_do_not_share_a_directory() {
        let directory = tempfile::tempdir().unwrap();
        let _first = Identity::load(directory.path()).unwrap();
        let second = Identity::load(directory.path());
        assert!(matches!(second, Err(IdentityError::InUse { .. })));
    }
}
