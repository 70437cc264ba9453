//! A volume and a repository in a temporary directory.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rand::{RngExt as _, SeedableRng as _};

use crate::*;

pub(super) const PASSWORD: &str = "password";

pub(super) struct Fixture {
    root: tempfile::TempDir,
    pub volume: PathBuf,
    /// Keeps a detached mount alive.
    _mount: Option<File>,
}

impl Fixture {
    pub(super) fn new() -> io::Result<Self> {
        // /tmp is often a tmpfs, where no file ever counts as settled.
        Self::in_directory("/var/tmp", None)
    }

    /// Uses a new file system. Its mount is detached, so it ends with the process.
    pub(super) fn on(file_system: &str) -> io::Result<Self> {
        let parent = tempfile::tempdir_in("/var/tmp")?;
        shell(
            parent.path(),
            &format!(
                "truncate -s 1G disk && mkfs.{file_system} -q disk && mount --mkdir -o loop disk mount"
            ),
        )?;
        let mount = File::open(parent.path().join("mount"))?;
        shell(parent.path(), "umount --lazy mount")?;
        Self::in_directory(
            &format!("/proc/{}/fd/{}", std::process::id(), mount.as_raw_fd()),
            Some(mount),
        )
    }

    fn in_directory(directory: &str, mount: Option<File>) -> io::Result<Self> {
        let root = tempfile::tempdir_in(directory)?;
        let volume = root.path().join("volume");
        std::fs::create_dir(&volume)?;
        Ok(Self {
            root,
            volume,
            _mount: mount,
        })
    }

    pub(super) fn root(&self) -> &Path {
        self.root.path()
    }

    pub(super) fn new_path(&self) -> PathBuf {
        self.root().join(rand::random::<u64>().to_string())
    }

    pub(super) fn directory(&self) -> Directory {
        Directory {
            root: self.root().join("repository"),
            scratch: self.root().join("scratch"),
        }
    }

    pub(super) fn repository(&self) -> io::Result<Repository> {
        Repository::create(Box::new(self.directory()), PASSWORD)
    }

    /// Waits until the stamps of all earlier writes can be trusted.
    pub(super) fn settle(&self) -> io::Result<()> {
        let marker = tempfile::tempdir_in(self.root())?;
        let (mut source, started) = (Source::open(marker.path())?, std::time::Instant::now());
        while !source.list()?[0].is_settled {
            assert!(
                started.elapsed().as_secs() < 30,
                "the marker did not settle"
            );
            source.observe()?;
        }
        Ok(())
    }

    pub(super) fn snapshot(&self) -> io::Result<SnapshotInfo> {
        self.settle()?;
        self.snapshot_to(&self.repository()?)
    }

    pub(super) fn snapshot_to(&self, repository: &Repository) -> io::Result<SnapshotInfo> {
        let progress = Progress::default();
        let mut capture = Capture::new(&self.volume, &self.new_path(), repository, &progress)?;
        capture.store_quiet_files()?;
        capture.prepare_pause()?;
        capture.freeze()?;
        let id = capture.finish(Origin {
            taken_at_ms: jiff::Timestamp::now().as_millisecond(),
            host: "host",
            volume: "volume",
            is_manual: true,
        })?;
        Ok(repository
            .checked_snapshots()?
            .into_iter()
            .find(|snapshot| snapshot.id == id)
            .expect("it is listed"))
    }

    pub(super) fn restore(&self, snapshot: Id) -> io::Result<PathBuf> {
        let (draft, path) = (Draft::create(self.new_path())?, self.new_path());
        restore(&self.repository()?, snapshot, &draft, &Progress::default())?;
        draft.commit(&path).map(|()| path)
    }

    pub(super) fn restic(&self, arguments: &str) -> io::Result<String> {
        shell(
            self.root(),
            &format!(
                "RESTIC_PASSWORD={PASSWORD} restic --no-cache --no-lock -r repository {arguments}"
            ),
        )
    }
}

pub(super) fn shell(directory: &Path, script: &str) -> io::Result<String> {
    let output = Command::new("bash")
        .args(["-eo", "pipefail", "-c", script])
        .current_dir(directory)
        .output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{script}: {text}");
    Ok(text)
}

/// Covers names, contents, links, owners, modes, modification times and extended attributes.
pub(super) fn fingerprint(directory: &Path) -> io::Result<String> {
    shell(
        directory,
        "tar -c --sort=name --numeric-owner --xattrs --pax-option=exthdr.name=x,delete=atime,delete=ctime . | cksum",
    )
}

pub(super) fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut random = rand::rngs::SmallRng::seed_from_u64(seed);
    std::iter::repeat_with(|| random.random::<u64>().to_le_bytes())
        .flatten()
        .take(length)
        .collect()
}
