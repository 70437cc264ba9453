//! A field that may be any JSON value, which AWS calls a document. A message holds its text.

use serde::de::MapAccess;
use serde::ser::Error as _;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::json::Object;

struct Document<'a>(&'a str);

impl Serialize for Document<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value = serde_json::from_str::<Value>(self.0).map_err(S::Error::custom)?;
        value.serialize(serializer)
    }
}

pub(crate) fn write<S: Serializer>(object: &mut Object<S>, key: &str, field: &Option<String>) {
    object.optional(key, &field.as_deref().map(Document));
}

pub(crate) fn read<'de, A: MapAccess<'de>>(
    map: &mut A,
    field: &mut Option<String>,
) -> Result<(), A::Error> {
    *field = Some(map.next_value::<Value>()?.to_string());
    Ok(())
}
