//! Reads the status file of dpkg, and the files of distroless images, which have no `Status`.

use super::{Packages, paragraphs};

pub(super) fn read(content: &[u8], packages: &mut Packages) -> Result<(), &'static str> {
    let keys = ["Package:", "Version:", "Source:", "Status:"];
    paragraphs(content, keys, |[name, version, source, status]| {
        // In every other state, some of its programs are on the disk.
        if status.ends_with(" not-installed") || status.ends_with(" config-files") {
            return Ok(());
        }
        let source = match source.split_once('(') {
            Some((source, version)) => (source.trim(), version.trim_end_matches(')').trim()),
            None if source.is_empty() => (name, version),
            None => (source, version),
        };
        packages.add((name, version), source, None)
    })
}
