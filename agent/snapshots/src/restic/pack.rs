//! A pack file: encrypted blobs, an encrypted header that lists them, and the header's length.

use std::io;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::crypto::{Key, OVERHEAD};
use super::{Backend, FileKind, Id, PACK_BYTES};
use crate::work::damage;

/// Added to the kind in a header entry.
const COMPRESSED: u8 = 2;
const MAX_BLOBS: usize = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum BlobKind {
    Data = 0,
    Tree = 1,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Blob {
    pub id: Id,
    #[serde(rename = "type")]
    pub kind: BlobKind,
    pub offset: u32,
    pub length: u32,
    /// Only restic itself writes blobs without compression.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uncompressed_length: Option<u32>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Pack {
    pub id: Id,
    pub blobs: Vec<Blob>,
}

#[derive(Debug, Default)]
pub(super) struct PackBuilder {
    data: Vec<u8>,
    blobs: Vec<Blob>,
}

impl Blob {
    pub(super) fn range(&self) -> Range<u64> {
        self.offset.into()..u64::from(self.offset) + u64::from(self.length)
    }

    /// Decodes the blob from the part of its pack that begins at `start`. Returns `None` if it is damaged.
    pub(super) fn extract(&self, key: &Key, part: &[u8], start: u64) -> Option<Vec<u8>> {
        let encrypted = part
            .get(usize::try_from(self.range().start - start).ok()?..)?
            .get(..self.length as usize)?;
        decode(
            key,
            encrypted,
            self.uncompressed_length.map(|length| length as usize),
        )
        .ok()
        .filter(|data| Id::hash(data) == self.id)
    }
}

pub(super) fn decode(
    key: &Key,
    encrypted: &[u8],
    uncompressed_length: Option<usize>,
) -> io::Result<Vec<u8>> {
    let plain = key.decrypt(encrypted)?;
    match uncompressed_length {
        Some(length) => zstd::bulk::decompress(&plain, length),
        None => Ok(plain),
    }
}

impl Pack {
    /// Returns the size that its file must have.
    pub(super) fn size(&self) -> u64 {
        let with_header_entry = |blob: &Blob| {
            u64::from(blob.length)
                + if blob.uncompressed_length.is_some() {
                    41
                } else {
                    37
                }
        };
        self.blobs.iter().map(with_header_entry).sum::<u64>() + OVERHEAD + 4
    }

    /// Reads a pack's own header.
    pub(super) fn load(backend: &dyn Backend, key: &Key, id: Id, size: u64) -> io::Result<Self> {
        let (file, invalid) = (FileKind::Pack.file(id), || damage("invalid pack header"));
        let end = size.checked_sub(4).ok_or_else(invalid)?;
        let length = take(&mut backend.read(file, end..size)?.as_slice())
            .map(u32::from_le_bytes)
            .ok_or_else(invalid)?;
        let header = key.decrypt(&backend.read(
            file,
            end.checked_sub(length.into()).ok_or_else(invalid)?..end,
        )?)?;
        Ok(Self {
            id,
            blobs: parse_header(&header).ok_or_else(invalid)?,
        })
    }
}

fn parse_header(mut header: &[u8]) -> Option<Vec<Blob>> {
    let (mut blobs, mut offset) = (Vec::new(), 0);
    while let Some([tag]) = take(&mut header) {
        let length = u32::from_le_bytes(take(&mut header)?);
        let uncompressed_length = if tag >= COMPRESSED {
            Some(u32::from_le_bytes(take(&mut header)?))
        } else {
            None
        };
        let kind = if tag % COMPRESSED == 0 {
            BlobKind::Data
        } else {
            BlobKind::Tree
        };
        blobs.push(Blob {
            id: Id(take(&mut header)?),
            kind,
            offset,
            length,
            uncompressed_length,
        });
        offset = offset.checked_add(length)?;
    }
    Some(blobs)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

impl PackBuilder {
    pub(super) fn push(
        &mut self,
        kind: BlobKind,
        id: Id,
        encrypted: &[u8],
        plain_length: usize,
    ) -> io::Result<()> {
        self.blobs.push(Blob {
            id,
            kind,
            offset: to_u32(self.data.len())?,
            length: to_u32(encrypted.len())?,
            uncompressed_length: Some(to_u32(plain_length)?),
        });
        if self.data.is_empty() {
            self.data.reserve(PACK_BYTES + PACK_BYTES / 4);
        }
        self.data.extend_from_slice(encrypted);
        Ok(())
    }

    pub(super) fn is_full(&self) -> bool {
        self.data.len() >= PACK_BYTES || self.blobs.len() >= MAX_BLOBS
    }

    /// Returns the file and its blobs, unless there are none.
    pub(super) fn finish(mut self, key: &Key) -> io::Result<Option<(Vec<u8>, Vec<Blob>)>> {
        let mut header = Vec::new();
        for blob in &self.blobs {
            header.push(COMPRESSED + blob.kind as u8);
            header.extend(
                [blob.length]
                    .into_iter()
                    .chain(blob.uncompressed_length)
                    .flat_map(u32::to_le_bytes),
            );
            header.extend(blob.id.0);
        }
        let header = key.encrypt(&header);
        self.data.extend(&header);
        self.data.extend(to_u32(header.len())?.to_le_bytes());
        Ok((!self.blobs.is_empty()).then_some((self.data, self.blobs)))
    }
}

fn to_u32(length: usize) -> io::Result<u32> {
    length
        .try_into()
        .map_err(|_| io::Error::other("a directory's listing is larger than 4 GiB"))
}
