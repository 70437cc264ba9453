//! Splits container output into lines.
//!
//! A line that exceeds the maximum length is split at a character boundary.

use std::io::BufRead as _;

/// The maximum line length in bytes. Matches Docker's log drivers.
const MAX_LINE_BYTES: usize = 16 << 10;

/// Assembles lines from chunks of output.
#[derive(Debug)]
pub(crate) struct Splitter {
    stream: &'static str,
    partial: Vec<u8>,
}

impl Splitter {
    pub(crate) fn new(stream: &'static str) -> Self {
        Self {
            stream,
            partial: Vec::new(),
        }
    }

    /// Consumes a chunk and appends the completed lines to `out`.
    pub(crate) fn push(&mut self, mut chunk: &[u8], now: i64, out: &mut Vec<u8>) {
        let prefix = self.prefix(now);
        // `skip_until` searches a word at a time.
        while let (unread, Ok(length @ 1..)) = (chunk, chunk.skip_until(b'\n')) {
            let part = &unread[..length];
            let (text, complete) = match part.strip_suffix(b"\n") {
                Some(text) => (text, true),
                None => (part, false),
            };
            let mut rest = text;
            while self.partial.len() + rest.len() > MAX_LINE_BYTES {
                let (fits, more) = rest.split_at(MAX_LINE_BYTES - self.partial.len());
                self.partial.extend_from_slice(fits);
                let carried = self.partial.split_off(character_boundary(&self.partial));
                self.emit(&prefix, out);
                self.partial.extend_from_slice(&carried);
                rest = more;
            }
            self.partial.extend_from_slice(rest);
            if complete {
                self.emit(&prefix, out);
            }
        }
    }

    /// Flushes a final unterminated line.
    pub(crate) fn end(&mut self, now: i64, out: &mut Vec<u8>) {
        if !self.partial.is_empty() {
            self.emit(&self.prefix(now), out);
        }
    }

    fn prefix(&self, now: i64) -> String {
        format!("{now} {} ", self.stream)
    }

    fn emit(&mut self, prefix: &str, out: &mut Vec<u8>) {
        out.extend_from_slice(prefix.as_bytes());
        out.append(&mut self.partial);
        out.push(b'\n');
    }
}

/// Returns the length of `text` without an incomplete UTF-8 character at its end.
fn character_boundary(text: &[u8]) -> usize {
    let is_incomplete = |start: &usize| {
        std::str::from_utf8(&text[*start..])
            .is_err_and(|error| error.valid_up_to() == 0 && error.error_len().is_none())
    };
    (text.len().saturating_sub(3)..text.len())
        .find(is_incomplete)
        .unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(pieces: &[&[u8]]) -> String {
        let (mut splitter, mut out) = (Splitter::new("stdout"), Vec::new());
        for piece in pieces {
            splitter.push(piece, 7, &mut out);
        }
        splitter.end(7, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn lines_are_whole_however_they_arrive() {
        assert_eq!(
            split(&[b"a", b"b\nc", b"\n\nd"]),
            "7 stdout ab\n7 stdout c\n7 stdout \n7 stdout d\n"
        );
    }

    #[test]
    fn a_line_that_is_too_long_becomes_several() {
        let text = vec![b'x'; 2 * MAX_LINE_BYTES + 1];
        let lines: Vec<usize> = split(&[&text, b"\n"]).lines().map(str::len).collect();
        let head = "7 stdout ".len();
        assert_eq!(
            lines,
            [head + MAX_LINE_BYTES, head + MAX_LINE_BYTES, head + 1]
        );
    }

    #[test]
    fn a_long_line_is_split_between_characters() {
        for character in ["é", "€", "😀"] {
            for shift in 0..4 {
                let text = format!("{}{}", "x".repeat(shift), character.repeat(MAX_LINE_BYTES));
                let pieces: Vec<&[u8]> = text.as_bytes().chunks(4099).collect();
                let log = split(&pieces);
                let lines: Vec<&str> = log.lines().map(|line| &line["7 stdout ".len()..]).collect();
                assert!(lines.iter().all(|line| line.len() <= MAX_LINE_BYTES));
                assert_eq!(lines.concat(), text);
            }
        }
    }
}
