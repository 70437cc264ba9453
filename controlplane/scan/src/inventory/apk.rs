//! Reads the database of apk, which calls a source package the origin.

use super::{Packages, paragraphs};

pub(super) fn read(content: &[u8], packages: &mut Packages) -> Result<(), &'static str> {
    paragraphs(content, ["P:", "V:", "o:"], |[name, version, origin]| {
        let source = if origin.is_empty() { name } else { origin };
        packages.add((name, version), (source, version), None)
    })
}
