//! SHA-256 checksums of files.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use ring::digest::{Context, SHA256};

/// Returns the SHA-256 of a file, in hex digits.
///
/// # Errors
/// Fails when it cannot be read.
pub fn digest_of(path: &Path) -> io::Result<String> {
    let (mut file, mut hash, mut chunk) =
        (File::open(path)?, Context::new(&SHA256), vec![0; 1 << 20]);
    loop {
        match file.read(&mut chunk)? {
            0 => return Ok(hex::encode(hash.finish())),
            read => hash.update(&chunk[..read]),
        }
    }
}
