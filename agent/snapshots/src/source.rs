//! Lists and opens the files of a directory that a container can change at any moment. No symbolic link is followed.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{FileType, Mode, OFlags, ResolveFlags, SeekFrom, lgetxattr, llistxattr, openat2};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::work::cannot;

pub(crate) const NANOS: i128 = 1_000_000_000;
pub(crate) const MAX_DEPTH: usize = 256;
pub(crate) const MAX_ENTRIES: usize = 5_000_000;
/// Leaves room for the agent's data directory within Linux's 4096 bytes.
const MAX_PATH_BYTES: usize = 3584;
/// Linux's limit for a value, and for the list of names.
const MAX_XATTR_BYTES: usize = 64 << 10;
const TMPFS: rustix::fs::FsWord = 0x0102_1994;

/// Identifies a file across renames and hard links.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FileId {
    pub device: u64,
    pub inode: u64,
}

/// The attributes that a write changes. Times are in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    pub size: u64,
    pub mtime: i128,
    pub ctime: i128,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Relative to the root, whose own path is empty.
    #[serde(with = "serde_bytes")]
    pub path: Vec<u8>,
    pub id: FileId,
    pub stamp: Stamp,
    /// Whether every later write will change the stamp.
    pub is_settled: bool,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub links: u64,
    pub rdev: u64,
    pub link_target: Vec<u8>,
    pub xattrs: BTreeMap<String, Vec<u8>>,
}

impl FileId {
    fn from_metadata(metadata: &Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
        }
    }
}

impl Stamp {
    pub(crate) fn from_metadata(metadata: &Metadata) -> Self {
        let nanos =
            |seconds: i64, fraction: i64| i128::from(seconds) * NANOS + i128::from(fraction);
        Self {
            size: if metadata.is_file() {
                metadata.len()
            } else {
                0
            },
            mtime: nanos(metadata.mtime(), metadata.mtime_nsec()),
            ctime: nanos(metadata.ctime(), metadata.ctime_nsec()),
        }
    }
}

impl Entry {
    pub(crate) fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.path))
    }

    pub(crate) fn file_type(&self) -> FileType {
        FileType::from_raw_mode(self.mode)
    }
}

/// Returns each regular file once, however many links it has.
pub(crate) fn regular_files(listing: &[Entry]) -> impl Iterator<Item = &Entry> {
    let mut seen = HashSet::new();
    listing
        .iter()
        .filter(move |entry| entry.file_type() == FileType::RegularFile && seen.insert(entry.id))
}

pub(crate) fn total_size(files: &[&Entry]) -> u64 {
    files
        .iter()
        .fold(0, |sum, entry| sum.saturating_add(entry.stamp.size))
}

#[derive(Debug)]
pub struct Source {
    root: File,
    /// A file that changed later can change again within the same tick of the file system's clock.
    settled_before: i128,
    /// Inodes in shared memory mappings. Only the first write to a mapped page changes the file's times.
    mapped: HashSet<u64>,
}

impl Source {
    pub fn open(directory: &Path) -> io::Result<Self> {
        Ok(Self {
            root: File::open(directory).map_err(cannot("open", directory))?,
            settled_before: 0,
            mapped: HashSet::new(),
        })
    }

    /// Finds the files whose stamps cannot be trusted. It inspects every process, so call it outside a pause.
    pub(crate) fn observe(&mut self) -> io::Result<()> {
        // On tmpfs, even the first write to a mapped page can leave the times unchanged.
        if rustix::fs::fstatfs(&self.root)?.f_type == TMPFS {
            return Ok(());
        }
        let tick = if self.root.metadata()?.ctime_nsec() == 0 {
            2 * NANOS
        } else {
            NANOS / 20
        };
        self.settled_before = jiff::Timestamp::now().as_nanosecond() - tick;
        self.mapped.clear();
        for process in fs::read_dir("/proc")? {
            // The entry may not be a process, or the process may have exited.
            let Ok(maps) = fs::read(process?.path().join("maps")) else {
                continue;
            };
            self.mapped
                .extend(String::from_utf8_lossy(&maps).lines().filter_map(|line| {
                    let mut fields = line.split(' ');
                    fields.nth(1).filter(|access| access.ends_with('s'))?;
                    fields.nth(2)?.parse::<u64>().ok()
                }));
        }
        Ok(())
    }

