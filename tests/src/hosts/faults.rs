//! Network and disk fault injection for a host.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::Context;

use super::host::Host;
use super::network;
use crate::cluster::Role;
use crate::eventually;

/// The size of a server's dedicated file system. The raft log needs little space.
const DISK_MIB: u64 = 128;
const BALLAST: &str = "ballast";
const ATTACH_DEADLINE: Duration = Duration::from_secs(10);

/// A guard that keeps a disk slow or failing until it is dropped.
#[derive(Debug)]
pub struct FaultyDisk(Child);

impl Drop for FaultyDisk {
    fn drop(&mut self) {
        // SIGTERM lets strace detach cleanly. SIGKILL would leave system calls half done.
        let pid = self.0.id().to_string();
        Command::new("kill").arg(pid).status().ok();
        self.0.wait().ok();
    }
}

impl Host {
    /// Cuts the host off from all others.
    ///
    /// # Errors
    /// Fails when its link cannot be set down.
    pub fn cut_off(&self) -> anyhow::Result<()> {
        network::connect(self.namespace(), false)
    }

    /// Drops all packets to the host. Its outgoing packets are still delivered.
    ///
    /// # Errors
    /// Fails if `nft` fails.
    pub fn deafen(&self) -> anyhow::Result<()> {
        network::drop_packets(self.namespace(), "input", "iifname eth0")
    }

    /// Drops all packets from the host. Its incoming packets are still delivered.
    ///
    /// # Errors
    /// Fails if `nft` fails.
    pub fn mute(&self) -> anyhow::Result<()> {
        network::drop_packets(self.namespace(), "output", "oifname eth0")
    }

    /// Drops all packets from `other` to this host.
    ///
    /// # Errors
    /// Fails if `nft` fails.
    pub fn ignore(&self, other: Ipv4Addr) -> anyhow::Result<()> {
        network::drop_packets(self.namespace(), "input", &format!("ip saddr {other}"))
    }

    /// Limits the host's outgoing bandwidth to `megabits` per second.
    ///
    /// # Errors
    /// Fails if the kernel has no token bucket filter.
    pub fn throttle(&self, megabits: u32) -> anyhow::Result<()> {
        let filter = format!("tbf rate {megabits}mbit burst 8k latency 1s");
        self.shell(&format!("tc qdisc add dev eth0 root {filter}"))?;
        Ok(())
    }

    /// Undoes [`Host::cut_off`], [`Host::deafen`], [`Host::ignore`] and [`Host::mute`].
    ///
    /// # Errors
    /// Fails when its link cannot be set up.
    pub fn heal(&self) -> anyhow::Result<()> {
        network::drop_nothing(self.namespace())?;
        network::connect(self.namespace(), true)
    }

    /// Applies nft(8) rules to the host's firewall.
    ///
    /// # Errors
    /// Fails if `nft` rejects the rules.
    pub fn change_firewall(&self, rules: &str) -> anyhow::Result<()> {
        network::nft(self.namespace(), rules)
    }

    /// Gives this host's server a dedicated 128 MiB file system. Call it before the server starts.
    ///
    /// # Errors
    /// Fails if the file system cannot be created or mounted.
    pub fn limit_disk(&self) -> anyhow::Result<()> {
        let (image, at) = (self.disk_image(), self.disk());
        fs::create_dir_all(&at)?;
        File::create(&image)?.set_len(DISK_MIB << 20)?;
        let (from, to) = (image.display().to_string(), at.display().to_string());
        network::run("mkfs.ext4", &["-q", &from])?;
        network::run("mount", &["-o", "loop", &from, &to])
    }

    /// Puts the data of all roles of this host on one file system of this size. Call it before any role starts.
    ///
    /// # Errors
    /// Fails when the file system cannot be created or mounted.
    pub fn share_one_disk(&self, mib: u64) -> anyhow::Result<()> {
        let image = self.directory().with_extension("img");
        File::create(&image)?.set_len(mib << 20)?;
        let (from, to) = (
            image.display().to_string(),
            self.directory().display().to_string(),
        );
        network::run("mkfs.ext4", &["-q", "-m", "0", &from])?;
        network::run("mount", &["-o", "loop", &from, &to])
    }

    /// Completely fills the file system created by [`Host::limit_disk`].
    ///
    /// # Errors
    /// Fails on any write error other than a full disk.
    pub fn fill_disk(&self) -> anyhow::Result<()> {
        let mut ballast = File::create(self.disk().join(BALLAST))?;
        for size in [1 << 20, 4 << 10, 1] {
            let block = vec![1; size];
            loop {
                match ballast.write_all(&block).and_then(|()| ballast.sync_data()) {
                    Ok(()) => {}
                    Err(full) if full.kind() == io::ErrorKind::StorageFull => break,
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }

    /// Undoes [`Host::fill_disk`].
    ///
    /// # Errors
    /// Fails when the disk was not filled.
    pub fn free_disk(&self) -> anyhow::Result<()> {
        Ok(fs::remove_file(self.disk().join(BALLAST))?)
    }

    /// Delays each of the server's `fsync` and `fdatasync` calls until the returned guard is dropped.
    ///
    /// # Errors
    /// Fails if strace does not attach to the server.
    pub async fn slow_disk(&mut self, delay: Duration) -> anyhow::Result<FaultyDisk> {
        self.change_flushes(&format!("delay_enter={}", delay.as_micros()))
            .await
    }

    /// Fails each of the server's `fsync` and `fdatasync` calls until the returned guard is dropped.
    ///
    /// # Errors
    /// Fails if strace does not attach to the server.
    pub async fn break_disk(&mut self) -> anyhow::Result<FaultyDisk> {
        self.change_flushes("error=EIO").await
    }

    async fn change_flushes(&mut self, how: &str) -> anyhow::Result<FaultyDisk> {
        let pid = self.role(Role::Server)?.pid()?;
        let inject = format!("inject=fsync,fdatasync:{how}");
        let child = Command::new("strace")
            .args([
                "-f",
                "-q",
                "-e",
                "trace=fsync,fdatasync",
                "-e",
                &inject,
                "-p",
            ])
            .arg(pid.to_string())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context("cannot run strace")?;
        let slow = FaultyDisk(child);
        let status = format!("/proc/{pid}/status");
        eventually(ATTACH_DEADLINE, "strace on the server", async || {
            let text = fs::read_to_string(&status)?;
            let tracer = text
                .lines()
                .find_map(|line| line.strip_prefix("TracerPid:"));
            Ok(tracer.filter(|tracer| tracer.trim() != "0").map(|_| ()))
        })
        .await?;
        Ok(slow)
    }

    /// Undoes [`Host::share_one_disk`], if it was called.
    pub(super) fn unmount_shared_disk(&self) -> anyhow::Result<()> {
        let image = self.directory().with_extension("img");
        if fs::exists(&image)? {
            network::run(
                "umount",
                &["--lazy", &self.directory().display().to_string()],
            )?;
            fs::remove_file(image)?;
        }
        Ok(())
    }

    /// Undoes [`Host::limit_disk`], if it was called.
    pub(super) fn unmount_disk(&self) -> anyhow::Result<()> {
        if !fs::exists(self.disk_image())? {
            return Ok(());
        }
        let at = self.disk().display().to_string();
        if fs::read_to_string("/proc/mounts")?.contains(&format!(" {at} ")) {
            network::run("umount", &[&at])?;
        }
        Ok(fs::remove_file(self.disk_image())?)
    }

    fn disk(&self) -> PathBuf {
        self.directory().join("controlplane")
    }

    fn disk_image(&self) -> PathBuf {
        self.directory().join("disk.ext4")
    }
}
