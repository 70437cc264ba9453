//! A repository in version 2 of restic's format, which restic 0.14 and later can read.
//!
//! Files never change, and each is named after its SHA-256. Packs are written before the index that lists them, and the index before
//! the snapshot, so an interrupted job damages nothing. There are no lock files: the caller runs one job at a time.

mod backend;
mod crypto;
mod id;
mod index;
mod maintenance;
mod pack;
mod snapshot;
pub(crate) mod tree;

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use backend::{Backend, Directory, FileKind, RepositoryFile};
use crypto::Key;
pub use id::Id;
use index::Index;
pub(crate) use pack::BlobKind;
use pack::PackBuilder;
pub use snapshot::{Origin, SnapshotInfo};

use crate::work::damage;

const PACK_BYTES: usize = 8 << 20;
const COMPRESSION_LEVEL: i32 = 3;
/// Three times slower, and about 5% smaller. A job uses it for its first [`STRONG_BYTES`], which covers most incremental snapshots.
const STRONG_LEVEL: i32 = 6;
const STRONG_BYTES: u64 = 256 << 20;
/// The first byte of a compressed JSON file.
const COMPRESSED: u8 = 2;
/// restic needs an irreducible polynomial for its own chunker, which this crate does not use.
const CHUNKER_POLYNOMIAL: &str = "3da3358b4dc173";
/// Small blobs are downloaded together with their neighbours.
const READ_AROUND: u64 = 128 << 10;

pub struct Repository {
    backend: Box<dyn Backend>,
    key: Key,
    index: Mutex<Index>,
    /// One for each [`BlobKind`].
    builders: [Mutex<PackBuilder>; 2],
    written_bytes: AtomicU64,
    compressed_bytes: AtomicU64,
}

impl std::fmt::Debug for Repository {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Repository").finish_non_exhaustive()
    }
}

impl Repository {
    /// Opens a repository, which may not exist yet. The password must be random, and not be used for another repository.
    pub fn open(backend: Box<dyn Backend>, password: &str) -> io::Result<Self> {
        let repository = Self {
            backend,
            key: Key::master(password),
            index: Mutex::default(),
            builders: Default::default(),
            written_bytes: AtomicU64::new(0),
            compressed_bytes: AtomicU64::new(0),
        };
        repository.load_index()?;
        Ok(repository)
    }

    /// Opens a repository, and adds the files that restic needs if they are missing.
    pub fn create(backend: Box<dyn Backend>, password: &str) -> io::Result<Self> {
        let repository = Self::open(backend, password)?;
        if repository.backend.list(FileKind::Key)?.is_empty() {
            let config = serde_json::json!({"version": 2, "id": Id(rand::random()), "chunker_polynomial": CHUNKER_POLYNOMIAL});
            repository.write(
                FileKind::Config,
                repository.key.encrypt(config.to_string().as_bytes()),
            )?;
            repository.write(FileKind::Key, repository.key.key_file(password))?;
        }
        Ok(repository)
    }

    /// Stores a blob, unless the repository already has it.
    pub(crate) fn add_blob(&self, kind: BlobKind, data: &[u8]) -> io::Result<Id> {
        let id = Id::hash(data);
        if self.index.lock().claim(kind, id) {
            self.append(kind, id, data)?;
        }
        Ok(id)
    }

    fn append(&self, kind: BlobKind, id: Id, data: &[u8]) -> io::Result<()> {
        let encrypted = self.key.encrypt(&self.compress(data)?);
        // A bit that flips in memory here would otherwise go unnoticed until a restore.
        if pack::decode(&self.key, &encrypted, Some(data.len()))? != data {
            return Err(io::Error::other(
                "a chunk was damaged while it was compressed; check this host's memory",
            ));
        }
        let mut builder = self.builders[kind as usize].lock();
        builder.push(kind, id, &encrypted, data.len())?;
        if !builder.is_full() {
            return Ok(());
        }
        let full = std::mem::take(&mut *builder);
        drop(builder);
        self.write_pack(full)
    }

