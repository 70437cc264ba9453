//! Encodes bytes in JSON as base64 (RFC 4648 4), as AWS does.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

pub(crate) fn serialize<S: Serializer>(field: &Option<Vec<u8>>, to: S) -> Result<S::Ok, S::Error> {
    let text = field.as_ref().map(|bytes| STANDARD.encode(bytes));
    text.serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<u8>>, D::Error> {
    let text = String::deserialize(from)?;
    STANDARD.decode(text).map(Some).map_err(D::Error::custom)
}
