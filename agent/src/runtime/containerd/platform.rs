//! Rejects an image that would fail with "exec format error", before any container of its task starts.
//!
//! The architecture in an image's configuration is not proof: a cross-compiled image often names that of its builder, and the host may
//! have an emulator. If the configuration names a foreign architecture, the entry point's ELF header decides.

use std::fs::{self, File};
use std::io::Read;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::path::{Path, PathBuf};

use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::libc::{EM_386, EM_AARCH64, EM_ARM, EM_X86_64};
use oci_spec::image::{Arch, Config};
use roadstead_client::proto::ecs::ContainerDefinition;
use roadstead_client::with_causes;
use tracing::warn;

use super::Containerd;
use super::image::{ImageError, Ready, wrong_platform};
use super::volume::{apart, mount_root};
use crate::file::failed;

const NATIVE: [u16; 2] = if cfg!(target_arch = "aarch64") {
    [EM_AARCH64, EM_ARM]
} else {
    [EM_X86_64, EM_386]
};
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const EMULATORS: &str = "/proc/sys/fs/binfmt_misc";
/// The kernel's limits for the `#!` line and for nested interpreters.
const HEADER_BYTES: u64 = 256;
const MAX_INTERPRETERS: usize = 4;

impl Containerd {
    pub(super) async fn check_platform(
        &self,
        image: &Ready,
        definition: &ContainerDefinition,
    ) -> Result<(), ImageError> {
        let architecture = image.config.architecture();
        // Some build tools leave it empty.
        if *architecture == Arch::default() || architecture.to_string().is_empty() {
            return Ok(());
        }
        let paths = entry_paths(
            &image.config.config().clone().unwrap_or_default(),
            definition,
        );
        let lease = self.client.begin_lease().await?;
        let can_run = async {
            let mounts = self
                .client
                .prepare_temporary(&lease, &image.chain_id)
                .await?;
            let point = self
                .probes
                .with_file_name(format!("{:08x}.root", rand::random::<u32>()));
            let inspected = apart(&self.probes, move || {
                let root =
                    mount_root(&point, &mounts).map_err(failed("mount the image at", &point))?;
                let machine = paths
                    .iter()
                    .find_map(|path| elf_machine(root.as_fd(), path));
                Ok(machine.is_some_and(|machine| {
                    NATIVE.contains(&machine) || is_emulated(Path::new(EMULATORS), machine)
                }))
            });
            Ok::<_, ImageError>(inspected.await.unwrap_or_else(|error| {
                warn!(
                    error = with_causes(&error),
                    "cannot inspect the image's entry point"
                );
                false
            }))
        }
        .await;
        self.client.end_lease(lease).await;
        if can_run? {
            return Ok(());
        }
        Err(wrong_platform(
            [(image.config.os(), architecture)].into_iter(),
        ))
    }
}

/// Returns the paths at which the runtime looks for the container's first program.
fn entry_paths(image: &Config, definition: &ContainerDefinition) -> Vec<PathBuf> {
    let entry_point = definition
        .entry_point
        .first()
        .or(image.entrypoint().iter().flatten().next());
    let command = definition
        .command
        .first()
        .or(image.cmd().iter().flatten().next());
    let Some(program) = entry_point
        .filter(|program| !program.is_empty())
        .or(command)
    else {
        return Vec::new();
    };
    if program.contains('/') {
        let directory = definition
            .working_directory
            .as_deref()
            .or(image.working_dir().as_deref());
        return vec![Path::new(directory.unwrap_or("/")).join(program)];
    }
    let own = definition
        .environment
        .iter()
        .find(|pair| pair.name() == "PATH");
    let inherited = image
        .env()
        .iter()
        .flatten()
        .find_map(|variable| variable.strip_prefix("PATH="));
    let search = own
        .and_then(|pair| pair.value.as_deref())
        .or(inherited)
        .unwrap_or(DEFAULT_PATH);
    search
        .split(':')
        .map(|directory| Path::new(directory).join(program))
        .collect()
}

