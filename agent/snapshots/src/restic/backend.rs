//! Where a repository's files are stored.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fmt, str::FromStr};

use super::Id;
use crate::work::{REPOSITORY_RESERVE, check_space, damage};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    Snapshot,
    Index,
    Pack,
    Key,
    Config,
}

/// It displays as its path in the repository.
#[derive(Debug, Clone, Copy)]
pub struct RepositoryFile {
    pub kind: FileKind,
    pub id: Id,
}

impl FileKind {
    /// In an order in which they can be deleted.
    const LISTED: [Self; 4] = [Self::Snapshot, Self::Index, Self::Pack, Self::Key];

    pub fn name(self) -> &'static str {
        match self {
            Self::Snapshot => "snapshots",
            Self::Index => "index",
            Self::Pack => "data",
            Self::Key => "keys",
            Self::Config => "config",
        }
    }

    pub fn file(self, id: Id) -> RepositoryFile {
        RepositoryFile { kind: self, id }
    }
}

impl FromStr for FileKind {
    type Err = io::Error;

    fn from_str(name: &str) -> io::Result<Self> {
        Self::LISTED
            .into_iter()
            .chain([Self::Config])
            .find(|kind| kind.name() == name)
            .ok_or_else(|| io::Error::other("unknown kind of repository file"))
    }
}

impl fmt::Display for RepositoryFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, id) = (self.kind.name(), self.id);
        match self.kind {
            FileKind::Config => formatter.write_str(name),
            FileKind::Pack => write!(formatter, "{name}/{id:.2}/{id}"),
            FileKind::Snapshot | FileKind::Index | FileKind::Key => {
                write!(formatter, "{name}/{id}")
            }
        }
    }
}

pub trait Backend: Send + Sync {
    /// Returns IDs and sizes. A repository that does not exist is empty.
    fn list(&self, kind: FileKind) -> io::Result<Vec<(Id, u64)>>;

    /// Returns fewer bytes if the file is shorter.
    fn read(&self, file: RepositoryFile, range: Range<u64>) -> io::Result<Vec<u8>>;

    /// Writes a file atomically and durably.
    fn write(&self, file: RepositoryFile, data: Vec<u8>) -> io::Result<()>;

    fn remove(&self, file: RepositoryFile) -> io::Result<()>;

    /// Compares a file with its ID.
    fn is_intact(&self, file: RepositoryFile, size: u64) -> io::Result<bool> {
        Ok(Id::hash(&self.read(file, 0..size)?) == file.id)
    }

    /// Deletes the whole repository.
    fn destroy(&self) -> io::Result<()> {
        for kind in FileKind::LISTED {
            self.list(kind)?
                .into_iter()
                .try_for_each(|(id, _)| self.remove(kind.file(id)))?;
        }
        self.remove(FileKind::Config.file(Id::default()))
    }
}

/// A repository on a local disk.
#[derive(Debug, Clone)]
pub struct Directory {
    pub root: PathBuf,
    /// For incomplete files. It must be on the same file system, and the caller deletes it.
    pub scratch: PathBuf,
}

impl Backend for Directory {
    fn list(&self, kind: FileKind) -> io::Result<Vec<(Id, u64)>> {
        let (mut files, mut directories) = (Vec::new(), vec![self.root.join(kind.name())]);
        while let Some(directory) = directories.pop() {
            for entry in unless_missing(fs::read_dir(directory))?
                .into_iter()
                .flatten()
            {
                let entry = entry?;
                if entry.file_type()?.is_dir() {
                    directories.push(entry.path());
                } else if let Ok(id) = entry.file_name().to_string_lossy().parse() {
                    files.push((id, entry.metadata()?.len()));
                }
            }
        }
        Ok(files)
    }

    fn read(&self, file: RepositoryFile, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut opened = unless_missing(File::open(self.root.join(file.to_string())))?
            .ok_or_else(|| damage(format!("{file} is missing")))?;
        let length = range.end.saturating_sub(range.start);
        let mut data = Vec::with_capacity(crate::source::at_most(2 * super::PACK_BYTES, length));
        opened.seek(io::SeekFrom::Start(range.start))?;
        opened.take(length).read_to_end(&mut data)?;
        Ok(data)
    }

    fn write(&self, file: RepositoryFile, data: Vec<u8>) -> io::Result<()> {
        if Id::hash(&data) != file.id {
            return Err(io::Error::other(format!("{file} was damaged in transit")));
        }
        fs::create_dir_all(&self.scratch)?;
        // An index may use the reserve, because freeing space starts with writing one.
        if file.kind == FileKind::Pack {
            check_space(&self.scratch, data.len() as u64, REPOSITORY_RESERVE)?;
        }
        let (draft, path) = (
            self.scratch.join(file.id.to_string()),
            self.root.join(file.to_string()),
        );
        let mut opened = File::create(&draft)?;
        opened.write_all(&data)?;
        opened.sync_all()?;
        let parent = path.parent().unwrap_or(&self.root);
        create_durably(parent)?;
        fs::rename(draft, &path)?;
        File::open(parent)?.sync_all()
    }

    fn remove(&self, file: RepositoryFile) -> io::Result<()> {
        unless_missing(fs::remove_file(self.root.join(file.to_string()))).map(drop)
    }

    fn destroy(&self) -> io::Result<()> {
        unless_missing(fs::remove_dir_all(&self.root)).map(drop)
    }
}

fn create_durably(directory: &Path) -> io::Result<()> {
    if let Some(parent) = directory.parent().filter(|_| !directory.exists()) {
        create_durably(parent)?;
        fs::create_dir_all(directory)?;
        File::open(parent)?.sync_all()?;
    }
    Ok(())
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
