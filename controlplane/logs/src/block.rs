//! A contiguous part of one log. The text is stored apart from the timestamps, so that a search scans it in one pass.
//!
//! The column has one varint for each line: the zigzag-encoded change of the timestamp, and four bits of flags. A line that is not
//! log output has its length there instead, followed by its bytes. Offsets therefore stay valid, and no search sees such a line.

use std::io::{self, Write as _};
use std::ops::Range;

use prost::encoding::{decode_varint, encode_varint};

use crate::line::{self, Kind, Line};
use crate::multiline::{Grouping, MAX_EVENT_BYTES, MAX_EVENT_MS};

const LEVEL: i32 = 1;
const MAX_BYTES: usize = 64 << 20;
const KIND: u64 = 0b11;
const CONTINUES: u64 = 0b100;
const HIDDEN: u64 = 0b1000;
const FLAG_BITS: u32 = 4;

#[derive(Debug)]
pub struct Block {
    /// The byte offsets of its lines in the whole log.
    pub offsets: Range<u64>,
    pub(crate) text: Vec<u8>,
    column: Vec<u8>,
}

/// One line, or the lines that belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Milliseconds since the epoch.
    pub timestamp: i64,
    pub offset: u64,
    pub is_stderr: bool,
    /// Its place in the block's text, without the last newline.
    pub(crate) range: Range<usize>,
}

