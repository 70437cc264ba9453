//! Reads SQLite's write-ahead log, which has the newest packages if rpm ended without a checkpoint.

use super::big_endian;

const HEADER_BYTES: usize = 32;
const FRAME_HEADER_BYTES: usize = 24;

/// Lists pages by number, oldest first. As in SQLite, the log ends at its first invalid frame.
pub(super) fn committed_pages(log: &[u8], page_bytes: usize) -> Option<Vec<(usize, &[u8])>> {
    let (header, frames) = log.split_first_chunk::<HEADER_BYTES>()?;
    let word = match big_endian(header, 0, 4)? {
        0x377f_0682 => u32::from_le_bytes,
        0x377f_0683 => u32::from_be_bytes,
        _ => return None,
    };
    let salt = &header[16..24];
    let mut sum = checksum([0, 0], &header[..24], word);
    let mut pages = Vec::new();
    let mut committed = 0;
    for frame in frames.chunks_exact(FRAME_HEADER_BYTES + page_bytes) {
        let (head, page) = frame.split_first_chunk::<FRAME_HEADER_BYTES>()?;
        sum = checksum(checksum(sum, &head[..8], word), page, word);
        if &head[8..16] != salt || &head[16..] != sum.map(u32::to_be_bytes).as_flattened() {
            break;
        }
        pages.push((big_endian(head, 0, 4)?, page));
        // Only the last frame of a transaction gives the size of the database.
        if big_endian(head, 4, 4)? != 0 {
            committed = pages.len();
        }
    }
    pages.truncate(committed);
    Some(pages)
}

fn checksum(start: [u32; 2], bytes: &[u8], word: fn([u8; 4]) -> u32) -> [u32; 2] {
    bytes
        .as_chunks()
        .0
        .iter()
        .fold(start, |[older, newer], &next| {
            [newer, older.wrapping_add(newer).wrapping_add(word(next))]
        })
}
