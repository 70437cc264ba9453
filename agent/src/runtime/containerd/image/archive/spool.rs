//! Copies a compressed or piped archive to a seekable temporary file.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use roadstead_archive::{Compression, check_room};

/// The free space is checked before each part of this size.
const PART_BYTES: u64 = 8 << 20;

/// Opens an archive as a seekable tar file. If necessary, copies it to an unlinked temporary file in `room`.
pub(super) fn open_seekable(path: &Path, room: &Path) -> io::Result<File> {
    let mut file = File::open(path)?;
    let mut magic = Vec::new();
    file.by_ref()
        .take(Compression::MAGIC_BYTES)
        .read_to_end(&mut magic)?;
    let gzip = match Compression::detect(&magic) {
        None => false,
        Some(Compression::Gzip) => true,
        Some(other) => {
            let name = other.name();
            let message =
                format!("it is compressed with {name}; unpack it, or compress it with gzip");
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
    };
    if !gzip && file.metadata()?.is_file() {
        file.rewind()?;
        return Ok(file);
    }
    let whole = BufReader::new(magic.chain(file));
    let mut source: Box<dyn Read + '_> = if gzip {
        Box::new(MultiGzDecoder::new(whole))
    } else {
        Box::new(whole)
    };
    let directory = if room.is_dir() {
        room.to_owned()
    } else {
        std::env::temp_dir()
    };
    let mut copy = tempfile::tempfile_in(&directory)?;
    loop {
        check_room(&directory, PART_BYTES)?;
        if io::copy(&mut Read::take(&mut source, PART_BYTES), &mut copy)? == 0 {
            break;
        }
    }
    copy.rewind()?;
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write;

    use flate2::write::GzEncoder;

    use super::*;

    #[test]
    fn a_gzipped_archive_is_unpacked_and_other_kinds_are_named() {
        let room = tempfile::tempdir().unwrap();
        let path = room.path().join("a");
        let mut gzip = GzEncoder::new(File::create(&path).unwrap(), flate2::Compression::fast());
        gzip.write_all(b"a tar").unwrap();
        gzip.finish().unwrap();
        let mut text = String::new();
        let mut copy = open_seekable(&path, room.path()).unwrap();
        copy.read_to_string(&mut text).unwrap();
        assert_eq!(text, "a tar");
        assert_eq!(fs::read_dir(room.path()).unwrap().count(), 1);
        fs::write(&path, b"\x28\xb5\x2f\xfd....").unwrap();
        let error = open_seekable(&path, room.path()).unwrap_err();
        assert!(error.to_string().contains("zstd"), "{error}");
    }
}
