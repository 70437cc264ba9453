//! Lists the rows of one table in an SQLite file. `None` means that the file is corrupt.
//!
//! Each page can be read only once, and the total size of the rows cannot exceed the file's. This bounds the work even
//! if pages form a cycle.

use std::collections::BTreeMap;

use super::{Visit, big_endian, wal};

pub(super) const MAGIC: &[u8] = b"SQLite format 3\0";
const FILE_HEADER_BYTES: usize = 100;
const SCHEMA_PAGE: usize = 1;
const INTERIOR: u8 = 5;
const LEAF: u8 = 13;

/// Visits the second column of each row of `table`.
pub(super) fn blobs(file: &[u8], log: &[u8], table: &str, visit: Visit) -> Option<()> {
    let mut database = Database::open(file, log)?;
    let mut root = None;
    // The schema's columns are type, name, table, root page and SQL.
    database.rows(SCHEMA_PAGE, &mut |row| {
        if column(row, 0)? == b"table" && column(row, 1)? == table.as_bytes() {
            let number = column(row, 3)?;
            root = big_endian(number, 0, number.len());
        }
        Some(())
    })?;
    database.rows(root?, &mut |row| visit(column(row, 1)?))
}

struct Database<'a> {
    unread: BTreeMap<usize, &'a [u8]>,
    /// Invariant: at least 257, since a page has 512 bytes or more and at most 255 are reserved.
    usable_bytes: usize,
    bytes_left: usize,
}

impl<'a> Database<'a> {
    fn open(file: &'a [u8], log: &'a [u8]) -> Option<Self> {
        let page_bytes = match big_endian(file, 16, 2)? {
            1 => 65536,
            size @ 512.. if size.is_power_of_two() => size,
            _ => return None,
        };
        let mut unread: BTreeMap<_, _> = (1..).zip(file.chunks_exact(page_bytes)).collect();
        unread.extend(wal::committed_pages(log, page_bytes).unwrap_or_default());
        Some(Self {
            unread,
            usable_bytes: page_bytes - big_endian(file, 20, 1)?,
            bytes_left: file.len() + log.len(),
        })
    }

    fn take(&mut self, number: usize) -> Option<&'a [u8]> {
        self.unread.remove(&number)?.get(..self.usable_bytes)
    }

    fn rows(&mut self, root: usize, visit: Visit) -> Option<()> {
        let start = if root == SCHEMA_PAGE {
            FILE_HEADER_BYTES
        } else {
            0
        };
        let mut pending = vec![(self.take(root)?, start)];
        while let Some((page, start)) = pending.pop() {
            let header = page.get(start..)?;
            let cells = 0..big_endian(header, 3, 2)?;
            match *header.first()? {
                INTERIOR => {
                    pending.push((self.take(big_endian(header, 8, 4)?)?, 0));
                    for cell in cells {
                        let offset = big_endian(header, 12 + 2 * cell, 2)?;
                        pending.push((self.take(big_endian(page, offset, 4)?)?, 0));
                    }
                }
                LEAF => {
                    for cell in cells {
                        let offset = big_endian(header, 8 + 2 * cell, 2)?;
                        visit(&self.row(page.get(offset..)?)?)?;
                    }
                }
                _ => return None,
            }
        }
        Some(())
    }

    /// Joins the part of a row that is in its cell with its overflow pages.
    fn row(&mut self, mut cell: &[u8]) -> Option<Vec<u8>> {
        let size = varint(&mut cell)?;
        let _row_id = varint(&mut cell)?;
        self.bytes_left = self.bytes_left.checked_sub(size)?;
        let (local, mut next) = cell.split_at_checked(self.bytes_in_cell(size))?;
        let mut row = local.to_vec();
        while row.len() < size {
            next = self.take(big_endian(next, 0, 4)?)?;
            row.extend_from_slice(next.get(4..)?);
        }
        row.truncate(size);
        Some(row)
    }

    /// The file format fixes these numbers.
    fn bytes_in_cell(&self, size: usize) -> usize {
        let max = self.usable_bytes - 35;
        if size <= max {
            return size;
        }
        let min = (self.usable_bytes - 12) * 32 / 255 - 23;
        let remainder = min + (size - min) % (self.usable_bytes - 4);
        if remainder <= max { remainder } else { min }
    }
}

fn column(row: &[u8], index: usize) -> Option<&[u8]> {
    let mut types = row;
    let mut values = row.get(varint(&mut types)?..)?;
    let mut value = None;
    for _ in 0..=index {
        let size = match varint(&mut types)? {
            size @ 0..=4 => size,
            5 => 6,
            6 | 7 => 8,
            8 | 9 => 0,
            text_or_blob => text_or_blob.checked_sub(12)? / 2,
        };
        value = Some(values.split_off(..size)?);
    }
    value
}

/// Reads a varint. Rejects the nine-byte form, which is needed only for values of 2^56 and above.
fn varint(bytes: &mut &[u8]) -> Option<usize> {
    let last = bytes.iter().take(8).position(|byte| byte & 0x80 == 0)?;
    Some(
        bytes
            .split_off(..=last)?
            .iter()
            .fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f)),
    )
}
