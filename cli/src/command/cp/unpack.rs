//! Unpacks what comes from a container. Nothing in it can leave the place that the user gave.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tar::Archive;

use crate::error::Error;
use crate::output::terminal;

/// Decides where the copy of `source` goes, as `cp` does: into a directory that is there, else by the name that was given.
pub(super) fn copy_path(
    destination: &Path,
    source: &str,
    directory: bool,
) -> Result<PathBuf, Error> {
    if destination.is_dir() {
        let name = Path::new(source).file_name();
        // Without a name, as that of /, or with /. at the end it is the content that is wanted.
        let name = name.filter(|_| !source.ends_with("/."));
        return Ok(name.map_or_else(|| destination.to_owned(), |name| destination.join(name)));
    }
    let shown = terminal::plain(&destination.to_string_lossy());
    if directory && destination.exists() {
        return Err(Error::Unfit(format!(
            "cannot copy a directory to {shown}: it is a file"
        )));
    }
    let parent = destination
        .parent()
        .filter(|path| !path.as_os_str().is_empty());
    let slash = destination.as_os_str().as_encoded_bytes().ends_with(b"/") && !directory;
    if slash || parent.is_some_and(|parent| !parent.is_dir()) {
        return Err(Error::Unfit(format!(
            "the parent directory of {shown} does not exist: create it first"
        )));
    }
    Ok(destination.to_owned())
}

pub(super) fn run(archive: impl Read, place: &Path, directory: bool) -> Result<(), Error> {
    let mut archive = Archive::new(archive);
    let unpacked = if directory {
        archive.set_preserve_permissions(true);
        archive.unpack(place)
    } else {
        file(&mut archive, place)
    };
    unpacked.map_err(|error| {
        let text = format!("cannot write {}: {error}", place.display());
        Error::Unfit(terminal::plain(&text))
    })
}

fn file(archive: &mut Archive<impl Read>, place: &Path) -> io::Result<()> {
    let entry = archive.entries()?.next();
    let mut entry = entry.ok_or(io::ErrorKind::UnexpectedEof)??;
    let mut file = File::create(place)?;
    io::copy(&mut entry, &mut file)?;
    let mode = entry.header().mode()? & 0o777;
    if file.metadata()?.is_file() {
        fs::set_permissions(place, Permissions::from_mode(mode))?;
    }
    Ok(())
}
