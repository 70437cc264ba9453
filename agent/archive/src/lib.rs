//! Writes and extracts the tar archives of `ctl cp` and of volume backups. The agent and `ctl` share this code.
//!
//! Anything that a copy does not preserve is recorded in [`Warnings`], so that `ctl` can print it.

mod compression;
mod content;
mod limits;
mod warnings;
pub mod xattr;

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, futimens, utimensat};
use nix::sys::time::TimeSpec;
use tar::{Builder, EntryType, Header};

pub use compression::Compression;
use content::Content;
pub use content::extract_content;
pub use limits::check_room;
pub use limits::{Limited, Limits};
pub use warnings::{Warning, Warnings};

/// A kernel file is read into memory, because a tar header needs the size first.
const MAX_KERNEL_FILE: u64 = 16 << 20;

/// The purpose of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArchiveKind {
    /// Has only files, directories and symbolic links, which every release of `ctl cp` can extract.
    Copy,
    /// Also has hard links, named pipes and extended attributes.
    Backup,
}

/// The device, inode and creation time of a file. A deleted file's inode can be reused during a backup.
type FileId = (u64, u64, Option<SystemTime>);

/// Writes an archive. The caller walks the directories.
pub struct Packer<W: Write> {
    builder: Builder<W>,
    kind: ArchiveKind,
    /// The first name of each file that has several.
    links: BTreeMap<FileId, PathBuf>,
    warnings: Warnings,
}

impl<W: Write> std::fmt::Debug for Packer<W> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Packer").finish_non_exhaustive()
    }
}

impl<W: Write> Packer<W> {
    pub fn new(to: W, kind: ArchiveKind) -> Self {
        Self {
            builder: Builder::new(to),
            kind,
            links: BTreeMap::new(),
            warnings: Warnings::default(),
        }
    }

    /// Records a warning about an entry that the caller skips.
    pub fn warn(&mut self, warning: Warning, name: &Path) {
        self.warnings.add(warning, name);
    }

    /// Adds `source` as `name`, following symbolic links. A directory is added without its contents.
    ///
    /// # Errors
    /// Fails when the source cannot be read or the archive cannot be written.
    pub fn add(&mut self, source: &Path, name: &Path) -> io::Result<()> {
        let metadata = source.metadata()?;
        let file_type = metadata.file_type();
        let is_backup = self.kind == ArchiveKind::Backup;
        let supported =
            file_type.is_file() || file_type.is_dir() || (file_type.is_fifo() && is_backup);
        if !supported {
            let warning = if file_type.is_fifo() {
                Warning::Pipe
            } else if file_type.is_socket() {
                Warning::Socket
            } else {
                Warning::Device
            };
            self.warn(warning, name);
            return Ok(());
        }
        let mut header = header(&metadata);
        if let Some(first) = self.earlier_name(&metadata, name) {
            if is_backup && file_type.is_file() {
                header.set_entry_type(EntryType::Link);
                return self.builder.append_link(&mut header, name, first);
            }
            self.warn(Warning::HardLink, name);
        }
        self.add_xattrs(source, name)?;
        if !file_type.is_file() {
            self.builder.append_data(&mut header, name, io::empty())
        } else if is_kernel_file(source)? {
            let content = read_kernel_file(source)?;
            header.set_size(content.len() as u64);
            self.builder
                .append_data(&mut header, name, content.as_slice())
        } else {
            self.add_content(source, header, name)
        }
    }

    /// Adds a symbolic link.
    ///
    /// # Errors
    /// Fails when the archive cannot be written.
    pub fn add_symlink(
        &mut self,
        metadata: &Metadata,
        name: &Path,
        target: &Path,
    ) -> io::Result<()> {
        if self.earlier_name(metadata, name).is_some() {
            self.warn(Warning::HardLink, name);
        }
        let mut header = header(metadata);
        header.set_entry_type(EntryType::Symlink);
        // `append_link` normalises a target such as `a//b`, so it is used only for those that do not fit the header.
        match header.set_link_name_literal(target.as_os_str().as_bytes()) {
            Ok(()) => self.builder.append_data(&mut header, name, io::empty()),
            Err(_) => self.builder.append_link(&mut header, name, target),
        }
    }

    /// Ends the archive and flushes it.
    ///
    /// # Errors
    /// Fails when the archive cannot be written.
    pub fn finish(self) -> io::Result<Warnings> {
        self.builder.into_inner()?.flush()?;
        Ok(self.warnings)
    }