    /// Writes dirty pages to disk. `fsync` on a database's file would consume a write error that the database must see.
    pub(crate) fn flush(&self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(&self.root)?)
    }

    /// Lists everything except sockets. Each directory is followed by its entries, sorted by name.
    pub(crate) fn list(&self) -> io::Result<Vec<Entry>> {
        let (mut listing, mut buffer) = (Vec::new(), vec![0; MAX_XATTR_BYTES]);
        let mut pending = vec![self.describe(
            &descriptor_path(&self.root).join("."),
            PathBuf::new(),
            &mut buffer,
        )?];
        while let Some(entry) = pending.pop() {
            if entry.file_type() == FileType::Directory {
                let children = unless_gone(self.children(entry.path(), &mut buffer))
                    .map_err(cannot("list", entry.path()))?;
                pending.extend(children.into_iter().flatten().rev());
            }
            listing.push(entry);
            if listing.len() + pending.len() > MAX_ENTRIES {
                return Err(io::Error::other(format!(
                    "the volume has more than {MAX_ENTRIES} files"
                )));
            }
        }
        Ok(listing)
    }

    fn children(&self, path: &Path, buffer: &mut [u8]) -> io::Result<Vec<Entry>> {
        if path.iter().count() >= MAX_DEPTH || path.as_os_str().len() > MAX_PATH_BYTES {
            return Err(io::Error::other(format!(
                "a directory's path can have at most {} levels and {MAX_PATH_BYTES} bytes",
                MAX_DEPTH - 1
            )));
        }
        let directory = self.resolve(path)?;
        let mut children = Vec::new();
        for child in fs::read_dir(descriptor_path(&directory))?.take(MAX_ENTRIES) {
            let child = child?;
            let entry =
                unless_gone(self.describe(&child.path(), path.join(child.file_name()), buffer))?;
            children.extend(entry.filter(|entry| entry.file_type() != FileType::Socket));
        }
        children.sort_unstable_by(|left, right| left.path.cmp(&right.path));
        Ok(children)
    }

    fn describe(&self, location: &Path, path: PathBuf, buffer: &mut [u8]) -> io::Result<Entry> {
        let metadata = fs::symlink_metadata(location)?;
        let stamp = Stamp::from_metadata(&metadata);
        Ok(Entry {
            path: path.into_os_string().into_vec(),
            id: FileId::from_metadata(&metadata),
            stamp,
            is_settled: stamp.ctime < self.settled_before && !self.mapped.contains(&metadata.ino()),
            mode: metadata.mode(),
            uid: metadata.uid(),
            gid: metadata.gid(),
            links: metadata.nlink(),
            rdev: metadata.rdev(),
            link_target: if metadata.is_symlink() {
                fs::read_link(location)?.into_os_string().into_vec()
            } else {
                Vec::new()
            },
            xattrs: xattrs(location, buffer)?,
        })
    }

    /// Opens a listed file, or returns `None` if it has been deleted or replaced.
    pub(crate) fn open_file(&self, entry: &Entry) -> io::Result<Option<File>> {
        let Some(handle) = unless_gone(self.resolve(entry.path()))? else {
            return Ok(None);
        };
        let metadata = handle.metadata()?;
        (metadata.is_file() && FileId::from_metadata(&metadata) == entry.id)
            .then(|| File::open(descriptor_path(&handle)))
            .transpose()
    }

    /// Uses `O_PATH`, because opening a pipe or a device has side effects.
    fn resolve(&self, path: &Path) -> io::Result<File> {
        let confined = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
        Ok(openat2(
            &self.root,
            Path::new(".").join(path),
            OFlags::PATH | OFlags::CLOEXEC,
            Mode::empty(),
            confined,
        )?
        .into())
    }
}

fn descriptor_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error)
            if matches!(
                Errno::from_io_error(&error),
                Some(Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::NODATA)
            ) =>
        {
            Ok(None)
        }
        other => other.map(Some),
    }
}

fn xattrs(path: &Path, buffer: &mut [u8]) -> io::Result<BTreeMap<String, Vec<u8>>> {
    let length: usize = match llistxattr(path, &mut *buffer) {
        Err(Errno::NOTSUP) => 0,
        other => other?,
    };
    let names = String::from_utf8(buffer[..length].to_vec())
        .map_err(|_| io::Error::other("the name of an extended attribute is not UTF-8"))?;
    let mut xattrs = BTreeMap::new();
    // These belong to one host or file system. XFS lists each ACL a second time under `trusted.SGI_`.
    let is_local = |name: &str| {
        ["security.selinux", "btrfs.", "trusted.SGI_"]
            .iter()
            .any(|prefix| name.starts_with(prefix))
    };
    for name in names.split_terminator('\0').filter(|name| !is_local(name)) {
        let length: usize = lgetxattr(path, name, &mut *buffer)?;
        xattrs.insert(name.to_owned(), buffer[..length].to_vec());
    }
    Ok(xattrs)
}

/// Returns the first offset from `offset` on that is not in a hole, or `u64::MAX`.
///
/// On ext4 and btrfs this also waits for a write in progress, which changed the file's times when it began.
pub(crate) fn next_data(file: &File, offset: u64) -> io::Result<u64> {
    match rustix::fs::seek(file, SeekFrom::Data(offset)) {
        Err(Errno::NXIO) => Ok(u64::MAX),
        other => Ok(other?),
    }
}

/// Fills a buffer. The part beyond the end of the file becomes zeros.
pub(crate) fn read_padded(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64)? {
            0 => break,
            count => filled += count,
        }
    }
    buffer[filled..].fill(0);
    Ok(())
}

pub(crate) fn at_most(limit: usize, bytes: u64) -> usize {
    usize::try_from(bytes).map_or(limit, |bytes| bytes.min(limit))
}

pub(crate) fn is_zero(data: &[u8]) -> bool {
    data.first()
        .is_none_or(|first| *first == 0 && data[1..] == data[..data.len() - 1])
}
