//! Compressed points of many series, used for journal entries and replication between servers.

use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use prost::encoding::encode_varint;

use super::chunk::{self, Chunk};
use super::{MetricsError, Point, Series};

/// Maximum decompressed size, enough for a million series.
const MAX_BYTES: u64 = 256 << 20;

/// Alternating series and chunks, each length-prefixed, compressed with zlib.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch(pub Vec<u8>);

impl Batch {
    /// Packs points.
    #[must_use]
    pub fn from_points(points: &[(Series, Point)]) -> Self {
        let mut plain = Vec::new();
        for (series, point) in points {
            append(&mut plain, series, &Chunk::from_points(&[*point]).bytes);
        }
        Self::pack(&plain)
    }

    pub(super) fn pack(plain: &[u8]) -> Self {
        let mut packed = ZlibEncoder::new(Vec::new(), Compression::fast());
        let packed = packed.write_all(plain).and_then(|()| packed.finish());
        Self(packed.expect("memory takes everything that is written to it"))
    }

    /// Returns the series with their chunks.
    pub(super) fn unpack(&self) -> Result<Vec<(Series, Vec<u8>)>, MetricsError> {
        let mut plain = Vec::new();
        let mut unpacked = ZlibDecoder::new(self.0.as_slice()).take(MAX_BYTES);
        unpacked
            .read_to_end(&mut plain)
            .map_err(|_| MetricsError::Malformed)?;
        let (mut rest, mut chunks) = (plain.as_slice(), Vec::new());
        while !rest.is_empty() {
            let series =
                String::from_utf8(take(&mut rest)?).map_err(|_| MetricsError::Malformed)?;
            chunks.push((Series(series), take(&mut rest)?));
        }
        Ok(chunks)
    }
}

pub(super) fn append(plain: &mut Vec<u8>, series: &Series, chunk: &[u8]) {
    for part in [series.0.as_bytes(), chunk] {
        encode_varint(part.len() as u64, plain);
        plain.extend(part);
    }
}

fn take(rest: &mut &[u8]) -> Result<Vec<u8>, MetricsError> {
    let length = usize::try_from(chunk::take_varint(rest)?).ok();
    let part = length.and_then(|length| rest.split_off(..length));
    part.map(<[u8]>::to_vec).ok_or(MetricsError::Malformed)
}
