//! The lines that agents send and plain files store: `MILLISECONDS KIND TEXT`.

use memchr::memchr_iter;

const MAX_DIGITS: usize = 15;

/// The numbers are stored in blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Stdout = 0,
    Stderr = 1,
    /// A further line of an event from `PutLogEvents`.
    More = 2,
    /// The agent's notice of lost lines. Its second word is their number.
    Dropped = 3,
}

impl Kind {
    pub(crate) const ALL: [Self; 4] = [Self::Stdout, Self::Stderr, Self::More, Self::Dropped];

    pub(crate) fn separator(self) -> &'static str {
        match self {
            Self::Stdout => " stdout ",
            Self::Stderr => " stderr ",
            Self::More => " more ",
            Self::Dropped => " dropped ",
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Line<'a> {
    pub(crate) timestamp: i64,
    pub(crate) kind: Kind,
    /// Includes the newline.
    pub(crate) text: &'a [u8],
}

impl<'a> Line<'a> {
    /// Returns `None` for a file header or a damaged line.
    pub(crate) fn parse(line: &'a [u8]) -> Option<Self> {
        let length = line
            .iter()
            .take(MAX_DIGITS)
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        let (digits, rest) = line.split_at(length);
        // A block must be able to reproduce every byte.
        if matches!(digits, [] | [b'0', _, ..]) {
            return None;
        }
        let timestamp = digits
            .iter()
            .fold(0, |number, digit| number * 10 + i64::from(digit - b'0'));
        Kind::ALL.into_iter().find_map(|kind| {
            Some(Self {
                timestamp,
                kind,
                text: rest.strip_prefix(kind.separator().as_bytes())?,
            })
        })
    }

    pub(crate) fn encoded_length(&self) -> u64 {
        u64::from(self.timestamp.max(1).ilog10() + 1)
            + (self.kind.separator().len() + self.text.len()) as u64
    }

    pub(crate) fn dropped_lines(&self) -> Option<u64> {
        let text = (self.kind == Kind::Dropped).then_some(self.text)?;
        str::from_utf8(text).ok()?.split(' ').nth(1)?.parse().ok()
    }
}

/// Returns the complete lines, each with its newline.
pub(crate) fn split(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr_iter(b'\n', bytes).map(move |end| &bytes[std::mem::replace(&mut start, end + 1)..=end])
}

/// Removes an incomplete last line.
pub(crate) fn complete(bytes: &[u8]) -> &[u8] {
    &bytes[..memchr::memrchr(b'\n', bytes).map_or(0, |end| end + 1)]
}

/// Returns the start of the first line at or after `offset`.
pub(crate) fn next_start(bytes: &[u8], offset: u64) -> usize {
    let Some(before) = usize::try_from(offset).unwrap_or(usize::MAX).checked_sub(1) else {
        return 0;
    };
    let newline = bytes
        .get(before..)
        .and_then(|rest| memchr::memchr(b'\n', rest));
    newline.map_or(bytes.len(), |newline| before + newline + 1)
}

/// Appends an event, which can contain line breaks, to `lines`.
pub fn encode_event(timestamp: i64, message: &str, lines: &mut Vec<u8>) {
    let mut kind = Kind::Stdout;
    for text in message.split('\n') {
        lines.extend_from_slice(format!("{timestamp}{}{text}\n", kind.separator()).as_bytes());
        kind = Kind::More;
    }
}
