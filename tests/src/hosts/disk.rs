//! Faults of the file system from [`Host::share_one_disk`]: a loss of power that drops unsynced writes, and a lack of space.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use nix::sys::stat::{major, minor};
use nix::sys::statvfs::fstatvfs;

use super::{Host, network};
use crate::cluster::power;
use crate::{Process, eventually};

const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(60);
const BALLAST: &str = "ballast";

/// A directory whose file system is known to be on a loop device with a given backing file.
struct LoopMount(File);

impl LoopMount {
    fn open(directory: &Path, image: &Path) -> anyhow::Result<Self> {
        let root = File::open(directory)?;
        let device = root.metadata()?.dev();
        let backing = fs::read_to_string(format!(
            "/sys/dev/block/{}:{}/loop/backing_file",
            major(device),
            minor(device)
        ));
        ensure!(
            backing.is_ok_and(|backing| Path::new(backing.trim_end()) == image),
            "{} is not on the loop device of {}",
            directory.display(),
            image.display()
        );
        Ok(Self(root))
    }

    /// Unlike the mount point, this path cannot come to mean another file system.
    fn path(&self) -> PathBuf {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd()).into()
    }
}

impl Host {
    /// Kills every process, drops all writes that were not synced, and forgets the host's mounts, control groups and network.
    ///
    /// # Errors
    /// Fails if the host has no file system of its own.
    pub async fn lose_power(&mut self) -> anyhow::Result<()> {
        let disk = self.own_disk()?;
        self.cut_off()?;
        self.processes().for_each(Process::kill_if_running);
        power::kill_everything(self.namespace()).await?;
        // Without `-f`, the journal is not flushed.
        network::run(
            "xfs_io",
            &["-x", "-c", "shutdown", &disk.path().display().to_string()],
        )?;
        drop(disk);
        network::delete_namespace(self.namespace())?;
        power::forget_memory(self.namespace())
    }

    /// Undoes [`Host::lose_power`], except that it starts no role.
    ///
    /// # Errors
    /// Fails if the file system cannot be mounted.
    pub async fn boot(&self) -> anyhow::Result<()> {
        let image = self.directory().with_extension("img");
        eventually(UNMOUNT_TIMEOUT, "the end of the old mount", async || {
            let attached = Command::new("losetup")
                .arg("--associated")
                .arg(&image)
                .output()?;
            Ok(attached.stdout.is_empty().then_some(()))
        })
        .await?;
        let [image, directory] = [&image, self.directory()].map(|path| path.display().to_string());
        network::run("mount", &["-o", "loop", &image, &directory])?;
        network::create_namespace(self.namespace(), self.address())
    }

    /// Takes all free space, until [`Host::free_shared_disk`].
    ///
    /// # Errors
    /// Fails if the host has no file system of its own.
    pub fn fill_shared_disk(&self) -> anyhow::Result<()> {
        let disk = self.own_disk()?;
        let space = fstatvfs(&disk.0)?;
        let length = (space.blocks_available() * space.fragment_size()).saturating_sub(8 << 20);
        let path = disk.path().join(BALLAST);
        // Allocating writes nothing to the backing file. Only the last megabytes are written.
        network::run(
            "fallocate",
            &["--length", &length.to_string(), &path.display().to_string()],
        )?;
        let mut ballast = File::options().append(true).open(path)?;
        while ballast.write_all(&[1; 4096]).is_ok() {}
        Ok(())
    }

    /// Undoes [`Host::fill_shared_disk`].
    ///
    /// # Errors
    /// Fails if the disk was not filled.
    pub fn free_shared_disk(&self) -> anyhow::Result<()> {
        let disk = self.own_disk()?;
        fs::remove_file(disk.path().join(BALLAST))?;
        // A loss of power must not bring the file back.
        disk.0.sync_all().context("cannot sync the deletion")
    }

    /// Returns the used bytes of the host's file system.
    ///
    /// # Errors
    /// Fails if the host has no file system of its own.
    pub fn used_bytes(&self) -> anyhow::Result<u64> {
        let space = fstatvfs(&self.own_disk()?.0)?;
        Ok((space.blocks() - space.blocks_free()) * space.fragment_size())
    }

    fn own_disk(&self) -> anyhow::Result<LoopMount> {
        LoopMount::open(self.directory(), &self.directory().with_extension("img"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_this_machine_is_never_taken_for_a_hosts_disk() {
        let directory = std::env::temp_dir();
        let error = LoopMount::open(&directory, &directory.join("host.img"))
            .err()
            .unwrap();
        assert!(
            error.to_string().contains("is not on the loop device"),
            "{error}"
        );
    }
}
