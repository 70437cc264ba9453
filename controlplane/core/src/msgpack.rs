//! MessagePack with field names: the encoding of the raft log, of snapshots and of messages between servers.
//!
//! `rmp-serde` writes it. Its reader is not used, because it compiles a complete parser for each of a thousand types. Ours parses in
//! [`tokens`], which is not generic.

mod deserializer;
mod tokens;

use std::fmt::Display;

use serde::{Deserialize, Serialize};

use tokens::Reader;

pub type EncodeError = rmp_serde::encode::Error;

/// The input is damaged, or does not match the type.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(Box<str>);

impl serde::de::Error for DecodeError {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string().into())
    }
}

/// Encodes with field names, so that a later version can add fields.
///
/// # Errors
/// Fails if the value's own `Serialize` fails.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    rmp_serde::to_vec_named(value)
}

/// Decodes the value at the start of `input`.
///
/// # Errors
/// Fails if the input is damaged or does not match the type.
pub fn decode<'a, T: Deserialize<'a>>(input: &'a [u8]) -> Result<T, DecodeError> {
    T::deserialize(&mut Reader::new(input))
}

/// Like [`decode`], and also returns the length of the value.
pub(crate) fn decode_prefix<'a, T: Deserialize<'a>>(
    input: &'a [u8],
) -> Result<(T, usize), DecodeError> {
    let mut reader = Reader::new(input);
    let value = T::deserialize(&mut reader)?;
    Ok((value, input.len() - reader.remaining()))
}

#[cfg(test)]
mod tests;
