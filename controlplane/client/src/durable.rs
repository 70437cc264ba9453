//! Atomic file replacement: a crash or power loss leaves either the old contents or the new.
//!
//! Files are readable only by their owner, because they hold keys and container environments. The module lives here
//! because every role persists state and depends on this crate.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

const OWNER_ONLY: u32 = 0o600;

/// Atomically replaces or creates a file, creating parent directories as needed. Syncs to disk before returning.
///
/// # Errors
/// Fails if the file or its temporary file (`NAME.new`) cannot be written.
pub fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    replace_with(path, |file| file.write_all(contents))
}

/// Like [`replace`], but `write` streams the contents.
///
/// # Errors
/// Fails as [`replace`] does, or if `write` fails.
pub fn replace_with(
    path: &Path,
    write: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let directory = match path.parent() {
        Some(directory) if directory != Path::new("") => directory,
        Some(_) | None => Path::new("."),
    };
    fs::create_dir_all(directory)?;
    let draft = path.with_extension("new");
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(OWNER_ONLY)
        .open(&draft)?;
    // A temporary file left by a crash may have looser permissions.
    file.set_permissions(Permissions::from_mode(OWNER_ONLY))?;
    if let Err(error) = write(&mut file).and_then(|()| file.sync_all()) {
        // The temporary file may have filled the disk. Ignore a removal error: the write error is more useful.
        drop(fs::remove_file(&draft));
        return Err(error);
    }
    crate::faults::crash_point("file-drafted");
    fs::rename(&draft, path)?;
    // Sync the directory to make the rename durable.
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_replaced_whole_and_only_its_owner_may_read_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("deep/record.json");
        fs::create_dir(directory.path().join("deep")).unwrap();
        for (name, text) in [("record.json", "old"), ("record.new", "torn")] {
            fs::write(directory.path().join("deep").join(name), text).unwrap();
        }
        replace(&path, b"new").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, OWNER_ONLY);
        assert!(!directory.path().join("deep/record.new").exists());
    }

    #[test]
    fn a_write_that_fails_leaves_the_old_file_and_no_draft() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("record.json");
        replace(&path, b"old").unwrap();
        let failed = replace_with(&path, |_| Err(io::ErrorKind::StorageFull.into()));
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
