//! Extracts an image's package databases into memory while streaming its layers.
//!
//! A whiteout hides only files in lower layers, regardless of its position in the archive. Each layer's files are
//! therefore collected separately and overlaid once the layer has been read.

mod decompress;

use std::cell::Cell;
use std::io::{self, Read};
use std::sync::Arc;

use tar::{Archive, Entry, EntryType};

use crate::inventory::{self, paths};
use crate::tree::{self, Node, Tree};
use crate::{Inventory, ScanError};

const MAX_UNPACKED_BYTES: u64 = 64 << 30;
const MAX_FILE_BYTES: u64 = 256 << 20;
const MAX_KEPT_BYTES: u64 = 512 << 20;
const MAX_KEPT_FILES: usize = 10_000;
/// `tar` reads long names and PAX headers into memory, whatever their size.
const MAX_HEADER_BYTES: u64 = 1 << 20;
const MAX_LINK_BYTES: usize = 1024;

/// The image files needed to list its packages.
///
/// Limits: 64 GiB per unpacked image, 256 MiB per database, and 512 MiB or 10,000 files retained in total.
#[derive(Debug, Default)]
pub struct Layers {
    tree: Tree,
    unpacked_bytes: u64,
    incomplete: bool,
}

impl Layers {
    /// Applies the next layer, lowest first: a tar archive that is plain, in gzip or in zstd.
    pub fn apply(&mut self, layer: impl Read) -> Result<(), ScanError> {
        let result = self.unpack(&mut { layer });
        self.incomplete |= result.is_err();
        result.map_err(ScanError::Layer)
    }

    /// Lists the installed packages, or returns `None` if the image has no package database.
    pub fn inventory(self) -> Result<Option<Inventory>, ScanError> {
        if self.incomplete {
            return Err(ScanError::Layer(io::Error::other(
                "it was applied only in part",
            )));
        }
        inventory::read(&self.tree)
    }

    fn unpack(&mut self, layer: &mut dyn Read) -> io::Result<()> {
        let allowance = Cell::new(MAX_HEADER_BYTES);
        let mut archive = Archive::new(Metered {
            source: decompress::open(layer)?,
            allowance: &allowance,
        });
        let mut upper = Tree::default();
        for entry in archive.entries()? {
            let mut entry = entry?;
            self.count(MAX_HEADER_BYTES - allowance.replace(u64::MAX))?;
            self.count(entry.size())?;
            self.apply_entry(&mut entry, &mut upper)?;
            io::copy(&mut entry, &mut io::sink())?;
            allowance.set(MAX_HEADER_BYTES);
        }
        // The checksum of gzip comes after the end of the archive.
        let mut rest = archive.into_inner().source.take(MAX_UNPACKED_BYTES);
        self.count(io::copy(&mut rest, &mut io::sink())?)?;
        self.tree.overlay(upper);
        Ok(())
    }

    fn count(&mut self, bytes: u64) -> io::Result<()> {
        self.unpacked_bytes = self.unpacked_bytes.saturating_add(bytes);
        within(
            self.unpacked_bytes,
            MAX_UNPACKED_BYTES,
            "the unpacked image",
        )
    }

    fn apply_entry(&mut self, entry: &mut Entry<impl Read>, upper: &mut Tree) -> io::Result<()> {
        let path = tree::normalize(&String::from_utf8_lossy(&entry.path_bytes()));
        let (directory, name) = tree::split(&path);
        let kind = entry.header().entry_type();
        if name == ".wh..wh..opq" {
            self.tree.remove_below(directory);
        } else if let Some(hidden) = name.strip_prefix(".wh.") {
            self.tree.remove_all(&tree::join(directory, hidden));
        } else if kind.is_dir() {
            self.tree.remove(&path);
            upper.remove(&path);
        } else if paths::is_needed(&path) || paths::leads_to_needed(&path) {
            self.tree.remove_all(&path);
            upper.remove_all(&path);
            if self.tree.len() + upper.len() >= MAX_KEPT_FILES {
                return Err(io::Error::other(format!(
                    "the package databases have more than {MAX_KEPT_FILES} files"
                )));
            }
            if kind.is_symlink() || paths::is_needed(&path) {
                let node = self.node(entry, &path, upper)?;
                upper.insert(path, node);
            }
        }
        Ok(())
    }

    fn node(&self, entry: &mut Entry<impl Read>, path: &str, upper: &Tree) -> io::Result<Node> {
        let target =
            String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned();
        let room_for = |bytes| {
            within(
                self.tree.bytes() + upper.bytes() + bytes,
                MAX_KEPT_BYTES,
                "the sum of the package databases",
            )
        };
        Ok(match entry.header().entry_type() {
            EntryType::Symlink if target.len() <= MAX_LINK_BYTES => Node::Link(target),
            EntryType::Link => {
                let target = tree::normalize(&target);
                let node = upper
                    .get(&target)
                    .or(self.tree.get(&target))
                    .unwrap_or(&Node::Unknown);
                room_for(node.bytes())?;
                node.clone()
            }
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                within(entry.size(), MAX_FILE_BYTES, path)?;
                room_for(entry.size())?;
                let mut content = vec![0; usize::try_from(entry.size()).map_err(io::Error::other)?];
                entry.read_exact(&mut content)?;
                Node::File(Arc::new(content))
            }
            _ => Node::Unknown,
        })
    }
}

fn within(bytes: u64, limit: u64, what: &str) -> io::Result<()> {
    if bytes > limit {
        return Err(io::Error::other(format!(
            "{what} is larger than {} MiB",
            limit >> 20
        )));
    }
    Ok(())
}

/// A reader that fails when it exceeds a byte budget. The budget is reset for each header.
struct Metered<'a, R> {
    source: R,
    allowance: &'a Cell<u64>,
}

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read(buffer)?;
        let left = self.allowance.get().checked_sub(count as u64);
        self.allowance
            .set(left.ok_or_else(|| io::Error::other("a tar header is too large"))?);
        Ok(count)
    }
}
