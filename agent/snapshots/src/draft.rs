//! Receives the contents of files by their IDs, and at the end assembles them into a directory.
//!
//! Names arrive last, so a rename in the source during the copy costs nothing.

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use rustix::fs::{AtFlags, CWD, FileType, Mode, RenameFlags, Timespec, Timestamps, XattrFlags};
use serde::{Deserialize, Serialize};

use crate::source::{Entry, FileId, NANOS};
use crate::work::{DRAFT_RESERVE, cannot, check_space};

const BATCH_BYTES: usize = 2 << 20;
const MAX_DECODED_BYTES: usize = 16 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Fails early if this many bytes will not fit.
    Reserve(u64),
    /// Creates the file if necessary.
    Resize(FileId, u64),
    Write(FileId, u64, #[serde(with = "serde_bytes")] Vec<u8>),
    Remove(FileId),
    /// Writes everything so far to disk, so that the commit is quick.
    Flush,
    /// Adds a name to the directory. Its parent must have been added.
    Add(Box<Entry>),
}

#[derive(Debug, Default)]
pub struct Batch {
    changes: Vec<Change>,
    bytes: usize,
}

/// A draft on this host or on another one.
pub trait Sink: Sync {
    fn apply(&self, batch: Batch) -> io::Result<()>;
}

impl Batch {
    /// Adds a change, and sends the batch when it is full.
    pub(crate) fn push(&mut self, change: Change, sink: &dyn Sink) -> io::Result<()> {
        self.bytes += 512
            + match &change {
                Change::Write(_, _, data) => data.len(),
                Change::Add(entry) => {
                    entry.path.len()
                        + entry.link_target.len()
                        + entry.xattrs.values().map(Vec::len).sum::<usize>()
                }
                Change::Reserve(_) | Change::Resize(..) | Change::Remove(_) | Change::Flush => 0,
            };
        self.changes.push(change);
        if self.bytes < BATCH_BYTES {
            Ok(())
        } else {
            sink.apply(std::mem::take(self))
        }
    }

    pub(crate) fn send_all(
        changes: impl IntoIterator<Item = Change>,
        sink: &dyn Sink,
    ) -> io::Result<()> {
        let mut batch = Self::default();
        changes
            .into_iter()
            .try_for_each(|change| batch.push(change, sink))?;
        sink.apply(batch)
    }

    /// Agents of different versions exchange this encoding, so add fields and variants but never rename one.
    pub fn encode(&self) -> io::Result<Vec<u8>> {
        let mut plain = Vec::with_capacity(self.bytes);
        rmp_serde::encode::write_named(&mut plain, &self.changes).map_err(io::Error::other)?;
        zstd::bulk::compress(&plain, -1)
    }

    pub fn decode(encoded: &[u8]) -> io::Result<Self> {
        let size = zstd::zstd_safe::get_frame_content_size(encoded)
            .ok()
            .flatten()
            .unwrap_or(u64::MAX);
        let plain =
            zstd::bulk::decompress(encoded, crate::source::at_most(MAX_DECODED_BYTES, size))?;
        Ok(Self {
            changes: rmp_serde::from_slice(&plain).map_err(io::Error::other)?,
            bytes: plain.len(),
        })
    }
}

/// The caller deletes its directory afterwards.
#[derive(Debug)]
pub struct Draft {
    directory: PathBuf,
    tree: Mutex<Tree>,
}

#[derive(Debug, Default)]
struct Tree {
    /// Their attributes are set last: a new file changes its directory's time, and inherits its default ACL.
    directories: BTreeMap<PathBuf, Entry>,
    first_links: HashMap<FileId, PathBuf>,
}