enum Entry<'a> {
    Output { line: Line<'a>, continues: bool },
    Hidden(&'a [u8]),
}

impl Block {
    /// `multiline` matches the first line of an event.
    #[must_use]
    pub fn from_lines(begin: u64, lines: &[u8], multiline: Option<&str>) -> Self {
        let grouping = Grouping::new(multiline);
        let (mut text, mut column, mut previous) = (Vec::with_capacity(lines.len()), Vec::new(), 0);
        for bytes in line::split(lines) {
            let Some(line) = Line::parse(bytes) else {
                encode_varint((bytes.len() as u64) << FLAG_BITS | HIDDEN, &mut column);
                column.extend_from_slice(bytes);
                continue;
            };
            let change = line.timestamp - std::mem::replace(&mut previous, line.timestamp);
            let flags = line.kind as u64
                | if grouping.continues(&line) {
                    CONTINUES
                } else {
                    0
                };
            let zigzag = (change << 1 ^ change >> 63).cast_unsigned();
            encode_varint(zigzag << FLAG_BITS | flags, &mut column);
            text.extend_from_slice(line.text);
        }
        Self {
            offsets: begin..begin + lines.len() as u64,
            text,
            column,
        }
    }

    /// Returns a zstd frame for the text, another for the column, and the CRC-32 of both.
    pub(crate) fn compress(&self) -> io::Result<Vec<u8>> {
        let mut bytes = zstd::bulk::compress(&self.text, LEVEL)?;
        bytes.extend(zstd::bulk::compress(&self.column, LEVEL)?);
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        Ok(bytes)
    }

    /// # Errors
    /// Fails if the bytes are damaged.
    pub fn decompress(offsets: Range<u64>, bytes: &[u8]) -> io::Result<Self> {
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the block is damaged");
        let checked = bytes
            .split_last_chunk()
            .filter(|(frames, crc)| crc32fast::hash(frames).to_le_bytes() == **crc);
        let (frames, _) = checked.ok_or_else(damaged)?;
        let first = zstd::zstd_safe::find_frame_compressed_size(frames).map_err(|_| damaged())?;
        let decompress = |frame| {
            let size = zstd::zstd_safe::get_frame_content_size(frame)
                .ok()
                .flatten()
                .and_then(|size| usize::try_from(size).ok());
            zstd::bulk::decompress(
                frame,
                size.filter(|size| *size <= MAX_BYTES).ok_or_else(damaged)?,
            )
        };
        Ok(Self {
            offsets,
            text: decompress(&frames[..first])?,
            column: decompress(&frames[first..])?,
        })
    }

    /// Returns the lines as the agent sent them.
    #[must_use]
    pub fn to_lines(&self) -> Vec<u8> {
        let mut lines = Vec::with_capacity(self.text.len() / 4 * 5);
        for entry in self.entries() {
            match entry {
                Entry::Hidden(bytes) => lines.extend_from_slice(bytes),
                Entry::Output { line, .. } => {
                    let _infallible = write!(lines, "{}{}", line.timestamp, line.kind.separator());
                    lines.extend_from_slice(line.text);
                }
            }
        }
        lines
    }

    /// Groups the lines that start within `offsets` into events.
    #[must_use]
    pub fn events(&self, offsets: &Range<u64>) -> Vec<Event> {
        let (mut events, mut offset, mut start) = (Vec::<Event>::new(), self.offsets.start, 0);
        for entry in self.entries() {
            let (line, continues) = match entry {
                Entry::Output { line, continues } => (line, continues),
                Entry::Hidden(bytes) => {
                    offset += bytes.len() as u64;
                    continue;
                }
            };
            let end = start + line.text.len() - 1;
            let has_room = |event: &Event| {
                end - event.range.start <= MAX_EVENT_BYTES
                    && line.timestamp - event.timestamp <= MAX_EVENT_MS
            };
            match events.last_mut() {
                _ if !offsets.contains(&offset) => {}
                Some(event) if continues && has_room(event) => event.range.end = end,
                _ => events.push(Event {
                    timestamp: line.timestamp,
                    offset,
                    is_stderr: matches!(line.kind, Kind::Stderr | Kind::Dropped),
                    range: start..end,
                }),
            }
            offset += line.encoded_length();
            start = end + 1;
        }
        events
    }

    #[must_use]
    pub fn message(&self, event: &Event) -> &[u8] {
        &self.text[event.range.clone()]
    }

    fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let (mut column, mut texts, mut timestamp) =
            (self.column.as_slice(), line::split(&self.text), 0_i64);
        std::iter::from_fn(move || {
            let value = decode_varint(&mut column).ok()?;
            let number = value >> FLAG_BITS;
            if value & HIDDEN != 0 {
                return column
                    .split_off(..usize::try_from(number).ok()?)
                    .map(Entry::Hidden);
            }
            timestamp += (number >> 1).cast_signed() ^ -(number & 1).cast_signed();
            let line = Line {
                timestamp,
                kind: Kind::ALL[usize::try_from(value & KIND).ok()?],
                text: texts.next()?,
            };
            Some(Entry::Output {
                line,
                continues: value & CONTINUES != 0,
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::multiline;

    proptest! {
        #[test]
        fn a_block_reproduces_its_lines_and_their_offsets(lines in "(([0-9]{1,17} (stdout|stderr|more|x) )?[a é#]{0,9}\n){0,30}") {
            let block = Block::from_lines(7, lines.as_bytes(), None);
            let block = Block::decompress(block.offsets.clone(), &block.compress().unwrap()).unwrap();
            prop_assert_eq!(block.to_lines(), lines.as_bytes());
            for event in block.events(&block.offsets) {
                let rest = &lines[usize::try_from(event.offset - 7).unwrap()..];
                prop_assert_eq!(rest.split(' ').next().unwrap(), event.timestamp.to_string());
            }
        }
    }

    #[test]
    fn a_stack_trace_is_one_event() {
        let lines = "1 stdout [2026-01-31 08:00:00,123] failed\n# 9 9\n1 stderr \tat a\n2 stdout [2026-01-31 08:00:01,000] ok\n9000 stdout late\n";
        for (option, value) in [
            ("awslogs-datetime-format", r"\[%Y-%m-%d %H:%M:%S,%L\]"),
            ("awslogs-multiline-pattern", r"^{|^\["),
        ] {
            let expression = multiline::expression(&[(option.to_owned(), value.to_owned())].into());
            let block = Block::from_lines(0, lines.as_bytes(), expression.as_deref());
            let messages = Vec::from_iter(
                block
                    .events(&block.offsets)
                    .iter()
                    .map(|event| str::from_utf8(block.message(event)).unwrap()),
            );
            assert_eq!(
                messages,
                [
                    "[2026-01-31 08:00:00,123] failed\n\tat a",
                    "[2026-01-31 08:00:01,000] ok",
                    "late"
                ]
            );
        }
    }
}
