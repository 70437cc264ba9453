//! A member that may be any value of JSON, which AWS calls a document. A message holds its text.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// Writes the value; an absent field is not written at all.
pub(crate) fn serialize<S: Serializer>(
    text: &Option<String>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let value = serde_json::from_str::<Value>(text.as_deref().unwrap_or("null"));
    value
        .map_err(serde::ser::Error::custom)?
        .serialize(serializer)
}

/// Reads the value.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    Ok(Some(Value::deserialize(deserializer)?.to_string()))
}
