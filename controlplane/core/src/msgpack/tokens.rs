//! Splits MessagePack into tokens, and keeps count of the open arrays and maps.

use rmp::Marker;
use serde::de::{Error as _, Expected, Unexpected};

use super::DecodeError;

/// Far more than any stored type has, and little enough for the stack.
const MAX_DEPTH: usize = 256;

/// A scalar, or the header of an array or a map with its number of items.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Token<'a> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(&'a str),
    Bytes(&'a [u8]),
    Array(usize),
    Map(usize),
}

impl Token<'_> {
    /// Returns the error for a token of an unexpected type.
    pub(super) fn mismatch(self, expected: &dyn Expected) -> DecodeError {
        // Omit string contents, which may be secret.
        let found = match self {
            Self::Nil => Unexpected::Unit,
            Self::Bool(value) => Unexpected::Bool(value),
            Self::Unsigned(value) => Unexpected::Unsigned(value),
            Self::Signed(value) => Unexpected::Signed(value),
            Self::Float(value) => Unexpected::Float(value),
            Self::Text(_) => Unexpected::Other("string"),
            Self::Bytes(_) => Unexpected::Other("byte array"),
            Self::Array(_) => Unexpected::Seq,
            Self::Map(_) => Unexpected::Map,
        };
        DecodeError::invalid_type(found, expected)
    }
}