    /// Returns the name under which the archive already has this file. Otherwise remembers `name`.
    fn earlier_name(&mut self, metadata: &Metadata, name: &Path) -> Option<PathBuf> {
        if metadata.is_dir() || metadata.nlink() < 2 {
            return None;
        }
        let id = (metadata.dev(), metadata.ino(), metadata.created().ok());
        let first = self.links.entry(id).or_insert_with(|| name.to_owned());
        (first.as_path() != name).then(|| first.clone())
    }

    fn add_xattrs(&mut self, source: &Path, name: &Path) -> io::Result<()> {
        let mut records = Vec::new();
        for attribute in xattr::names(source)? {
            match xattr::portable(&attribute) {
                Some(attribute) if self.kind == ArchiveKind::Backup => {
                    records.extend(xattr::record(source, attribute)?);
                }
                Some(_) | None => self.warn(Warning::Xattr, name),
            }
        }
        let records = records
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_slice()));
        self.builder.append_pax_extensions(records)
    }

    fn add_content(&mut self, source: &Path, mut header: Header, name: &Path) -> io::Result<()> {
        let file = File::open(source)?;
        let before = file.metadata()?;
        let mut content = Content::new(&file, &before)?;
        if content.fills_holes {
            self.warn(Warning::Holes, name);
        }
        let map = content.describe(&mut header);
        self.builder
            .append_data(&mut header, name, map.as_slice().chain(&mut content))?;
        let after = file.metadata()?;
        if content.padded
            || after.len() != before.len()
            || after.modified()? != before.modified()?
        {
            self.warn(Warning::Changed, name);
        }
        Ok(())
    }
}

fn header(metadata: &Metadata) -> Header {
    let mut header = Header::new_gnu();
    header.set_metadata(metadata);
    header.set_size(0);
    header
}

/// Returns whether the kernel generates a file or directory. Such a file reports a size that is unrelated to its content.
#[cfg(target_os = "linux")]
pub fn is_kernel_file(path: &Path) -> io::Result<bool> {
    use nix::sys::statfs::{
        CGROUP_SUPER_MAGIC, CGROUP2_SUPER_MAGIC, PROC_SUPER_MAGIC, SYSFS_MAGIC, statfs,
    };

    let generated = [
        PROC_SUPER_MAGIC,
        SYSFS_MAGIC,
        CGROUP_SUPER_MAGIC,
        CGROUP2_SUPER_MAGIC,
    ];
    Ok(generated.contains(&statfs(path)?.filesystem_type()))
}

/// macOS has no such file systems.
#[cfg(not(target_os = "linux"))]
pub fn is_kernel_file(_: &Path) -> io::Result<bool> {
    Ok(false)
}

fn read_kernel_file(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?
        .take(MAX_KERNEL_FILE + 1)
        .read_to_end(&mut content)?;
    if content.len() as u64 > MAX_KERNEL_FILE {
        return Err(io::Error::other(format!(
            "the kernel generates this file, and it is larger than {} MiB",
            MAX_KERNEL_FILE >> 20
        )));
    }
    Ok(content)
}

/// Returns the path to which `Entry::unpack_in` has extracted the entry `name`.
#[must_use]
pub fn extracted_path(directory: &Path, name: &Path) -> PathBuf {
    let mut path = directory.to_owned();
    path.extend(
        name.components()
            .filter(|part| matches!(part, Component::Normal(_))),
    );
    path
}

/// Sets a modification time from a tar header, without following a symbolic link.
///
/// # Errors
/// Fails when the file is missing or belongs to another user.
pub fn set_mtime(path: &Path, mtime: u64) -> io::Result<()> {
    // Headers store times before 1970 in two's complement.
    let time = TimeSpec::new(mtime.cast_signed(), 0);
    utimensat(
        AT_FDCWD,
        path,
        &time,
        &time,
        UtimensatFlags::NoFollowSymlink,
    )?;
    Ok(())
}

/// Sets an open file's modification time from a tar header.
///
/// # Errors
/// Fails when the file belongs to another user.
pub fn set_file_mtime(file: &File, mtime: u64) -> io::Result<()> {
    let time = TimeSpec::new(mtime.cast_signed(), 0);
    futimens(file, &time, &time)?;
    Ok(())
}
