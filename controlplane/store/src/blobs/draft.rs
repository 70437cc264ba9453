//! A blob that is being written. It is removed when it is dropped.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::Path;

use futures_util::TryStreamExt as _;
use ring::digest::{Algorithm, Context, SHA256, SHA512};
use tempfile::{NamedTempFile, TempPath};

use super::{CHUNK, Chunks, Disk, blocking};

/// Sync after this many bytes. Syncing a whole layer at once would stall raft's log on the same disk.
const BETWEEN_FLUSHES: u64 = 8 << 20;

/// A complete blob in a temporary file.
#[derive(Debug)]
pub struct Draft {
    path: TempPath,
    /// Its SHA-256, or its SHA-512 after [`Self::into_sha512`].
    pub hex: String,
    pub size: u64,
}

impl Disk {
    /// Writes chunks into a draft.
    ///
    /// # Errors
    /// Fails on an input stream or disk error.
    pub async fn receive(&self, mut chunks: Chunks) -> io::Result<Draft> {
        let disk = self.clone();
        let mut file = blocking(move || disk.new_draft()).await?;
        while let Some(chunk) = chunks.try_next().await? {
            file = blocking(move || append(file.as_file(), &chunk).map(|_| file)).await?;
        }
        blocking(move || Draft::from_path(file.into_temp_path())).await
    }

    /// Durably stores a draft as the blob `name`.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub async fn commit(&self, draft: Draft, name: &str) -> io::Result<()> {
        let (directory, path) = (self.blobs.clone(), self.blobs.join(name));
        let flush = |path: &Path| File::open(path)?.sync_all();
        blocking(move || {
            flush(&draft.path)?;
            if !fs::exists(&directory)? {
                fs::create_dir_all(&directory)?;
                directory.ancestors().skip(1).take(2).try_for_each(flush)?;
            }
            draft.path.persist(path)?;
            flush(&directory)
        })
        .await
    }

    pub(super) fn new_draft(&self) -> io::Result<NamedTempFile> {
        fs::create_dir_all(&self.drafts)?;
        NamedTempFile::new_in(&self.drafts)
    }
}

impl Draft {
    pub(super) fn from_path(path: TempPath) -> io::Result<Self> {
        Self::hash(path, &SHA256)
    }

    /// Hashes the draft again.
    ///
    /// # Errors
    /// Fails when the file cannot be read.
    pub async fn into_sha512(self) -> io::Result<Self> {
        blocking(move || Self::hash(self.path, &SHA512)).await
    }

    fn hash(path: TempPath, algorithm: &'static Algorithm) -> io::Result<Self> {
        let mut file = BufReader::with_capacity(CHUNK, File::open(&path)?);
        let (mut hash, mut size) = (Context::new(algorithm), 0);
        while let length @ 1.. = file.fill_buf()?.len() {
            hash.update(file.buffer());
            size += length as u64;
            file.consume(length);
        }
        Ok(Self {
            path,
            hex: hex::encode(hash.finish()),
            size,
        })
    }

    /// Streams the draft's contents.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub async fn read(&self) -> io::Result<Chunks> {
        super::read(self.path.to_path_buf(), 0, None).await
    }
}

/// Writes to the end of a file, and returns its size.
pub(super) fn append(mut file: &File, bytes: &[u8]) -> io::Result<u64> {
    file.write_all(bytes)?;
    let size = file.metadata()?.len();
    if size % BETWEEN_FLUSHES < bytes.len() as u64 {
        file.sync_data()?;
    }
    Ok(size)
}
