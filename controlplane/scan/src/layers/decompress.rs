//! Decompresses a layer.

use std::io::{self, BufReader, Cursor, Read};

use flate2::bufread::MultiGzDecoder;
use roadstead_archive::Compression;

/// A window of 128 MiB. The decoder allocates the window that a frame's header asks for.
const MAX_WINDOW_LOG: u32 = 27;

pub(super) fn open<'a>(layer: &'a mut dyn Read) -> io::Result<Box<dyn Read + 'a>> {
    let mut magic = Vec::new();
    layer
        .take(Compression::MAGIC_BYTES)
        .read_to_end(&mut magic)?;
    let compression = Compression::detect(&magic);
    let source = BufReader::with_capacity(64 << 10, Cursor::new(magic).chain(layer));

    Ok(match compression {
        Some(Compression::Gzip) => Box::new(MultiGzDecoder::new(source)),
        Some(Compression::Zstd) => {
            // It reads all frames. A layer in zstd:chunked has one for each file, and skippable ones.
            let mut decoder = zstd::Decoder::with_buffer(source)?;
            decoder.window_log_max(MAX_WINDOW_LOG)?;
            Box::new(decoder)
        }
        // Images cannot use these formats, so the tar reader reports the layer as damaged.
        Some(Compression::Xz | Compression::Bzip2) | None => Box::new(source),
    })
}
