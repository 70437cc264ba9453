//! Extracts an archive from a container. No entry can escape the destination.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use roadstead_archive::{
    Limits, Warning, Warnings, extract_content, extracted_path, set_file_mtime, set_mtime,
};
use roadstead_base::error::Error;

/// Returns the path to copy `source` to, as `cp` does: inside `destination` if that is an existing directory, otherwise
/// `destination` itself.
pub(super) fn copy_path(
    destination: &Path,
    source: &str,
    directory: bool,
) -> Result<PathBuf, Error> {
    if destination.is_dir() {
        let name = Path::new(source).file_name();
        // If the source has no name (`/`) or ends in `/.`, copy only its contents.
        let name = name.filter(|_| !source.ends_with("/."));
        return Ok(name.map_or_else(|| destination.to_owned(), |name| destination.join(name)));
    }
    let shown = destination.display();
    if directory && destination.exists() {
        return Err(Error::InvalidInput(format!(
            "cannot copy a directory to {shown}: it is a file"
        )));
    }
    let parent = destination
        .parent()
        .filter(|path| !path.as_os_str().is_empty());
    let slash = destination.as_os_str().as_encoded_bytes().ends_with(b"/") && !directory;
    if slash || parent.is_some_and(|parent| !parent.is_dir()) {
        return Err(Error::InvalidInput(format!(
            "the parent directory of {shown} does not exist: create it first"
        )));
    }
    Ok(destination.to_owned())
}

/// Extracts an archive. The files now belong to the user, so they lose their setuid and setgid bits.
pub(super) fn run(archive: impl Read, place: &Path, directory: bool) -> Result<Warnings, Error> {
    let unpacked = if directory {
        tree(archive, place)
    } else {
        file(archive, place)
    };
    unpacked
        .map_err(|error| Error::InvalidInput(format!("cannot write {}: {error}", place.display())))
}

fn tree(archive: impl Read, place: &Path) -> io::Result<Warnings> {
    let (mut archive, mut limits) = Limits::open(archive);
    let is_new = !place.exists();
    fs::create_dir_all(place)?;
    let place = place.canonicalize()?;
    let (mut warnings, mut directories) = (Warnings::default(), BTreeMap::new());
    for entry in archive.entries()? {
        let mut entry = entry?;
        limits.admit(&mut entry)?;
        let name = entry.path()?.into_owned();
        let path = extracted_path(&place, &name);
        if entry.header().entry_type().is_dir() {
            directories.insert(path, entry);
        } else if entry.unpack_in(&place)? {
            set_mtime(&path, entry.header().mtime()?)?;
            if entry.header().mode()? & 0o7000 != 0 {
                warnings.add(Warning::SpecialMode, &name);
            }
        }
    }
    // Children come first: creating one changes its parent's modification time, and the parent may be read-only.
    for (path, mut entry) in directories.into_iter().rev() {
        let mtime = entry.header().mtime()?;
        if path != place {
            entry.set_preserve_permissions(true);
            if entry.unpack_in(&place)? {
                set_mtime(&path, mtime)?;
            }
        } else if is_new {
            let mode = entry.header().mode()? & 0o7777;
            fs::set_permissions(&place, Permissions::from_mode(mode))?;
            set_mtime(&place, mtime)?;
        }
    }
    Ok(warnings)
}

fn file(archive: impl Read, place: &Path) -> io::Result<Warnings> {
    let (mut archive, mut limits) = Limits::open(archive);
    let entry = archive.entries()?.next();
    let mut entry = entry.ok_or(io::ErrorKind::UnexpectedEof)??;
    limits.admit(&mut entry)?;
    let mut file = File::create(place)?;
    extract_content(&mut entry, &mut file)?;
    let mut warnings = Warnings::default();
    if file.metadata()?.is_file() {
        let mode = entry.header().mode()?;
        file.set_permissions(Permissions::from_mode(mode & 0o777))?;
        set_file_mtime(&file, entry.header().mtime()?)?;
        if mode & 0o7000 != 0 {
            warnings.add(Warning::SpecialMode, place);
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{FileExt as _, MetadataExt as _};

    use super::super::pack::{self, Source};
    use super::*;

    fn copy(from: &Path, to: &Path) -> Vec<String> {
        let source = Source::find(from).unwrap();
        let mut bytes = Vec::new();
        let mut warnings = pack::run(&source, &mut bytes).unwrap().lines();
        warnings.extend(run(bytes.as_slice(), to, source.directory).unwrap().lines());
        warnings
    }

    #[test]
    fn a_single_file_keeps_its_holes_and_its_modification_time() {
        let folder = tempfile::tempdir().unwrap();
        let (from, to) = (folder.path().join("from"), folder.path().join("to"));
        let file = File::create(&from).unwrap();
        file.set_len(4 << 20).unwrap();
        file.write_all_at(b"data", 1 << 20).unwrap();
        set_mtime(&from, 1000).unwrap();
        assert!(copy(&from, &to).is_empty());
        let metadata = to.metadata().unwrap();
        assert_eq!(metadata.mtime(), 1000);
        assert!(metadata.blocks() < 1024);
        let same = fs::read(from).unwrap() == fs::read(to).unwrap();
        assert!(same);
    }

    #[test]
    fn directories_keep_their_attributes_and_a_dropped_setuid_bit_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let (from, to) = (folder.path().join("from"), folder.path().join("to"));
        fs::create_dir_all(from.join("bin/empty")).unwrap();
        fs::write(from.join("bin/su"), "").unwrap();
        for (name, mode) in [("bin/su", 0o4755), ("bin", 0o1770), (".", 0o700)] {
            fs::set_permissions(from.join(name), Permissions::from_mode(mode)).unwrap();
            set_mtime(&from.join(name), 1000).unwrap();
        }
        let expected = ["setuid, setgid and sticky bits were dropped: \"bin/su\""];
        assert_eq!(copy(&from, &to), expected);
        for (name, mode) in [("bin/su", 0o755), ("bin", 0o1770), (".", 0o700)] {
            let metadata = to.join(name).metadata().unwrap();
            assert_eq!((metadata.mode() & 0o7777, metadata.mtime()), (mode, 1000));
        }
    }
}
