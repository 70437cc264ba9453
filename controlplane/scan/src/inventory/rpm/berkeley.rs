//! Lists the values in a little-endian Berkeley DB hash file. `None` means that the file is corrupt.
//!
//! Each overflow page can be read only once, so a cyclic chain terminates.

use std::collections::BTreeMap;

use super::Visit;

const MAGIC: usize = 0x0006_1561;
const PAGE_HEADER_BYTES: usize = 26;
// Offsets in the header of a page.
const NEXT_PAGE: usize = 16;
const ITEM_COUNT: usize = 20;
const OVERFLOW_BYTES: usize = 22;
const PAGE_TYPE: usize = 25;
// Types of pages, and of items.
const UNSORTED_HASH: u8 = 2;
const HASH: u8 = 13;
const INLINE: u8 = 1;
const OFF_PAGE: u8 = 3;
/// Under this key rpm keeps a counter, not a package.
const COUNTER_KEY: &[u8] = &[INLINE, 0, 0, 0, 0];

pub(super) fn values(file: &[u8], visit: Visit) -> Option<()> {
    let page_bytes = little_endian(file, 20, 4)?;
    let last_page = little_endian(file, 32, 4)?;
    if little_endian(file, 12, 4)? != MAGIC
        || page_bytes < 512
        || last_page >= file.len() / page_bytes
    {
        return None;
    }
    let pages = file.chunks_exact(page_bytes);
    let mut unread = pages.clone().enumerate().collect();
    for page in pages.filter(|page| matches!(page.get(PAGE_TYPE), Some(&(HASH | UNSORTED_HASH)))) {
        // Keys and values alternate, from the end of the page downwards.
        let mut rest = page;
        let mut item =
            |index: usize| rest.split_off(little_endian(page, PAGE_HEADER_BYTES + 2 * index, 2)?..);
        for pair in 0..little_endian(page, ITEM_COUNT, 2)? / 2 {
            match (item(2 * pair)?, item(2 * pair + 1)?) {
                (COUNTER_KEY, _) => {}
                (_, [INLINE, value @ ..]) => visit(value)?,
                (_, pointer @ [OFF_PAGE, ..]) => visit(&overflow(pointer, &mut unread)?)?,
                _ => return None,
            }
        }
    }
    Some(())
}

fn overflow(pointer: &[u8], unread: &mut BTreeMap<usize, &[u8]>) -> Option<Vec<u8>> {
    let mut next = little_endian(pointer, 4, 4)?;
    let mut value = Vec::new();
    while next != 0 {
        let page = unread.remove(&next)?;
        let size = little_endian(page, OVERFLOW_BYTES, 2)?;
        value.extend_from_slice(page.get(PAGE_HEADER_BYTES..)?.get(..size)?);
        next = little_endian(page, NEXT_PAGE, 4)?;
    }
    (value.len() == little_endian(pointer, 8, 4)?).then_some(value)
}

fn little_endian(bytes: &[u8], offset: usize, width: usize) -> Option<usize> {
    let bytes = bytes.get(offset..)?.get(..width)?;
    Some(
        bytes
            .iter()
            .rfold(0, |number, &byte| number << 8 | usize::from(byte)),
    )
}
