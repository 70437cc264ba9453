//! Installs the executable of [`roadstead_logger`].

use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use roadstead_client::durable;
use tracing::warn;

static EXECUTABLE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/logger"));

/// Returns the logger's path, or `None` if it cannot run from this directory, for example because of a `noexec` mount.
pub(crate) fn install(data_dir: &Path) -> Option<PathBuf> {
    let path = data_dir.join("roadstead-logger");
    if let Err(error) = write_and_run(&path) {
        warn!(path = %path.display(), %error, "cannot use the small logger; each container needs 2 MiB more memory");
        return None;
    }
    Some(path)
}

fn write_and_run(path: &Path) -> io::Result<()> {
    if !fs::read(path).is_ok_and(|installed| installed == EXECUTABLE) {
        durable::replace_with(path, |file| {
            file.set_permissions(Permissions::from_mode(0o700))?;
            file.write_all(EXECUTABLE)
        })?;
    }
    match Command::new(path).status()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(status.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_version_is_replaced_and_a_logger_that_cannot_run_is_not_used() {
        let directory = tempfile::tempdir().unwrap();
        let path = install(directory.path()).unwrap();
        fs::write(&path, "another version").unwrap();
        assert_eq!(install(directory.path()).as_ref(), Some(&path));
        assert!(fs::read(&path).unwrap() == EXECUTABLE);
        fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        assert_eq!(install(directory.path()), None);
    }
}
