//! The `ctl` binaries that can be uploaded, one for each CPU architecture.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use super::Host;
use crate::command::hosts::download::Source;

const MAX_BYTES: u64 = 2 << 30;
/// The type of the ELF program header that names a dynamic loader.
const PT_INTERP: usize = 3;

#[derive(Debug)]
pub(super) struct Binary {
    pub(super) contents: Vec<u8>,
    /// Known only for the running binary.
    pub(super) version: Option<&'static str>,
}

/// By architecture, as `uname -m` prints it.
pub(super) type Binaries = BTreeMap<&'static str, Binary>;

/// Reads the given files. The running binary serves its own architecture, if it is static, has the roles, and no file does.
pub(super) fn load(paths: &[PathBuf]) -> anyhow::Result<Binaries> {
    let mut binaries = Binaries::new();
    for path in paths {
        let (architecture, contents) =
            read(path).with_context(|| format!("cannot use --binary {}", path.display()))?;
        let previous = binaries.insert(
            architecture,
            Binary {
                contents,
                version: None,
            },
        );
        ensure!(
            previous.is_none(),
            "--binary names two files for {architecture}; pass one for each architecture"
        );
    }
    if cfg!(feature = "roles")
        && !binaries.contains_key(std::env::consts::ARCH)
        && let Ok((architecture, contents)) = read(Path::new("/proc/self/exe"))
    {
        let version = Some(env!("CARGO_PKG_VERSION"));
        binaries.insert(architecture, Binary { contents, version });
    }
    Ok(binaries)
}

/// Downloads `version` for the hosts that have no suitable binary. Without a download address, the requirements report those hosts.
pub(super) async fn download_missing(
    binaries: &mut Binaries,
    hosts: &[Host],
    version: &str,
) -> anyhow::Result<()> {
    for architecture in ["x86_64", "aarch64"] {
        let is_needed = hosts
            .iter()
            .any(|host| host.facts.needs_binary() && host.facts.architecture == architecture);
        let is_present = binaries
            .get(architecture)
            .is_some_and(|binary| binary.version.is_none_or(|own| own == version));
        if is_needed
            && !is_present
            && let Some(source) = Source::configured()?
        {
            let contents = Box::pin(source.binary(version, architecture)).await?;
            binaries.insert(
                architecture,
                Binary {
                    contents,
                    version: None,
                },
            );
        }
    }
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<(&'static str, Vec<u8>)> {
    let metadata = path.metadata()?;
    ensure!(
        metadata.is_file() && metadata.len() <= MAX_BYTES,
        "it is not a regular file of at most 2 GiB"
    );
    let mut contents = Vec::new();
    File::open(path)?
        .take(MAX_BYTES)
        .read_to_end(&mut contents)?;
    Ok((architecture(&contents)?, contents))
}

/// Returns the architecture of a static, 64-bit, little-endian ELF file.
fn architecture(elf: &[u8]) -> anyhow::Result<&'static str> {
    ensure!(
        elf.starts_with(b"\x7fELF\x02\x01"),
        "it is not a 64-bit Linux binary; use bin/ctl from the Roadstead tarball"
    );
    let number = |offset: usize, length: usize| -> anyhow::Result<usize> {
        let bytes = elf
            .get(offset..offset.saturating_add(length))
            .context("it is truncated")?;
        Ok(bytes
            .iter()
            .rev()
            .fold(0, |sum, byte| (sum << 8) | usize::from(*byte)))
    };
    let (table, entry_size, entries) = (number(32, 8)?, number(54, 2)?, number(56, 2)?);
    for index in 0..entries {
        let kind = number(table.saturating_add(index * entry_size), 4)?;
        ensure!(
            kind != PT_INTERP,
            "it is dynamically linked; `make package` builds a static binary"
        );
    }
    machine(elf).context("it is built for neither x86_64 nor aarch64")
}

/// Returns the architecture in the first 20 bytes of an ELF file, if it is a supported one.
pub(in crate::command) fn machine(header: &[u8]) -> Option<&'static str> {
    match header.strip_prefix(b"\x7fELF")?.get(14..16)? {
        [62, 0] => Some("x86_64"),
        [183, 0] => Some("aarch64"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn elf(machine: u8, header_type: u8) -> Vec<u8> {
        let mut elf = b"\x7fELF\x02\x01".to_vec();
        elf.resize(120, 0);
        for (offset, value) in [
            (18, machine),
            (32, 64),
            (54, 56),
            (56, 1),
            (64, header_type),
        ] {
            elf[offset] = value;
        }
        elf
    }

    #[test]
    fn only_static_binaries_of_supported_architectures_are_accepted() {
        assert_eq!(architecture(&elf(62, 1)).unwrap(), "x86_64");
        assert_eq!(architecture(&elf(183, 1)).unwrap(), "aarch64");
        for (file, message) in [
            (elf(62, 3), "dynamically linked"),
            (elf(243, 1), "neither"),
            (elf(62, 1)[..60].to_vec(), "truncated"),
            (b"!<arch>".to_vec(), "not a 64-bit Linux binary"),
        ] {
            let error = architecture(&file).unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
    }
}
