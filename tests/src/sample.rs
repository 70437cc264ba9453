//! The image of the sample service: one layer with one static binary.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use crate::binaries;
use crate::image::{Config, Image, root};

/// An error packaging the binary as an image.
#[derive(Debug, thiserror::Error)]
pub enum SampleError {
    #[error(
        "the sample service is not a static 64-bit ELF binary, so it cannot run alone in an image; use `make build`"
    )]
    NotStatic,
    #[error("cannot build the image sample:{version}")]
    Build {
        version: String,
        #[source]
        cause: io::Error,
    },
}

/// Returns the image `sample:VERSION`, which runs `binary` with `VERSION` in its environment.
///
/// # Errors
/// Refuses a binary that needs a dynamic loader: the image has none.
pub fn image(version: &str, binary: &[u8]) -> Result<Image, SampleError> {
    if needs_loader(binary) != Some(false) {
        return Err(SampleError::NotStatic);
    }
    let config = Config {
        entry_point: vec!["/sample-service".to_owned()],
        environment: vec![format!("VERSION={version}")],
        ..Config::default()
    };
    root(&[(Path::new("/sample-service"), 0o755, binary)])
        .and_then(|root| Image::new(&format!("sample:{version}"), &root, &config))
        .map_err(|cause| SampleError::Build {
            version: version.to_owned(),
            cause,
        })
}

/// Returns the archive of `sample:VERSION` for `ctl image import`.
///
/// Hashing the layer takes a second, and most tests need two images on each host. The archive is therefore kept in `target/images`
/// until the sample service is built again.
///
/// # Errors
/// Fails when the image cannot be built or written.
pub fn archive(version: &str) -> anyhow::Result<PathBuf> {
    let service = binaries::sample_service();
    let built = fs::metadata(&service)?.modified()?;
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/images");
    fs::create_dir_all(&directory)?;
    let archive = directory.join(format!("sample-{version}.tar"));
    // Tests run in parallel.
    let lock = File::create(archive.with_extension("lock"))?;
    lock.lock()?;
    let cached = fs::metadata(&archive).and_then(|file| file.modified());
    if cached.is_ok_and(|cached| cached == built) {
        return Ok(archive);
    }
    // Symbols are a third of the file, and containerd hashes and unpacks every byte.
    let draft = archive.with_extension("draft");
    let mut strip = Command::new("strip");
    let stripped = strip.arg("-o").args([&draft, &service]).status()?;
    ensure!(stripped.success(), "cannot strip {}", service.display());
    fs::write(&draft, image(version, &fs::read(&draft)?)?.archive()?)?;
    File::open(&draft)?.set_modified(built)?;
    fs::rename(draft, &archive)?;
    Ok(archive)
}

/// Returns whether an ELF binary has a PT_INTERP program header (elf(5)), or `None` if it is not a valid 64-bit
/// little-endian ELF file.
fn needs_loader(binary: &[u8]) -> Option<bool> {
    const PT_INTERP: u32 = 3;
    if !binary.starts_with(b"\x7fELF\x02\x01") {
        return None;
    }
    let two = |at: usize| Some(u16::from_le_bytes(binary.get(at..at + 2)?.try_into().ok()?));
    let offset = u64::from_le_bytes(binary.get(0x20..0x28)?.try_into().ok()?);
    let (size, count) = (two(0x36)?, two(0x38)?);
    for index in 0..usize::from(count) {
        let at = usize::try_from(offset).ok()? + index * usize::from(size);
        let kind = u32::from_le_bytes(binary.get(at..at + 4)?.try_into().ok()?);
        if kind == PT_INTERP {
            return Some(true);
        }
    }
    Some(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dynamic_binary_and_a_script_are_refused() {
        let shell = fs::read("/bin/sh").unwrap();
        assert_eq!(needs_loader(&shell), Some(true));
        assert_eq!(needs_loader(b"#!/bin/sh\n"), None);
        assert!(matches!(image("v1", &shell), Err(SampleError::NotStatic)));
    }
}
