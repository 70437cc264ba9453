//! Accesses a container's file system, including its volumes, from the host.
//!
//! The kernel resolves every path inside the container's root. Neither `..` nor a symlink can escape it, even if the
//! container changes them concurrently.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::sys::stat::Mode;

/// `openat2` fails with EAGAIN during concurrent renames and must be retried.
const ATTEMPTS: usize = 64;

/// The root of a container.
#[derive(Debug)]
pub(super) struct Root(File);

impl Root {
    pub(super) fn for_process(process: u32) -> io::Result<Self> {
        Self::at(format!("/proc/{process}/root"))
    }

    /// Uses a host directory as the root.
    pub(super) fn at(path: impl AsRef<Path>) -> io::Result<Self> {
        File::open(path).map(Self)
    }

    /// Resolves a path to an `O_PATH` handle, following symlinks. Reopen it through [`path`] to access its contents.
    pub(super) fn find(&self, path: &Path) -> io::Result<File> {
        self.open(path, OFlag::O_PATH, Mode::empty())
    }

    /// Creates or truncates a file and opens it for writing.
    pub(super) fn create(&self, path: &Path, mode: Mode) -> io::Result<File> {
        let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_TRUNC | OFlag::O_NONBLOCK;
        self.open(path, flags, mode)
    }

    fn open(&self, path: &Path, flags: OFlag, mode: Mode) -> io::Result<File> {
        let how = OpenHow::new()
            .flags(flags | OFlag::O_CLOEXEC)
            .mode(mode)
            .resolve(ResolveFlag::RESOLVE_IN_ROOT | ResolveFlag::RESOLVE_NO_MAGICLINKS);
        let mut last = Errno::EAGAIN;
        for _ in 0..ATTEMPTS {
            match openat2(&self.0, path, how) {
                Ok(file) => return Ok(file.into()),
                Err(errno @ (Errno::EAGAIN | Errno::EINTR)) => last = errno,
                Err(errno) => return Err(errno.into()),
            }
        }
        Err(last.into())
    }
}

/// Returns a `/proc/self/fd` path that is valid while the file is open.
pub(super) fn path(file: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn no_link_leads_out_of_the_root() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("root");
        fs::create_dir_all(root.join("etc")).unwrap();
        fs::write(directory.path().join("secret"), "of the host").unwrap();
        fs::write(root.join("secret"), "of the container").unwrap();
        symlink("/secret", root.join("absolute")).unwrap();
        symlink("../../secret", root.join("etc/relative")).unwrap();
        symlink("/proc/self/root", root.join("magic")).unwrap();
        let root = Root(File::open(root).unwrap());
        for name in ["absolute", "etc/relative", "../secret", "/../../secret"] {
            let found = root.find(Path::new(name)).unwrap();
            assert_eq!(
                fs::read_to_string(path(&found)).unwrap(),
                "of the container"
            );
        }
        assert!(root.find(Path::new("magic")).is_err());
        let mode = Mode::from_bits_truncate(0o644);
        root.create(Path::new("absolute"), mode).unwrap();
        let outside = fs::read_to_string(directory.path().join("secret")).unwrap();
        assert_eq!(outside, "of the host");
    }
}