    fn compress(&self, data: &[u8]) -> io::Result<Vec<u8>> {
        if self.compressed_bytes.fetch_add(data.len() as u64, Relaxed) >= STRONG_BYTES {
            return zstd::bulk::compress(data, COMPRESSION_LEVEL);
        }
        let mut compressor = zstd::bulk::Compressor::new(STRONG_LEVEL)?;
        // In hashes and IDs, shorter matches occur by chance and cost more than they save.
        compressor.set_parameter(zstd::zstd_safe::CParameter::MinMatch(6))?;
        compressor.compress(data)
    }

    fn write_pack(&self, builder: PackBuilder) -> io::Result<()> {
        if let Some((data, blobs)) = builder.finish(&self.key)? {
            let id = self.write(FileKind::Pack, data)?;
            self.index.lock().insert(pack::Pack { id, blobs });
        }
        Ok(())
    }

    fn flush_packs(&self) -> io::Result<()> {
        self.builders
            .iter()
            .try_for_each(|builder| self.write_pack(std::mem::take(&mut *builder.lock())))
    }

    fn write(&self, kind: FileKind, data: Vec<u8>) -> io::Result<Id> {
        let id = Id::hash(&data);
        self.written_bytes.fetch_add(data.len() as u64, Relaxed);
        self.backend.write(kind.file(id), data)?;
        Ok(id)
    }

    fn write_json(&self, kind: FileKind, value: &impl Serialize) -> io::Result<Id> {
        let compressed = zstd::bulk::compress(&serde_json::to_vec(value)?, COMPRESSION_LEVEL)?;
        self.write(
            kind,
            self.key
                .encrypt(&[&[COMPRESSED], compressed.as_slice()].concat()),
        )
    }

    fn read_json<T: DeserializeOwned>(&self, file: RepositoryFile, size: u64) -> io::Result<T> {
        let encrypted = self.backend.read(file, 0..size)?;
        if Id::hash(&encrypted) != file.id {
            return Err(damage(format!("{file} is damaged")));
        }
        // The file is intact, so this is not damage that a repair may delete.
        let plain = self
            .key
            .decrypt(&encrypted)
            .map_err(|_| io::Error::other("the repository is encrypted with another key"))?;
        let json = match plain.split_first() {
            Some((&COMPRESSED, compressed)) => zstd::decode_all(compressed)?,
            _ => plain,
        };
        serde_json::from_slice(&json)
            .map_err(|error| io::Error::other(format!("cannot read {file}: {error}")))
    }
}

/// Reads blobs, and caches the last download.
pub(crate) struct Reader<'a> {
    repository: &'a Repository,
    cached: Option<(Id, std::ops::Range<u64>, Vec<u8>)>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(repository: &'a Repository) -> Self {
        Self {
            repository,
            cached: None,
        }
    }

    pub(crate) fn read(&mut self, kind: BlobKind, id: Id) -> io::Result<Vec<u8>> {
        let found = self.repository.index.lock().find(kind, id);
        let (pack, pack_end, blob) =
            found.ok_or_else(|| damage(format!("chunk {id:.8} is missing from the repository")))?;
        let wanted = blob.range();
        let download = match self.cached.take() {
            Some(cached)
                if cached.0 == pack
                    && cached.1.start <= wanted.start
                    && wanted.end <= cached.1.end =>
            {
                cached
            }
            _ => {
                let margin = READ_AROUND.saturating_sub(blob.length.into());
                let range =
                    wanted.start.saturating_sub(margin)..(wanted.end + margin).min(pack_end);
                (
                    pack,
                    range.clone(),
                    self.repository
                        .backend
                        .read(FileKind::Pack.file(pack), range)?,
                )
            }
        };
        let (_, range, data) = self.cached.insert(download);
        blob.extract(&self.repository.key, data, range.start)
            .ok_or_else(|| damage(format!("chunk {id:.8} in pack {pack:.8} is damaged")))
    }
}
