//! File operations below one directory. They follow no symbolic link, because a container may control the directory's content.

use std::fs::{self, File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{PermissionsExt as _, fchown};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat, openat2, renameat};
use nix::sys::stat::{Mode, mkdirat};
use nix::unistd::{UnlinkatFlags, unlinkat};
use tar::Header;

/// Stands for the content of a link, a directory or a device, so that it counts as changed.
const NOT_A_FILE: &[u8] = b"\0not a regular file";

pub(super) struct Destination(File);

impl Destination {
    pub(super) fn open(directory: &Path) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        File::open(directory).map(Self)
    }

    pub(super) fn read(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        match self.open_below(path, OFlag::O_PATH) {
            Ok(file) if file.metadata()?.is_file() => {
                let mut content = Vec::new();
                self.open_below(path, OFlag::O_NONBLOCK)?
                    .take(super::MAX_UNPACKED_BYTES)
                    .read_to_end(&mut content)?;
                Ok(Some(content))
            }
            Err(Errno::ENOENT) => Ok(None),
            Ok(_) | Err(Errno::ELOOP | Errno::ENOTDIR) => Ok(Some(NOT_A_FILE.to_vec())),
            Err(errno) => Err(errno.into()),
        }
    }

    /// An existing directory keeps its owner and mode.
    pub(super) fn create_directory(&self, path: &Path, header: &Header) -> io::Result<()> {
        let (parent, name) = self.parent(path)?;
        match mkdirat(&parent, name, Mode::S_IRWXU) {
            Ok(()) => set_attributes(&self.open_below(path, OFlag::O_DIRECTORY)?, header),
            Err(Errno::EEXIST) => Ok(()),
            Err(errno) => Err(errno.into()),
        }
    }

    pub(super) fn write(
        &self,
        path: &Path,
        content: &[u8],
        header: Option<&Header>,
    ) -> io::Result<()> {
        let (parent, name) = self.parent(path)?;
        let draft = format!(".{:016x}.new", rand::random::<u64>());
        let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_CLOEXEC;
        let mut file = File::from(openat(
            &parent,
            draft.as_str(),
            flags,
            Mode::S_IRUSR | Mode::S_IWUSR,
        )?);
        let mut complete = || {
            file.write_all(content)?;
            header.map_or(Ok(()), |header| set_attributes(&file, header))?;
            Ok(renameat(&parent, draft.as_str(), &parent, name)?)
        };
        complete().inspect_err(|_: &io::Error| {
            let _ = unlinkat(&parent, draft.as_str(), UnlinkatFlags::NoRemoveDir);
        })
    }

    pub(super) fn remove(&self, path: &Path) -> io::Result<()> {
        let (parent, name) = self.parent(path)?;
        Ok(unlinkat(&parent, name, UnlinkatFlags::NoRemoveDir)?)
    }

    fn parent<'a>(&self, path: &'a Path) -> io::Result<(File, &'a Path)> {
        let (parent, name) = path
            .parent()
            .zip(path.file_name())
            .ok_or(io::ErrorKind::InvalidInput)?;
        Ok((
            self.open_below(&Path::new(".").join(parent), OFlag::O_DIRECTORY)?,
            Path::new(name),
        ))
    }

    fn open_below(&self, path: &Path, flags: OFlag) -> Result<File, Errno> {
        let how = OpenHow::new()
            .flags(flags | OFlag::O_CLOEXEC)
            .resolve(ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS);
        openat2(&self.0, path, how).map(File::from)
    }
}

fn set_attributes(file: &File, header: &Header) -> io::Result<()> {
    fchown(
        file,
        header.uid()?.try_into().ok(),
        header.gid()?.try_into().ok(),
    )?;
    file.set_permissions(Permissions::from_mode(header.mode()? & 0o777))
}
