//! `ctl volume backup`

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Read};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::progress::byte_counter;
use roadstead_client::proto::stream::ReadVolume;
use roadstead_client::proto::stream::purpose::Purpose;
use serde::Serialize;
use tempfile::NamedTempFile;
use tokio::signal::unix::{SignalKind, signal};

use super::free;
use crate::stream::{self, archive};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Stop the volume's service first: if files change during the backup, a database may be unable to use
the archive. To back up a running database, use its own tools, such as
`ctl exec db -- pg_dump shop > shop.sql`.

The archive preserves contents, owners, permissions, modification times, links, sparse files, named
pipes and extended attributes. `ctl` prints a warning for anything that it omits, such as sockets
and device files.

Examples:
  ctl volume backup shop-data shop-data.tar.gz")]
pub(crate) struct Backup {
    /// Name of the volume.
    #[arg(value_name = "VOLUME")]
    name: String,
    /// Archive to write (`-` for standard output).
    ///
    /// The archive is compressed with gzip if its name ends in .gz or .tgz.
    file: PathBuf,
    /// Back up the volume even if tasks are using it, from a temporary snapshot.
    #[arg(long)]
    in_use: bool,
}

/// The result of a backup.
#[derive(Debug, Serialize)]
struct Written {
    volume: String,
    file: String,
    bytes: u64,
}

enum Destination {
    /// A temporary file that is renamed when complete, so an existing backup survives until then. Only its owner can
    /// read it.
    File(NamedTempFile, PathBuf),
    /// A pipe or a device.
    Stream(File),
    Stdout,
}

pub(super) async fn run(connection: &Connection, backup: Backup) -> Result<(), Error> {
    let mut terminated = signal(SignalKind::terminate()).map_err(anyhow::Error::from)?;
    // The other branches drop the future, which deletes the partial file.
    tokio::select! {
        written = write_to_end(connection, backup) => return written,
        interrupted = tokio::signal::ctrl_c() => interrupted.map_err(anyhow::Error::from)?,
        _ = terminated.recv() => {}
    }
    let text = "interrupted; no backup was written";
    Err(Error::Interrupted(text.to_owned()))
}

async fn write_to_end(connection: &Connection, backup: Backup) -> Result<(), Error> {
    let Backup { name, file, in_use } = backup;
    let destination = Destination::find(&file)?;
    if !in_use {
        free::wait(connection, &name).await?;
    }
    let purpose = Purpose::ReadVolume(ReadVolume {
        name: name.clone(),
        in_use,
        ..ReadVolume::default()
    });
    let opened = stream::open_without_task(connection, purpose).await?;
    let compressed = is_compressed(&file);
    let to = destination.open().map_err(|error| about(&file, &error))?;
    let is_draft = matches!(destination, Destination::File(..));
    let taken = archive::take(opened, move |archive| {
        let bytes = write(archive, &to, compressed)?;
        // A pipe or a device may not support syncing.
        if is_draft {
            to.sync_all()?;
        }
        Ok(bytes)
    });
    let bytes = taken.await?;
    match destination {
        Destination::Stdout => return Ok(()),
        Destination::Stream(_) => {}
        Destination::File(draft, path) => {
            let persisted = draft.persist(path);
            persisted.map_err(|error| about(&file, &error.error))?;
        }
    }
    let written = Written {
        volume: name,
        file: file.display().to_string(),
        bytes,
    };
    connection.show(&written, |written| {
        format!(
            "{} now contains a backup of volume {}",
            written.file, written.volume
        )
    })
}

impl Destination {
    fn find(file: &Path) -> Result<Self, Error> {
        if file == Path::new("-") {
            if io::stdout().is_terminal() {
                let text =
                    "cannot write an archive to a terminal: specify a file, or redirect the output";
                return Err(Error::InvalidInput(text.to_owned()));
            }
            return Ok(Self::Stdout);
        }
        Self::named(file).map_err(|error| about(file, &error))
    }

    fn named(file: &Path) -> io::Result<Self> {
        let path = match fs::metadata(file) {
            Ok(metadata) if metadata.is_dir() => return Err(io::ErrorKind::IsADirectory.into()),
            Ok(metadata) if !metadata.is_file() => {
                return File::options().write(true).open(file).map(Self::Stream);
            }
            // Replace a symlink's target, not the link.
            Ok(_) => fs::canonicalize(file)?,
            Err(_) => file.to_owned(),
        };
        let parent = path
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let draft = NamedTempFile::new_in(parent.unwrap_or(Path::new(".")))?;
        Ok(Self::File(draft, path))
    }

    /// Returns a handle for the writer thread. The draft stays here, so that an interruption deletes it.
    fn open(&self) -> io::Result<File> {
        match self {
            Self::File(draft, _) => draft.as_file().try_clone(),
            Self::Stream(file) => file.try_clone(),
            Self::Stdout => io::stdout().as_fd().try_clone_to_owned().map(File::from),
        }
    }
}

fn is_compressed(file: &Path) -> bool {
    let extension = file.extension().map(OsStr::to_ascii_lowercase);
    extension.is_some_and(|extension| extension == "gz" || extension == "tgz")
}

fn about(file: &Path, error: &io::Error) -> Error {
    let file = file.display();
    Error::InvalidInput(format!("cannot write {file}: {error}"))
}

fn write(archive: impl Read, mut to: &File, compressed: bool) -> Result<u64, Error> {
    let mut archive = byte_counter("read").wrap_read(archive);
    let copied = if compressed {
        let mut encoder = GzEncoder::new(&mut to, Compression::default());
        let copied = io::copy(&mut archive, &mut encoder)?;
        encoder.finish()?;
        copied
    } else {
        io::copy(&mut archive, &mut to)?
    };

    Ok(copied)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_says_whether_it_is_compressed() {
        for (name, compressed) in [
            ("a.tar.gz", true),
            ("a.TGZ", true),
            ("a.tar", false),
            ("gz", false),
        ] {
            assert_eq!(is_compressed(Path::new(name)), compressed, "{name}");
        }
    }

    #[test]
    fn only_a_file_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        assert!(Destination::named(folder.path()).is_err());
        let device = Destination::named(Path::new("/dev/null")).unwrap();
        assert!(matches!(device, Destination::Stream(_)));
        let (file, link) = (folder.path().join("monday"), folder.path().join("latest"));
        fs::write(&file, "").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        let Destination::File(_, path) = Destination::named(&link).unwrap() else {
            panic!("a file is a file");
        };
        assert_eq!(path.file_name(), file.file_name());
    }
}