#[derive(Debug)]
pub(super) struct Reader<'a> {
    input: &'a [u8],
    /// The number of unread items in the innermost open array or map.
    unread: usize,
    /// The same for the arrays and maps around it.
    outer: Vec<usize>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(input: &'a [u8]) -> Self {
        Self {
            input,
            unread: 0,
            outer: Vec::new(),
        }
    }

    /// Returns the number of bytes that have not been read.
    pub(super) fn remaining(&self) -> usize {
        self.input.len()
    }

    pub(super) fn token(&mut self) -> Result<Token<'a>, DecodeError> {
        let [marker] = self.array()?;
        Ok(match Marker::from_u8(marker) {
            Marker::Null => Token::Nil,
            Marker::False => Token::Bool(false),
            Marker::True => Token::Bool(true),
            Marker::FixPos(value) => Token::Unsigned(value.into()),
            Marker::U8 => Token::Unsigned(u8::from_be_bytes(self.array()?).into()),
            Marker::U16 => Token::Unsigned(u16::from_be_bytes(self.array()?).into()),
            Marker::U32 => Token::Unsigned(u32::from_be_bytes(self.array()?).into()),
            Marker::U64 => Token::Unsigned(u64::from_be_bytes(self.array()?)),
            Marker::FixNeg(value) => Token::Signed(value.into()),
            Marker::I8 => Token::Signed(i8::from_be_bytes(self.array()?).into()),
            Marker::I16 => Token::Signed(i16::from_be_bytes(self.array()?).into()),
            Marker::I32 => Token::Signed(i32::from_be_bytes(self.array()?).into()),
            Marker::I64 => Token::Signed(i64::from_be_bytes(self.array()?)),
            Marker::F32 => Token::Float(f32::from_be_bytes(self.array()?).into()),
            Marker::F64 => Token::Float(f64::from_be_bytes(self.array()?)),
            Marker::FixStr(length) => text(self.take(length.into())?)?,
            Marker::Str8 => text(self.length_prefixed(1)?)?,
            Marker::Str16 => text(self.length_prefixed(2)?)?,
            Marker::Str32 => text(self.length_prefixed(4)?)?,
            Marker::Bin8 => Token::Bytes(self.length_prefixed(1)?),
            Marker::Bin16 => Token::Bytes(self.length_prefixed(2)?),
            Marker::Bin32 => Token::Bytes(self.length_prefixed(4)?),
            Marker::FixArray(length) => Token::Array(length.into()),
            Marker::Array16 => Token::Array(self.length(2)?),
            Marker::Array32 => Token::Array(self.length(4)?),
            Marker::FixMap(length) => Token::Map(length.into()),
            Marker::Map16 => Token::Map(self.length(2)?),
            Marker::Map32 => Token::Map(self.length(4)?),
            Marker::FixExt1
            | Marker::FixExt2
            | Marker::FixExt4
            | Marker::FixExt8
            | Marker::FixExt16
            | Marker::Ext8
            | Marker::Ext16
            | Marker::Ext32
            | Marker::Reserved => {
                let message = format!("unsupported MessagePack marker {marker:#04x}");
                return Err(DecodeError::custom(message));
            }
        })
    }

    /// Reads the next token only if it is this marker alone.
    pub(super) fn take_marker(&mut self, marker: Marker) -> bool {
        let found = self.input.first() == Some(&marker.to_u8());
        if found {
            self.input = &self.input[1..];
        }
        found
    }

    /// Reads the name of a field or a variant.
    pub(super) fn name(&mut self) -> Result<&'a str, DecodeError> {
        let token = self.token()?;
        let Token::Text(name) = token else {
            return Err(token.mismatch(&"a name"));
        };
        Ok(name)
    }

    /// Skips one value of any depth.
    pub(super) fn skip(&mut self) -> Result<(), DecodeError> {
        let mut pending = 1_usize;
        while pending > 0 {
            pending -= 1;
            let token = self.token()?;
            if let Token::Array(length) = token {
                pending = pending.saturating_add(length);
            } else if let Token::Map(length) = token {
                pending = pending.saturating_add(length.saturating_mul(2));
            }
        }
        Ok(())
    }

    pub(super) fn open_array(&mut self, expected: &dyn Expected) -> Result<(), DecodeError> {
        let token = self.token()?;
        let Token::Array(length) = token else {
            return Err(token.mismatch(expected));
        };
        self.open(length)
    }

    pub(super) fn open_map(&mut self, expected: &dyn Expected) -> Result<(), DecodeError> {
        let token = self.token()?;
        let Token::Map(length) = token else {
            return Err(token.mismatch(expected));
        };
        self.open(length)
    }

    /// Starts an array or a map whose header has been read.
    pub(super) fn open(&mut self, length: usize) -> Result<(), DecodeError> {
        if self.outer.len() == MAX_DEPTH {
            let message = format!("values are nested more than {MAX_DEPTH} levels deep");
            return Err(DecodeError::custom(message));
        }
        self.outer.push(self.unread);
        self.unread = length;
        Ok(())
    }

    /// Returns whether the open array or map has another item, and counts it as read.
    pub(super) fn next_item(&mut self) -> bool {
        let has_item = self.unread > 0;
        self.unread -= usize::from(has_item);
        has_item
    }

    /// A damaged length cannot make a caller allocate for more items than the input has bytes.
    pub(super) fn size_hint(&self) -> usize {
        self.unread.min(self.input.len())
    }

    /// Ends an array or a map, all of whose items must have been read.
    pub(super) fn close(&mut self) -> Result<(), DecodeError> {
        if self.unread > 0 {
            let message = format!("{} more items than expected", self.unread);
            return Err(DecodeError::custom(message));
        }
        self.unread = self.outer.pop().expect("`open` comes before `close`");
        Ok(())
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.input.split_at_checked(length).ok_or_else(truncated)?;
        self.input = rest;
        Ok(taken)
    }

    fn array<const LENGTH: usize>(&mut self) -> Result<[u8; LENGTH], DecodeError> {
        let (taken, rest) = self.input.split_first_chunk().ok_or_else(truncated)?;
        self.input = rest;
        Ok(*taken)
    }

    /// Reads a big-endian length of `width` bytes.
    fn length(&mut self, width: usize) -> Result<usize, DecodeError> {
        let bytes = self.take(width)?.iter();
        Ok(bytes.fold(0, |length, byte| length << 8 | usize::from(*byte)))
    }

    fn length_prefixed(&mut self, width: usize) -> Result<&'a [u8], DecodeError> {
        let length = self.length(width)?;
        self.take(length)
    }
}

fn text(bytes: &[u8]) -> Result<Token<'_>, DecodeError> {
    str::from_utf8(bytes)
        .map(Token::Text)
        .map_err(DecodeError::custom)
}

fn truncated() -> DecodeError {
    DecodeError::custom("the data ends in the middle of a value")
}