impl Draft {
    pub fn create(directory: PathBuf) -> io::Result<Self> {
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&directory)
            .map_err(cannot("create", &directory))?;
        Ok(Self {
            directory,
            tree: Mutex::default(),
        })
    }

    pub(crate) fn path(&self, id: FileId) -> PathBuf {
        self.directory.join(format!("{}-{}", id.device, id.inode))
    }

    fn location(&self, path: &Path) -> PathBuf {
        self.directory.join("tree").join(path)
    }

    /// Gives the assembled directory its final path, after all of it is on disk.
    pub fn commit(&self, destination: &Path) -> io::Result<()> {
        for (path, entry) in &std::mem::take(&mut self.tree.lock().directories) {
            set_attributes(&self.location(path), entry)
                .map_err(cannot("set the attributes of", path))?;
        }
        let parent = destination.parent().unwrap_or(destination);
        fs::create_dir_all(parent)?;
        self.flush()?;
        rustix::fs::renameat_with(
            CWD,
            self.location(Path::new("")),
            CWD,
            destination,
            RenameFlags::NOREPLACE,
        )
        .map_err(|errno| cannot("create", destination)(errno.into()))?;
        File::open(parent)?.sync_all()
    }

    fn flush(&self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(File::open(&self.directory)?)?)
    }

    fn add(&self, entry: &Entry) -> io::Result<()> {
        let mut tree = self.tree.lock();
        // A parent that this draft has created as a directory cannot lead out of the draft.
        let is_inside = match entry.path().parent() {
            Some(parent) => {
                tree.directories.contains_key(parent) && entry.path().file_name().is_some()
            }
            None => entry.path.is_empty() && entry.file_type() == FileType::Directory,
        };
        if !is_inside {
            return Err(io::Error::other("the path is outside the volume"));
        }
        let location = self.location(entry.path());
        match entry.file_type() {
            FileType::Directory => {
                fs::create_dir(&location)?;
                tree.directories
                    .insert(entry.path().to_owned(), entry.clone());
                return Ok(());
            }
            FileType::RegularFile => {
                if let Some(first) = tree.first_links.get(&entry.id) {
                    return fs::hard_link(first, location);
                }
                rustix::fs::renameat_with(
                    CWD,
                    self.path(entry.id),
                    CWD,
                    &location,
                    RenameFlags::NOREPLACE,
                )?;
                if entry.links > 1 {
                    tree.first_links.insert(entry.id, location.clone());
                }
            }
            FileType::Symlink => symlink(OsStr::from_bytes(&entry.link_target), &location)?,
            special => rustix::fs::mknodat(CWD, &location, special, Mode::empty(), entry.rdev)?,
        }
        set_attributes(&location, entry)
    }
}

impl Sink for Draft {
    fn apply(&self, batch: Batch) -> io::Result<()> {
        check_space(&self.directory, batch.bytes as u64, DRAFT_RESERVE)?;
        let mut open: Option<(FileId, File)> = None;
        for change in batch.changes {
            match change {
                Change::Reserve(bytes) => check_space(&self.directory, bytes, DRAFT_RESERVE)?,
                Change::Resize(id, size) => {
                    let file = File::options()
                        .write(true)
                        .create(true)
                        .truncate(false)
                        .open(self.path(id))?;
                    open.insert((id, file)).1.set_len(size)?;
                }
                Change::Write(id, offset, data) => {
                    let file = match open.take() {
                        Some((open_id, file)) if open_id == id => file,
                        _ => File::options().write(true).open(self.path(id))?,
                    };
                    open.insert((id, file)).1.write_all_at(&data, offset)?;
                }
                Change::Remove(id) => fs::remove_file(self.path(id))?,
                Change::Flush => self.flush()?,
                Change::Add(entry) => self.add(&entry).map_err(cannot("create", entry.path()))?,
            }
        }
        Ok(())
    }
}

fn set_attributes(path: &Path, entry: &Entry) -> io::Result<()> {
    // The owner comes first, because changing it clears the setuid bit and file capabilities.
    lchown(path, Some(entry.uid), Some(entry.gid))?;
    if entry.file_type() != FileType::Symlink {
        fs::set_permissions(path, Permissions::from_mode(entry.mode & 0o7777))?;
    }
    for (name, value) in &entry.xattrs {
        rustix::fs::lsetxattr(path, name.as_str(), value, XattrFlags::empty())?;
    }
    let time = Timespec {
        tv_sec: entry
            .stamp
            .mtime
            .div_euclid(NANOS)
            .try_into()
            .map_err(io::Error::other)?,
        tv_nsec: entry
            .stamp
            .mtime
            .rem_euclid(NANOS)
            .try_into()
            .map_err(io::Error::other)?,
    };
    Ok(rustix::fs::utimensat(
        CWD,
        path,
        &Timestamps {
            last_access: time,
            last_modification: time,
        },
        AtFlags::SYMLINK_NOFOLLOW,
    )?)
}
