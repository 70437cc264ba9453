//! Packs a file, or a directory with everything below it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::fcntl::{OFlag, openat, readlinkat};
use nix::sys::stat::Mode;
use nix::sys::statfs::{PROC_SUPER_MAGIC, fstatfs};
use roadstead_archive::{ArchiveKind, Packer, Warning, Warnings, is_kernel_file};

use super::Sending;
use super::root::{self, Root};
use crate::runtime::stream::Outgoing;

/// The maximum directory depth. Each level holds a file descriptor.
const MAX_DEPTH: usize = 256;

pub(super) fn run(
    root: &Root,
    wanted: &str,
    kind: ArchiveKind,
    client: Outgoing,
) -> io::Result<Warnings> {
    let top = Path::new(wanted);
    let found = root.find(top).map_err(|error| about(top, &error))?;
    let file_type = found.metadata()?.file_type();
    if !file_type.is_dir() && !file_type.is_file() {
        return Err(io::Error::other(format!(
            "{wanted:?} is neither a file nor a directory"
        )));
    }
    if is_kernel_file(&root::path(&found))? {
        check_kernel_file(&found).map_err(|error| about(top, &error))?;
    }
    let begun = client.opened_blocking(file_type.is_dir());
    begun.map_err(|_| io::ErrorKind::BrokenPipe)?;
    let buffered = io::BufWriter::with_capacity(crate::runtime::stream::CHUNK, Sending(client));
    let mut archive = Packer::new(buffered, kind);
    if file_type.is_dir() {
        add_directory(&mut archive, &found, (top, Path::new("")), 0)?;
    } else {
        // The receiver ignores this name, but warnings show it.
        let name = top.file_name().map_or(Path::new("file"), Path::new);
        let added = archive.add(&root::path(&found), name);
        added.map_err(|error| about(top, &error))?;
    }
    archive.finish()
}

fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot read {path:?}: {error}"))
}

/// Rejects a kernel file whose content depends on its reader. The agent has the host's privileges and namespaces, so it
/// would copy the host's `/proc/sys` or `/proc/kmsg`.
fn check_kernel_file(file: &File) -> io::Result<()> {
    let metadata = file.metadata()?;
    if metadata.is_dir() {
        return Err(io::Error::other(
            "the kernel generates this directory; copy its files one at a time",
        ));
    }
    let is_public = metadata.mode() & 0o004 != 0;
    let is_proc = fstatfs(file)?.filesystem_type() == PROC_SUPER_MAGIC;
    if is_public && (!is_proc || describes_process(&fs::read_link(root::path(file))?)) {
        return Ok(());
    }
    Err(io::Error::other(
        "of the files that the kernel generates, only world-readable ones in /proc/PID and /sys can be copied; read this one with `ctl exec`",
    ))
}

fn describes_process(path: &Path) -> bool {
    let below = path.strip_prefix("/proc").ok();
    let first = below.and_then(|below| below.iter().next()?.to_str());
    first.is_some_and(|name| name.parse::<u32>().is_ok())
}

/// Adds a directory that was found at `name` below the top. Files that the kernel generates are skipped.
fn add_directory(
    archive: &mut Packer<impl Write>,
    directory: &File,
    (top, name): (&Path, &Path),
    depth: usize,
) -> io::Result<()> {
    if depth > MAX_DEPTH {
        return Err(io::Error::other(format!(
            "directories are nested deeper than {MAX_DEPTH}: {name:?}"
        )));
    }
    let error = |error: io::Error| about(&top.join(name), &error);
    let shown = if depth == 0 { Path::new(".") } else { name };
    archive.add(&root::path(directory), shown).map_err(error)?;
    if is_kernel_file(&root::path(directory))? {
        archive.warn(Warning::KernelFile, shown);
        return Ok(());
    }
    for entry in fs::read_dir(root::path(directory)).map_err(error)? {
        let entry = entry.map_err(error)?.file_name();
        let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        let below = match openat(directory, entry.as_os_str(), flags, Mode::empty()) {
            Ok(below) => File::from(below),
            // Removed meanwhile.
            Err(nix::errno::Errno::ENOENT) => continue,
            Err(errno) => return Err(errno.into()),
        };
        let path = name.join(&entry);
        let metadata = below.metadata()?;
        if metadata.is_dir() {
            add_directory(archive, &below, (top, &path), depth + 1)?;
        } else if metadata.is_symlink() {
            let target = readlinkat(directory, entry.as_os_str())?;
            archive.add_symlink(&metadata, &path, Path::new(&target))?;
        } else if is_kernel_file(&root::path(&below))? {
            archive.warn(Warning::KernelFile, &path);
        } else {
            let added = archive.add(&root::path(&below), &path);
            added.map_err(|error| about(&top.join(&path), &error))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use roadstead_client::proto::stream::to_client::Message;
    use tokio::sync::mpsc;

    use super::*;

    /// Returns the content of a file of this host, as `ctl cp` receives it.
    fn copy(path: &str) -> io::Result<String> {
        let (sender, mut receiver) = mpsc::channel(64);
        run(&Root::at("/")?, path, ArchiveKind::Copy, Outgoing(sender))?;
        let mut bytes = Vec::new();
        while let Ok(sent) = receiver.try_recv() {
            if let Some(Message::Data(data)) = sent.message {
                bytes.extend(data);
            }
        }
        let mut archive = tar::Archive::new(bytes.as_slice());
        let mut entry = archive.entries()?.next().unwrap()?;
        let mut content = String::new();
        entry.read_to_string(&mut content)?;
        Ok(content)
    }

    #[test]
    fn a_process_file_is_copied_although_it_reports_no_size() {
        let status = copy("/proc/self/status").unwrap();
        assert!(status.starts_with("Name:") && status.ends_with('\n'));
    }

    #[test]
    fn kernel_files_that_depend_on_the_reader_are_rejected() {
        for (path, hint) in [
            ("/proc/sys/kernel/hostname", "`ctl exec`"),
            ("/proc/self/environ", "`ctl exec`"),
            ("/proc/self", "one at a time"),
        ] {
            let error = copy(path).unwrap_err().to_string();
            assert!(error.contains(path) && error.contains(hint), "{error}");
        }
    }
}
