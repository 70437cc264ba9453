//! Chunked uploads. An upload's file is its only state, so it can resume after a restart.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use super::{Disk, Draft, blocking, draft, files, if_there};

/// Maximum number of open uploads per server.
const MAX_OPEN_UPLOADS: usize = 2_000;

/// The result of appending a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appended {
    /// The upload's new size in bytes.
    Size(u64),
    /// The chunk does not start at the end of the upload. Holds the expected offset.
    OutOfOrder(u64),
}

impl Disk {
    /// Starts an upload.
    ///
    /// # Errors
    /// Fails if too many uploads are open, or on an I/O error.
    pub async fn begin_upload(&self, name: &str) -> io::Result<()> {
        let (directory, path) = (self.uploads.clone(), self.uploads.join(name));
        blocking(move || {
            fs::create_dir_all(&directory)?;
            if fs::read_dir(directory)?.count() >= MAX_OPEN_UPLOADS {
                return Err(io::Error::new(
                    ErrorKind::QuotaExceeded,
                    format!("{MAX_OPEN_UPLOADS} uploads are open already; try again later"),
                ));
            }
            File::create_new(path).map(drop)
        })
        .await
    }

    /// Appends bytes to an upload. If given, `offset` must equal the current size.
    ///
    /// # Errors
    /// Fails with `NotFound` if the upload does not exist.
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
            Draft::from_path(draft)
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

    /// Removes uploads and drafts that have been unmodified for longer than `idle`.
    ///
    /// # Errors
    /// Fails on an I/O error.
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
    // The previous lock holder may have turned the file into a draft, which must not be modified.
    fs::metadata(path)?;
    Ok(file)
}