/// Returns the `e_machine` field of a binary, or of a script's interpreter.
fn elf_machine(root: BorrowedFd<'_>, path: &Path) -> Option<u16> {
    let mut path = path.to_owned();
    for _ in 0..=MAX_INTERPRETERS {
        let header = read_header(root, &path)?;
        if header.starts_with(b"\x7fELF") {
            return Some(u16::from_le_bytes([*header.get(18)?, *header.get(19)?]));
        }
        path = String::from_utf8_lossy(header.strip_prefix(b"#!")?)
            .split_whitespace()
            .next()?
            .into();
    }
    None
}

fn read_header(root: BorrowedFd<'_>, path: &Path) -> Option<Vec<u8>> {
    // With `O_PATH`, a device or FIFO in the image is never opened.
    let how = OpenHow::new()
        .flags(OFlag::O_PATH | OFlag::O_CLOEXEC)
        .resolve(ResolveFlag::RESOLVE_IN_ROOT);
    let handle = File::from(openat2(root, path, how).ok()?);
    if !handle.metadata().ok()?.is_file() {
        return None;
    }
    let file = File::open(format!("/proc/self/fd/{}", handle.as_raw_fd())).ok()?;
    let mut header = Vec::new();
    file.take(HEADER_BYTES).read_to_end(&mut header).ok()?;
    Some(header)
}

/// Returns whether an enabled `binfmt_misc` handler matches ELF files of this machine.
fn is_emulated(handlers: &Path, machine: u16) -> bool {
    let field = format!("{:04x}", machine.swap_bytes());
    fs::read_dir(handlers)
        .into_iter()
        .flatten()
        .filter_map(|entry| fs::read_to_string(entry.ok()?.path()).ok())
        .any(|handler| {
            let magic = handler.lines().find_map(|line| line.strip_prefix("magic "));
            handler.starts_with("enabled")
                && magic.and_then(|magic| magic.get(36..40)) == Some(field.as_str())
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_has_the_architecture_of_its_interpreter_in_the_image() {
        let directory = tempfile::tempdir().unwrap();
        let bin = directory.path().join("bin");
        fs::create_dir(&bin).unwrap();
        fs::write(
            bin.join("box"),
            [b"\x7fELF".as_slice(), &[0; 14], &[243, 0]].concat(),
        )
        .unwrap();
        std::os::unix::fs::symlink("/bin/box", bin.join("sh")).unwrap();
        fs::write(bin.join("start"), "#! /bin/sh -e\n").unwrap();
        fs::write(bin.join("loop"), "#!/bin/loop\n").unwrap();
        let root = File::open(directory.path()).unwrap();
        for (program, expected) in [
            ("start", Some(243)),
            ("./bin/sh", Some(243)),
            ("loop", None),
            ("/bin", None),
            ("absent", None),
        ] {
            let definition = ContainerDefinition {
                command: vec![program.into()],
                ..ContainerDefinition::default()
            };
            let paths = entry_paths(&Config::default(), &definition);
            assert_eq!(
                paths
                    .iter()
                    .find_map(|path| elf_machine(root.as_fd(), path)),
                expected,
                "{program}"
            );
        }
    }

    #[test]
    fn only_an_enabled_emulator_for_the_machine_counts() {
        let directory = tempfile::tempdir().unwrap();
        for (status, machine, expected) in [
            ("enabled", EM_AARCH64, true),
            ("enabled", EM_ARM, false),
            ("disabled", EM_AARCH64, false),
        ] {
            let handler = format!(
                "{status}\nflags: POF\noffset 0\nmagic 7f454c460201010000000000000000000200b700\n"
            );
            fs::write(directory.path().join("qemu-aarch64"), handler).unwrap();
            assert_eq!(is_emulated(directory.path(), machine), expected);
        }
    }
}
