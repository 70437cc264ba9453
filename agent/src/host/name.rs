//! Ensures that only one data directory on a host uses each agent name.
//!
//! The name identifies the bridge, firewall table, cgroups and containerd namespace. A second agent with the same name
//! would treat the first agent's containers as orphans, and removing it would delete them all.

use std::fs;
use std::path::{Path, PathBuf};

use crate::config::Config;
use crate::file::{FileError, failed, if_exists};

/// Stored in the run directory, so a reboot clears it along with the named resources.
const OWNER: &str = "owner";

/// An error claiming an agent name.
#[derive(Debug, thiserror::Error)]
pub enum NameError {
    #[error(
        "name `{name}` belongs to the agent in {owner} on this machine; choose another by --name, or remove that agent first"
    )]
    Taken { name: String, owner: PathBuf },
    #[error(transparent)]
    File(#[from] FileError),
}

/// Claims the name for the configured data directory.
///
/// # Errors
/// Fails if an agent in another directory owns the name.
pub(crate) fn claim(config: &Config) -> Result<(), NameError> {
    check(config)?;
    let directory = config.run_dir();
    write(&directory, &config.data_dir)
}

/// Checks that the name is free or belongs to the configured data directory.
///
/// # Errors
/// Fails if an agent in another directory owns the name.
pub(crate) fn check(config: &Config) -> Result<(), NameError> {
    match owner(&config.run_dir())? {
        Some(owner) if owner != config.data_dir && owner.exists() => Err(NameError::Taken {
            name: config.name.clone(),
            owner,
        }),
        // An owner whose directory was deleted can never clean up, so its name is free.
        Some(_) | None => Ok(()),
    }
}

fn owner(directory: &Path) -> Result<Option<PathBuf>, NameError> {
    let path = directory.join(OWNER);
    let owner = if_exists(fs::read_to_string(&path)).map_err(failed("read", &path))?;
    Ok(owner.map(PathBuf::from))
}

fn write(directory: &Path, owner: &Path) -> Result<(), NameError> {
    let path = directory.join(OWNER);
    let written = fs::create_dir_all(directory)
        .and_then(|()| fs::write(&path, owner.as_os_str().as_encoded_bytes()));
    Ok(written.map_err(failed("write", &path))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_owner_reads_back_as_it_is_written() {
        let directory = tempfile::tempdir().unwrap();
        let run_dir = directory.path().join("run");
        assert_eq!(owner(&run_dir).unwrap(), None);
        write(&run_dir, Path::new("/var/lib/one")).unwrap();
        assert_eq!(owner(&run_dir).unwrap(), Some("/var/lib/one".into()));
    }
}
