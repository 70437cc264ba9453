//! A field that may be any JSON value, which AWS calls a document. A message holds its text.

use serde::ser::Error as _;
use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};
use serde_json::Value;

pub(crate) fn serialize<S: Serializer>(field: &Option<String>, to: S) -> Result<S::Ok, S::Error> {
    let value = field.as_deref().map(serde_json::from_str::<Value>);
    value.transpose().map_err(S::Error::custom)?.serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    Ok(Some(Value::deserialize(from)?.to_string()))
}
