//! Uploads: files that grow chunk by chunk. The file is all that is known of one, so it goes on after a restart.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use super::{Disk, Draft, blocking, draft, files, if_there};

/// On one server at a time.
const MOST: usize = 2_000;

/// What became of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appended {
    /// The upload has so many bytes now.
    Size(u64),
    /// The chunk does not begin at this offset, where the upload ends.
    OutOfOrder(u64),
}

impl Disk {
    /// Begins an upload.
    ///
    /// # Errors
    /// Fails when too many are open, or the disk does.
    pub async fn begin_upload(&self, name: &str) -> io::Result<()> {
        let (directory, path) = (self.uploads.clone(), self.uploads.join(name));
        blocking(move || {
            fs::create_dir_all(&directory)?;
            if fs::read_dir(directory)?.count() >= MOST {
                return Err(io::Error::new(
                    ErrorKind::QuotaExceeded,
                    format!("{MOST} uploads are open already; try again later"),
                ));
            }
            File::create_new(path).map(drop)
        })
        .await
    }

    /// Adds bytes to an upload, if it ends at `offset` or none is given.
    ///
    /// # Errors
    /// Fails with `NotFound` when there is no such upload.
    pub async fn append(
        &self,
        name: &str,
        offset: Option<u64>,
        bytes: Vec<u8>,
    ) -> io::Result<Appended> {
        let path = self.uploads.join(name);
        blocking(move || {
            let file = locked(&path)?;
            match file.metadata()?.len() {
                size if offset.is_some_and(|offset| offset != size) => {
                    Ok(Appended::OutOfOrder(size))
                }
                _ => draft::append(&file, &bytes).map(Appended::Size),
            }
        })
        .await
    }

    /// Ends an upload, and returns its bytes.
    ///
    /// # Errors
    /// Fails with `NotFound` when there is no such upload.
    pub async fn finish_upload(&self, name: &str) -> io::Result<Draft> {
        let (disk, path) = (self.clone(), self.uploads.join(name));
        blocking(move || {
            let (lock, draft) = (locked(&path)?, disk.new_draft()?.into_temp_path());
            fs::rename(path, &draft)?;
            drop(lock);
            Draft::of(draft)
        })
        .await
    }

    /// Drops an upload.
    ///
    /// # Errors
    /// Fails with `NotFound` when there is none.
    pub async fn cancel_upload(&self, name: &str) -> io::Result<()> {
        tokio::fs::remove_file(self.uploads.join(name)).await
    }

    /// Removes the uploads and drafts that nobody has written to for so long.
    ///
    /// # Errors
    /// Fails when the disk does.
    pub async fn remove_abandoned(&self, idle: Duration) -> io::Result<()> {
        let directories = [self.uploads.clone(), self.drafts.clone()];
        blocking(move || {
            for directory in directories {
                for (name, file) in files(&directory)? {
                    if file.modified()?.elapsed().is_ok_and(|since| since > idle) {
                        if_there(fs::remove_file(directory.join(name)))?;
                    }
                }
            }
            Ok(())
        })
        .await
    }
}

fn locked(path: &Path) -> io::Result<File> {
    let file = File::options().append(true).open(path)?;
    file.lock()?;
    // Whoever had the lock may have made it a draft, which must not change any more.
    fs::metadata(path)?;
    Ok(file)
}
