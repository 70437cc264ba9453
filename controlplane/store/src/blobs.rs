//! Stores registry blobs as files on one server's disk.
//!
//! ```text
//! uploads/ ──► drafts/ ──► blobs/
//! ```
//!
//! An upload accumulates a client's chunks and survives restarts. A draft belongs to one request. A blob is complete
//! and durable. Its file name is its hex SHA-256 or SHA-512, a dot, and any suffix. `bucket` stores blobs in S3.

mod bucket;
mod draft;
mod uploads;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use ring::digest::{Context, SHA256, SHA512};

pub use bucket::{AccessKey, Bucket};
pub use draft::Draft;
pub use uploads::Appended;

/// Bytes are read in pieces of this size.
pub const CHUNK: usize = 256 << 10;

/// The bytes of a blob.
pub type Chunks = BoxStream<'static, io::Result<Bytes>>;

/// One server's blob directory, created on first use.
#[derive(Debug, Clone)]
pub struct Disk {
    blobs: PathBuf,
    drafts: PathBuf,
    uploads: PathBuf,
}

impl Disk {
    /// Returns a store rooted at `directory`.
    #[must_use]
    pub fn new(directory: &Path) -> Self {
        let [blobs, drafts, uploads] =
            ["blobs", "drafts", "uploads"].map(|name| directory.join(name));
        Self {
            blobs,
            drafts,
            uploads,
        }
    }

    /// Reads a blob from `offset`. A full read verifies the digest. On a mismatch, the file is removed and the stream
    /// ends with an error.
    ///
    /// # Errors
    /// Fails if the blob does not exist.
    pub async fn read(&self, name: &str, offset: u64) -> io::Result<Chunks> {
        let expected = name
            .split('.')
            .next()
            .filter(|_| offset == 0)
            .map(str::to_owned);
        read(self.blobs.join(name), offset, expected).await
    }

    /// Returns a blob's path, for populating the directory while the server is stopped.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.blobs.join(name)
    }

    /// Returns the names and sizes of all blobs.
    ///
    /// # Errors
    /// Fails when the directory cannot be read.
    pub async fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let directory = self.blobs.clone();
        blocking(move || {
            Ok(files(&directory)?
                .into_iter()
                .map(|(name, file)| (name, file.len()))
                .collect())
        })
        .await
    }

    /// Removes a blob. Succeeds if it does not exist.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub async fn remove(&self, name: &str) -> io::Result<()> {
        if_there(tokio::fs::remove_file(self.blobs.join(name)).await).map(drop)
    }
}

/// Returns the SHA-256 of some bytes, in hex digits.
#[must_use]
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(ring::digest::digest(&SHA256, bytes))
}

/// Returns the SHA-512 of some bytes, in hex digits.
#[must_use]
pub fn sha512(bytes: &[u8]) -> String {
    hex::encode(ring::digest::digest(&SHA512, bytes))
}

struct Reader {
    path: PathBuf,
    file: File,
    left: u64,
    /// The running digest and its expected value.
    check: Option<(Context, String)>,
}

async fn read(path: PathBuf, offset: u64, expected: Option<String>) -> io::Result<Chunks> {
    let open = blocking(move || {
        let mut file = File::open(&path)?;
        let left = file.metadata()?.len().saturating_sub(offset);
        file.seek(SeekFrom::Start(offset))?;
        Ok(Reader {
            path,
            file,
            left,
            check: expected.map(|expected| {
                let is_sha512 = expected.len() == 2 * SHA512.output_len();
                (
                    Context::new(if is_sha512 { &SHA512 } else { &SHA256 }),
                    expected,
                )
            }),
        })
    });
    Ok(stream::try_unfold(open.await?, |reader| blocking(move || reader.next_chunk())).boxed())
}

impl Reader {
    fn next_chunk(mut self) -> io::Result<Option<(Bytes, Self)>> {
        if self.left == 0 {
            return Ok(None);
        }
        let mut chunk = vec![0; usize::try_from(self.left).unwrap_or(CHUNK).min(CHUNK)];
        self.file.read_exact(&mut chunk)?;
        self.left -= chunk.len() as u64;
        if let Some((hash, expected)) = &mut self.check {
            hash.update(&chunk);
            if self.left == 0 && hex::encode(hash.clone().finish()) != *expected {
                if_there(fs::remove_file(&self.path))?;
                tracing::error!(file = %self.path.display(), "removed a blob that does not match its digest; check this disk");
                return Err(io::Error::new(
                    ErrorKind::InvalidData,
                    "the copy is damaged",
                ));
            }
        }
        Ok(Some((chunk.into(), self)))
    }
}

fn files(directory: &Path) -> io::Result<Vec<(String, fs::Metadata)>> {
    let mut files = Vec::new();
    for entry in if_there(fs::read_dir(directory))?.into_iter().flatten() {
        let entry = entry?;
        files.extend(
            if_there(entry.metadata())?.map(|file| (entry.file_name().display().to_string(), file)),
        );
    }
    Ok(files)
}

fn if_there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
