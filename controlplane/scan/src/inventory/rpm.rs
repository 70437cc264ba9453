//! Reads the rpm database, which stores one header per package in SQLite or, up to Red Hat 8, Berkeley DB.
//!
//! Both readers only scan one table. They avoid exposing two large C libraries to untrusted files.

mod berkeley;
mod sqlite;
mod wal;

use std::ffi::CStr;

use super::{DAMAGED, Packages};

const NAME: usize = 1000;
const VERSION: usize = 1001;
const RELEASE: usize = 1002;
const EPOCH: usize = 1003;
const SOURCE_RPM: usize = 1044;
const MODULARITY_LABEL: usize = 5096;
const INDEX_ENTRY_BYTES: usize = 16;
const MAX_TEXT_BYTES: usize = 1024;

/// Called with each database value. Returning `None` aborts the read with an error.
type Visit<'a> = &'a mut dyn FnMut(&[u8]) -> Option<()>;

pub(super) fn read(
    content: &[u8],
    log: &[u8],
    packages: &mut Packages,
) -> Result<(), &'static str> {
    let mut reason = DAMAGED;
    let mut visit = |header: &[u8]| add(header, packages).map_err(|why| reason = why).ok();
    let read = if content.starts_with(sqlite::MAGIC) {
        sqlite::blobs(content, log, "Packages", &mut visit)
    } else {
        berkeley::values(content, &mut visit)
    };
    read.ok_or(reason)
}

fn add(header: &[u8], packages: &mut Packages) -> Result<(), &'static str> {
    let required = |tag| text(header, tag).ok_or(DAMAGED);
    let name = required(NAME)?;
    // rpm keeps the keys that it trusts as packages.
    if name == "gpg-pubkey" {
        return Ok(());
    }
    let plain = format!("{}-{}", required(VERSION)?, required(RELEASE)?);
    let version = match field(header, EPOCH).and_then(|data| big_endian(data, 0, 4)) {
        None | Some(0) => plain.clone(),
        Some(epoch) => format!("{epoch}:{plain}"),
    };
    let source = text(header, SOURCE_RPM)
        .and_then(source)
        .unwrap_or((name, &plain));
    let stream = text(header, MODULARITY_LABEL).and_then(|label| label.split(':').nth(1));
    packages.add((name, &version), source, stream)
}

/// Splits `name-version-release.src.rpm`, which has no epoch.
fn source(file: &str) -> Option<(&str, &str)> {
    let (stem, _) = file.strip_suffix(".rpm")?.rsplit_once('.')?;
    let (dash, _) = stem.rmatch_indices('-').nth(1)?;
    Some((stem.get(..dash)?, stem.get(dash + 1..)?))
}

fn text(header: &[u8], tag: usize) -> Option<&str> {
    let data = field(header, tag)?;
    CStr::from_bytes_until_nul(data.get(..MAX_TEXT_BYTES).unwrap_or(data))
        .ok()?
        .to_str()
        .ok()
}

/// Returns the data starting at a tag's value. A header consists of two sizes, an index of (tag, type, offset, count),
/// and data.
fn field(header: &[u8], tag: usize) -> Option<&[u8]> {
    let index_bytes = big_endian(header, 0, 4)?.checked_mul(INDEX_ENTRY_BYTES)?;
    let (index, data) = header.get(8..)?.split_at_checked(index_bytes)?;
    let entry = index
        .chunks(INDEX_ENTRY_BYTES)
        .find(|entry| big_endian(entry, 0, 4) == Some(tag))?;
    data.get(big_endian(entry, 8, 4)?..)
}

fn big_endian(bytes: &[u8], offset: usize, width: usize) -> Option<usize> {
    let bytes = bytes.get(offset..)?.get(..width)?;
    Some(
        bytes
            .iter()
            .fold(0, |number, &byte| number << 8 | usize::from(byte)),
    )
}
