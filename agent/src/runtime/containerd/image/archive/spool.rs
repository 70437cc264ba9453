//! Copies a compressed or piped archive to a seekable temporary file.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use roadstead_archive::check_room;

const MAGIC: usize = 6;
/// The free space is checked before each part of this size.
const PART_BYTES: u64 = 8 << 20;
const GZIP: &[u8] = &[0x1f, 0x8b];
/// Compression formats that Docker supports but the agent does not.
const OTHERS: [(&[u8], &str); 3] = [
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh", "bzip2"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
];

/// Opens an archive as a seekable tar file. If necessary, copies it to an unlinked temporary file in `room`.
pub(super) fn open_seekable(path: &Path, room: &Path) -> io::Result<File> {
    let mut file = File::open(path)?;
    let mut magic = Vec::new();
    file.by_ref().take(MAGIC as u64).read_to_end(&mut magic)?;
    if let Some((_, name)) = OTHERS.iter().find(|(other, _)| magic.starts_with(other)) {
        let message = format!("it is compressed with {name}; unpack it, or compress it with gzip");
        return Err(io::Error::new(io::ErrorKind::Unsupported, message));
    }
    let gzip = magic.starts_with(GZIP);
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
    let mut copy = unseen(&directory)?;
    loop {
        check_room(&directory, PART_BYTES)?;
        if io::copy(&mut Read::take(&mut source, PART_BYTES), &mut copy)? == 0 {
            break;
        }
    }
    copy.rewind()?;
    Ok(copy)
}

/// Creates an unlinked temporary file.
fn unseen(directory: &Path) -> io::Result<File> {
    let path = directory.join(format!("import-{}", std::process::id()));
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    #[test]
    fn a_gzipped_archive_is_unpacked_and_other_kinds_are_named() {
        let room = tempfile::tempdir().unwrap();
        let path = room.path().join("a");
        let mut gzip = GzEncoder::new(File::create(&path).unwrap(), Compression::fast());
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
